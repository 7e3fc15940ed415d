import { UsageError, VedetteError } from "../../errors.ts";
import { ROLE_LABELER_COMPONENT } from "../../render/kubernetes/steward.ts";
import { Kubectl, HOST_UNREACHABLE_HINT } from "../../runtimes/kubernetes/kubectl.ts";
import { buildPodExecArgs } from "../../runtimes/kubernetes/steward-pod.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";

/** A cluster on Kubernetes, and a command for it that was typed somewhere else. */
export interface RemoteInvocation extends Invocation {
  topology: Topology;
}

/** The refusal of an option that would otherwise be passed over in silence. */
export function createNotOnKubernetesError(commandText: string, next: string): UsageError {
  return new UsageError(`there is no \`vedette ${commandText}\` on Kubernetes; nothing was touched`, {
    next,
  });
}

/**
 * Has a command talk to whoever talks to us, and returns its exit code.
 *
 * @param reworded for what it says, which then has to be lines of text; not on a terminal, where it asks and draws
 */
export async function runInSupervisorPod(
  { io, topology }: RemoteInvocation,
  argv: readonly string[],
  wrapper: readonly string[] = [],
  rewriteLine?: (line: string) => string,
): Promise<number> {
  const terminal = io.terminal && io.interactive ? ["--tty"] : [];
  const execInPod = (pod?: { name: string; container: string }) => {
    const args = buildPodExecArgs(topology, terminal, argv, wrapper, pod);
    const onStderr = (line: string) => io.log(rewriteLine?.(line) ?? line);
    const onStdout =
      rewriteLine && terminal.length === 0 ? (line: string) => io.out(rewriteLine(line)) : undefined;
    return new Kubectl(topology.kubernetes).runAttached("asking Vedette's pod", args, onStderr, onStdout);
  };
  const code = await execInPod();
  if (code !== null) return code;
  const unreachableMessage = "the machine with the steward does not answer";
  const isLongRunning = argv.some((word) => /^(?:-[Fw]$|--(?:wait|watch|follow)\b)/.test(word)); // until the steward is back, and it would not see that
  if (isLongRunning || !STATELESS_COMMANDS.has(argv[0] ?? ""))
    throw new VedetteError(unreachableMessage, { next: HOST_UNREACHABLE_HINT });
  io.log(`${unreachableMessage}; seen from another one:`);
  const roleLabelerPod = {
    name: `deployment/${getKubernetesObjectName(topology.name, ROLE_LABELER_COMPONENT)}`,
    container: ROLE_LABELER_COMPONENT,
  };
  return (await execInPod(roleLabelerPod)) ?? 1;
}

/** Commands that need nothing of what the steward keeps. */
const STATELESS_COMMANDS = new Set([
  "status",
  "health",
  "sentinel-status",
  "info",
  "ps",
  "logs",
  "addresses",
  "connect-info",
]);
