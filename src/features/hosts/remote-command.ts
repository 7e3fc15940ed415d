import { runHostsCleanCommand } from "./clean-hosts.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { runOnHost, selectCommandHost, stripClusterOptions } from "./forward-command.ts";
import type { WorkstationInvocation } from "./host-inspection.ts";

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
  const hostArgs = stripClusterOptions(argv);
  switch (hostArgs.find((word, index) => !word.startsWith("-") && hostArgs[index - 1] !== "--exclude-host")) {
    case "up":
    case "restart":
    case "upgrade":
      return runDeployingCommand(invocation, hostArgs);
    case "clean":
      return runHostsCleanCommand(invocation);
    default:
      return runOnHost(invocation, await selectCommandHost(invocation), hostArgs);
  }
}
