import { dirname, isAbsolute, resolve } from "node:path";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { isPlainRelativePath } from "../../base/paths.ts";
import { prepareServerVersionChange } from "../lifecycle/server-version.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { selectCommandHost } from "./forward-command.ts";
import { confirmRemotePlan, planOnHost, type RemotePlan } from "./confirm-command.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

/**
 * Implements `upgrade --target` and `upgrade --rollback` on a workstation. A host checks the target and plans the upgrade.
 * After the confirmation, `binaries` is deployed and saved in the workstation's file, and the host runs the upgrade.
 *
 * @param argv the command line for the host
 */
export async function runUpgradeToTargetCommand(
  invocation: WorkstationInvocation,
  argv: readonly string[],
): Promise<number> {
  const { io, options, topology } = invocation;
  if (options.target !== undefined && !isAbsolute(options.target))
    throw new UsageError(
      `upgrading to ${options.target}: --target must be the absolute path of a directory on the hosts`,
      {
        next: "pass a directory such as /opt/redis-8/bin, or upgrade the package on every host and omit --target",
      },
    );
  if (options.dryRun === true) return runDeployingCommand(invocation, { argv });
  const session = await selectCommandHost(invocation);
  const plan = await planOnHost(invocation, session, argv);
  if (typeof plan === "number") return plan;
  if (!isExpectedBinaryDir(plan.binaries, options.target))
    throw new VedetteError(
      `upgrading ${topology.name}: host ${session.host.name} selected the unexpected directory ${JSON.stringify(plan.binaries)}; nothing was changed`,
      {
        code: "REFUSED",
        next: advise`set ${setting("binaries")} in ${CONFIG_FILE} yourself, and run ${vedette`upgrade`}`,
      },
    );
  const { binaries = null } = plan;
  const edit = prepareServerVersionChange(topology, binaries);
  const isHostsChoice = options.target === undefined && binaries !== topology.binaries;
  const answers = await confirmRemotePlan(
    invocation,
    isHostsChoice ? withBinariesQuestion(plan, session.host.name) : plan,
  );
  if (typeof answers === "number") return answers;
  const write = () => {
    if (binaries === topology.binaries) return;
    edit.write();
    io.log(
      binaries === null
        ? "removed `binaries` from vedette.yaml"
        : `set \`binaries: ${binaries}\` in vedette.yaml`,
    );
  };
  return runDeployingCommand(
    { ...invocation, topology: edit.topology },
    { argv: [...argv, ...answers], edit: { ...edit, write } },
  );
}

/** Returns a rollback's plan with a question that names the new value of `binaries`, whatever the host would ask. */
export function withBinariesQuestion(plan: RemotePlan, hostName: string): RemotePlan {
  const { binaries = null, question } = plan;
  const change =
    binaries === null ? "Remove binaries from" : `Set binaries to ${JSON.stringify(binaries)} in`;
  const text = `${change} vedette.yaml, as recorded on host ${hostName}, and deploy it to all hosts?`;
  return {
    ...plan,
    output: [plan.output, question?.text ?? []].flat().join("\n"),
    question: { text, answer: question?.answer ?? "yes" },
  };
}

/**
 * Returns true if a host's value for `binaries` may be saved in the workstation's file and deployed to all hosts.
 * @param to the value of `--target`, which names the directory or a file in it; undefined for a rollback
 */
export function isExpectedBinaryDir(binaries: unknown, to: string | undefined): boolean {
  if (typeof binaries !== "string") return binaries === null;
  if (to !== undefined) return [resolve(to), dirname(resolve(to))].includes(binaries);
  return binaries.startsWith("/") && isPlainRelativePath(binaries.slice(1));
}
