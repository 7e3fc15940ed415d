import { dirname, isAbsolute, resolve } from "node:path";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { isPlainRelativePath } from "../../base/paths.ts";
import type { ConfirmationPrompt } from "../../engine/operation.ts";
import { getLauncherPath } from "../../render/systemd/host-layout.ts";
import { confirmAction } from "../../terminal/io.ts";
import { prepareServerVersionChange } from "../lifecycle/server-version.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { runOnHost, selectCommandHost } from "./forward-command.ts";
import type { WorkstationInvocation } from "./host-inspection.ts";

/** The fields of `vedette upgrade --dry-run --json` that the workstation needs. */
interface RemoteUpgradePlan {
  binaries: string | null;
  question: ConfirmationPrompt | null;
  output: string;
}

/**
 * Implements `upgrade --to` and `upgrade --rollback` on a workstation. A host checks the target and plans the upgrade.
 * After the confirmation, `binaries` is saved in the workstation's file and deployed, and the host runs the upgrade.
 *
 * @param argv the command line for the host
 */
export async function runUpgradeToTargetCommand(
  invocation: WorkstationInvocation,
  argv: readonly string[],
): Promise<number> {
  const { io, options, topology } = invocation;
  if (options.to !== undefined && !isAbsolute(options.to))
    throw new UsageError(
      `upgrading to ${options.to}: --to must be the absolute path of a directory on the hosts`,
      {
        next: "pass a directory such as /opt/redis-8/bin, or upgrade the package on every host and omit --to",
      },
    );
  const session = await selectCommandHost(invocation);
  if (options.dryRun === true) return runOnHost(invocation, session, argv);
  let plan: RemoteUpgradePlan;
  try {
    const command = [getLauncherPath(topology.name), ...argv, "--dry-run", "--json"];
    plan = JSON.parse(await session.run("planning the upgrade", command)) as RemoteUpgradePlan;
  } catch (error) {
    // Let the host print its refusal, which may include the preflight report, in the requested format.
    const code = await runOnHost(invocation, session, [...argv, "--dry-run"]);
    if (code === 0) throw error;
    return code;
  }
  if (!isExpectedBinaryDir(plan.binaries, options.to))
    throw new VedetteError(
      `upgrading ${topology.name}: host ${session.host.name} selected the unexpected directory ${JSON.stringify(plan.binaries)}; nothing was changed`,
      { next: "set `binaries` in vedette.yaml yourself, and run `vedette upgrade`" },
    );
  if (plan.question !== null && options.yes !== true) {
    io.log(plan.output);
    if (!(await confirmAction(io, false, plan.question, topology.name))) return 1;
  }
  const change = prepareServerVersionChange(topology, plan.binaries);
  if (plan.binaries !== topology.binaries) {
    change.write();
    io.log(
      plan.binaries === null
        ? "removed `binaries` from vedette.yaml"
        : `set \`binaries: ${plan.binaries}\` in vedette.yaml`,
    );
  }
  const confirmedArgv = plan.question === null ? argv : [...argv, "--yes"];
  return runDeployingCommand({ ...invocation, topology: change.topology }, confirmedArgv);
}

/**
 * Returns true if a host's value for `binaries` may be saved in the workstation's file and deployed to all hosts.
 * @param to the value of `--to`, which names the directory or a file in it; undefined for a rollback
 */
export function isExpectedBinaryDir(binaries: unknown, to: string | undefined): boolean {
  if (typeof binaries !== "string") return binaries === null;
  if (to !== undefined) return [resolve(to), dirname(resolve(to))].includes(binaries);
  return binaries.startsWith("/") && isPlainRelativePath(binaries.slice(1));
}
