import {
  findCommandName,
  runWithExternalPassword,
  runWithFileTransfers,
} from "../file-transfer/file-transfer.ts";
import { runHostsCleanCommand } from "./clean-hosts.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { selectCommandHost, stripClusterOptions } from "./forward-command.ts";
import { serveConsoleOverSsh } from "./forward-console.ts";
import type { WorkstationInvocation } from "./host-inspection.ts";
import { assertTransferableOptions, createHostTransferTarget } from "./host-transfers.ts";
import { runRollingRebootCommand } from "./reboot-command.ts";
import { runUpgradeToTargetCommand } from "./upgrade-target-command.ts";

/**
 * Runs a command for a cluster on plain hosts from a workstation. Commands that change the hosts' files run here,
 * through SSH. All others are forwarded to one host, which has the cluster's state and passwords.
 *
 * @param argv the complete command line
 */
export async function runHostsCommand(
  invocation: WorkstationInvocation,
  argv: readonly string[],
): Promise<number> {
  const { reboot, to, rollback } = invocation.options;
  const hostArgs = stripClusterOptions(argv);
  const command = findCommandName(hostArgs);
  const selectTarget = async () => createHostTransferTarget(invocation, await selectCommandHost(invocation));
  switch (command) {
    case "up":
      return runDeployingCommand(invocation, { argv: hostArgs, isUp: true });
    case "restart":
      return reboot === true
        ? runRollingRebootCommand(invocation)
        : runDeployingCommand(invocation, { argv: hostArgs });
    case "upgrade":
      return to !== undefined || rollback === true
        ? runUpgradeToTargetCommand(invocation, hostArgs)
        : runDeployingCommand(invocation, { argv: hostArgs });
    case "console":
      return serveConsoleOverSsh(invocation);
    case "clean":
      return runHostsCleanCommand(invocation);
    case "adopt":
      return runWithExternalPassword(hostArgs, await selectTarget());
    default:
      assertTransferableOptions(command, invocation.options);
      return runWithFileTransfers(invocation, hostArgs, await selectTarget());
  }
}
