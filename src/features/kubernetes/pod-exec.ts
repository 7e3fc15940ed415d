import { UsageError, VedetteError } from "../../base/errors.ts";
import { getProgramName, PROGRAM_VARIABLE } from "../../base/program-name.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { POD_SECRET_UPLOADS_DIR, POD_UPLOADS_DIR } from "../../render/kubernetes/pod-paths.ts";
import { ROLE_LABELER_COMPONENT, SUPERVISOR_COMPONENT } from "../../render/kubernetes/object-helpers.ts";
import { Kubectl, HOST_UNREACHABLE_HINT, type ExecFailure } from "../../runtimes/kubernetes/kubectl.ts";
import {
  createSupervisorUnavailableError,
  readPodAvailability,
  type PodAvailability,
} from "../../runtimes/kubernetes/pod-availability.ts";
import { buildPodExecArgs, getSupervisorPodName } from "../../runtimes/kubernetes/supervisor-pod.ts";
import type { Topology } from "../../config/topology.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import type { Io } from "../../terminal/io.ts";
import { findCommandName, type TransferTarget } from "../file-transfer/file-transfer.ts";
import { runAsViewer } from "./viewer-client.ts";

/**
 * Creates the error for an option that is not supported on Kubernetes and would otherwise be silently
 * ignored.
 */
export function createUnsupportedOnKubernetesError(commandText: string, next: Advice): UsageError {
  return new UsageError(
    `\`${getProgramName()} ${commandText}\` is not supported on Kubernetes; nothing was changed`,
    {
      next,
    },
  );
}

interface PodCommandOptions {
  /** A wrapper command to run it with. */
  wrapper?: readonly string[] | undefined;
  /**
   * Rewrites each output line, so the output must be text. Not applied to stdout on a terminal, where the command
   * prompts and draws.
   */
  rewriteLine?: ((line: string) => string) | undefined;
  /** True for a read-only command that does not need the supervisor's state. */
  isStateless?: boolean;
}

/**
 * Runs a command in the supervisor's pod, attached to this process's input and output, and returns its exit
 * code. For a user without `pods/exec`, read-only commands use the viewer port. If the supervisor is unavailable,
 * one-shot commands that need no state run in the role labeler's pod instead.
 *
 * @throws {VedetteError} if no pod can run the command, with the reasons that Kubernetes reports
 */
export async function runInSupervisorPod(
  invocation: WorkstationInvocation,
  argv: readonly string[],
  { wrapper = [], rewriteLine, isStateless = false }: PodCommandOptions = {},
): Promise<number> {
  const { io, topology, options } = invocation;
  const terminal = io.terminal && io.interactive ? ["--tty"] : [];
  const program = process.env[PROGRAM_VARIABLE];
  const environment = program ? ["env", `${PROGRAM_VARIABLE}=${program}`] : [];
  const execInPod = (pod?: { name: string; container: string }) => {
    const args = buildPodExecArgs(topology, terminal, argv, [...environment, ...wrapper], pod);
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
  const command = findCommandName(argv);
  // A long-running command would not notice that the supervisor is back.
  const isLongRunning = [options.wait, options.watch, options.follow].some((option) => option !== undefined);
  const canUseRoleLabeler = isStateless && !isLongRunning;
  const outcome = await execInPod();
  if (outcome === KILLED_EXIT_CODE && !canUseRoleLabeler)
    throw new VedetteError("the command was killed: the supervisor's container exited or ran out of memory", {
      next: advise`run ${vedette`status`} to see the state of the cluster before you repeat the command`,
    });
  const result = outcome === KILLED_EXIT_CODE ? "not-running" : outcome;
  if (result === "forbidden" || typeof result === "number") {
    const code = result === "forbidden" ? await runAsViewer(invocation, command) : result;
    // The supervisor sees only that a node is not running. It cannot read the events that say why.
    if (command === "status" && code === 1 && options.json !== true && options.watch === undefined)
      printPodProblems(io, await readPodAvailability(topology).catch(() => null));
    return code;
  }
  const availability = await readPodAvailability(topology);
  const error = createExecError(topology, result, availability);
  const { roleLabelerPod } = availability;
  if (roleLabelerPod === null || !canUseRoleLabeler) throw error;
  io.log(`${error.message}\nrunning the command in the role labeler's pod instead:`);
  const fallback = await execInPod({ name: roleLabelerPod, container: ROLE_LABELER_COMPONENT });
  if (typeof fallback === "number") return fallback;
  throw new VedetteError(`running the command in the role labeler's pod: ${FALLBACK_FAILURES[fallback]}`, {
    next: error.remedy,
  });
}

/** The exit code after SIGKILL, which all commands in a container receive when its main process exits. */
const KILLED_EXIT_CODE = 137;

const FALLBACK_FAILURES: Record<ExecFailure, string> = {
  forbidden: "you do not have the Kubernetes permission pods/exec for it",
  "host-unreachable": "its Kubernetes node is not responding",
  "not-running": "it has just stopped",
};

/** Creates the error for a command that could not start because the supervisor is unavailable. */
export function createExecError(
  topology: Topology,
  failure: Exclude<ExecFailure, "forbidden">,
  availability: PodAvailability,
): VedetteError {
  return failure === "not-running"
    ? createSupervisorUnavailableError(topology, availability)
    : new VedetteError("the Kubernetes node that runs the supervisor is not responding", {
        next: HOST_UNREACHABLE_HINT,
      });
}

function printPodProblems(io: Io, availability: PodAvailability | null): void {
  if (availability !== null && availability.problems.length > 0)
    io.log(["Kubernetes cannot start these pods:", ...availability.problems].join("\n  "));
}

/** Returns the supervisor's pod as the target of file transfers. The supervisor deletes leftover files. */
export function createPodTransferTarget(invocation: WorkstationInvocation): TransferTarget {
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
    runVedette: (argv, wrapper, rewriteLine) =>
      runInSupervisorPod(invocation, argv, { wrapper, rewriteLine }),
    formatDownloadCommand: (remotePath, name) =>
      ["kubectl", ...kubectl.globalArgs, "cp", `${pod}:${remotePath}`, name].join(" "),
  };
}
