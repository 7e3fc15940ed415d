import { UsageError, VedetteError } from "../../base/errors.ts";
import { POD_SECRET_UPLOADS_DIR, POD_UPLOADS_DIR } from "../../render/kubernetes/pod-paths.ts";
import { ROLE_LABELER_COMPONENT, SUPERVISOR_COMPONENT } from "../../render/kubernetes/object-helpers.ts";
import { Kubectl, HOST_UNREACHABLE_HINT } from "../../runtimes/kubernetes/kubectl.ts";
import { buildPodExecArgs, getSupervisorPodName } from "../../runtimes/kubernetes/supervisor-pod.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import type { Invocation } from "../../terminal/command.ts";
import type { TransferTarget } from "../file-transfer/file-transfer.ts";

/** A command for a Kubernetes cluster that was started outside the cluster, with the cluster's topology. */
export interface OutOfClusterInvocation extends Invocation {
  topology: Topology;
}

/**
 * Creates the error for an option that is not supported on Kubernetes and would otherwise be silently
 * ignored.
 */
export function createUnsupportedOnKubernetesError(commandText: string, next: string): UsageError {
  return new UsageError(`\`vedette ${commandText}\` is not supported on Kubernetes; nothing was changed`, {
    next,
  });
}

/**
 * Runs a command in the supervisor's pod, attached to this process's input and output, and returns its exit
 * code. If the supervisor's Kubernetes node is unreachable, one-shot read-only commands run in the role
 * labeler's pod instead.
 *
 * @param wrapper a wrapper command to run it with
 * @param rewriteLine rewrites each output line, so the output must be text. Not applied to stdout on a
 *   terminal, where the command prompts and draws.
 */
export async function runInSupervisorPod(
  { io, topology }: OutOfClusterInvocation,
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
    return new Kubectl(topology.kubernetes).runAttached(
      "running the command in a Vedette pod",
      args,
      onStderr,
      onStdout,
    );
  };
  const code = await execInPod();
  if (code !== null) return code;
  const unreachableMessage = "the Kubernetes node that runs the supervisor is not responding";
  // these would not notice that the supervisor is back
  const isLongRunning = argv.some((word) => /^(?:-[Fw]$|--(?:wait|watch|follow)\b)/.test(word));
  if (isLongRunning || !STATELESS_COMMANDS.has(argv[0] ?? ""))
    throw new VedetteError(unreachableMessage, { next: HOST_UNREACHABLE_HINT });
  io.log(`${unreachableMessage}; running the command in the role labeler's pod instead:`);
  const roleLabelerPod = {
    name: `deployment/${getKubernetesObjectName(topology.name, ROLE_LABELER_COMPONENT)}`,
    container: ROLE_LABELER_COMPONENT,
  };
  return (await execInPod(roleLabelerPod)) ?? 1;
}

/** Returns the supervisor's pod as the target of file transfers. The supervisor deletes leftover files. */
export function createPodTransferTarget(invocation: OutOfClusterInvocation): TransferTarget {
  const kubectl = new Kubectl(invocation.topology.kubernetes);
  const pod = getSupervisorPodName(invocation.topology);
  const execArgs = ["exec", "--stdin", pod, "--container", SUPERVISOR_COMPONENT, "--"];
  return {
    name: "the supervisor's pod",
    filesDir: POD_UPLOADS_DIR,
    secretsDir: POD_SECRET_UPLOADS_DIR,
    run: (activity, command, input) => kubectl.run(activity, [...execArgs, ...command], input),
    runToStream: (activity, command, output) =>
      kubectl.runToStream(activity, [...execArgs, ...command], output),
    runVedette: (argv, wrapper, rewriteLine) => runInSupervisorPod(invocation, argv, wrapper, rewriteLine),
    formatDownloadCommand: (remotePath, name) =>
      ["kubectl", ...kubectl.globalArgs, "cp", `${pod}:${remotePath}`, name].join(" "),
  };
}

/** The read-only commands that do not need the supervisor's state. */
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
