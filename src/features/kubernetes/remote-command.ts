import { VedetteError } from "../../base/errors.ts";
import { Kubectl, parseExecFailure, type ExecFailure } from "../../runtimes/kubernetes/kubectl.ts";
import { readPodAvailability } from "../../runtimes/kubernetes/pod-availability.ts";
import { buildPodExecArgs, getSupervisorPodName } from "../../runtimes/kubernetes/supervisor-pod.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";
import { openInBrowser } from "../../terminal/open-in-browser.ts";
import {
  runInSupervisorPod,
  createExecError,
  createPodTransferTarget,
  createUnsupportedOnKubernetesError,
} from "./pod-exec.ts";
import { runWithExternalPassword, runWithFileTransfers } from "../file-transfer/file-transfer.ts";
import { serveViewerConsole } from "./viewer-client.ts";
import { type WorkstationHandler, type WorkstationInvocation } from "../../terminal/command.ts";

/** Runs a command in the supervisor's pod, and transfers the files that it names. */
export const forwardToPod: WorkstationHandler = (invocation, argv) =>
  runWithFileTransfers(invocation, argv, createPodTransferTarget(invocation));

/** Runs a command that needs no state and no files, in the role labeler's pod if the supervisor is unavailable. */
export const forwardToAnyPod: WorkstationHandler = (invocation, argv) =>
  runInSupervisorPod(invocation, argv, { isStateless: true });

/** @throws {VedetteError} if Kubernetes is unreachable, or the supervisor's pod is missing or not running */
export async function assertSupervisorPodRunning({ topology }: WorkstationInvocation): Promise<void> {
  const pod = getSupervisorPodName(topology);
  const args = ["get", "pod", pod, "--request-timeout=10s", "-o", "jsonpath={.status.phase}"];
  const phase = await new Kubectl(topology.kubernetes).run(`checking ${pod}`, args);
  if (phase.trim() !== "Running") throw new VedetteError(`checking ${pod}: it is not running`);
}

/** Runs `vedette adopt` in the supervisor's pod, with the external master's password. */
export const forwardAdoptToPod: WorkstationHandler = (invocation, argv) =>
  runWithExternalPassword(invocation, argv, createPodTransferTarget(invocation));

/**
 * Runs the console in the supervisor's pod until this command exits, and exposes it locally with
 * `kubectl port-forward`. A user without `pods/exec` gets a read-only console.
 */
export async function serveConsoleViaPortForward(invocation: WorkstationInvocation): Promise<number> {
  const { io, topology, options } = invocation;
  const port = options.port ?? String(CONSOLE_PORT);
  if (port === "0")
    throw createUnsupportedOnKubernetesError(
      "console --port 0",
      "specify a fixed port: the same port is used on this host and in the supervisor's pod",
    );
  const kubectl = new Kubectl(topology.kubernetes);
  const activity = `serving the console of ${topology.name}`;
  const controller = new AbortController();
  const interrupted = createStopAbortSignal();
  interrupted.addEventListener("abort", () => controller.abort());
  const extraArgs = options.newPassword === true ? ["--new-password"] : [];
  const command = buildPodExecArgs(
    topology,
    [],
    ["console", "--port", port, ...extraArgs],
    EXIT_ON_STDIN_CLOSE,
  );
  // The console prints its URL once it has the port. The browser never opens text that the pod has chosen.
  const url = `http://127.0.0.1:${Number(port)}`;
  const listening = Promise.withResolvers<boolean>();
  const failures: ExecFailure[] = [];
  const serving = kubectl.runUntilAborted(activity, command, controller.signal, {
    onStdout: () => listening.resolve(true),
    onStderr: (line) => {
      const failure = parseExecFailure(line);
      if (failure === null) io.log(line);
      else failures.push(failure);
    },
  });
  // Start the port forward only once the console listens. kubectl exits on the first connection
  // that the pod refuses, such as one from a browser tab that is still open.
  const forwarding = Promise.race([listening.promise, serving]).then(async (isListening) => {
    if (isListening !== true || controller.signal.aborted) return;
    const onLine = (output: string) => {
      if (!output.startsWith("Forwarding from 127.0.0.1")) return;
      io.out(url);
      if (io.terminal) openInBrowser(url);
    };
    await kubectl.runUntilAborted(
      activity,
      ["port-forward", "--address=127.0.0.1", `pod/${getSupervisorPodName(topology)}`, `${port}:${port}`],
      controller.signal,
      {
        onStdout: onLine,
      },
    );
  });
  try {
    await Promise.race([serving, forwarding]);
  } catch (error) {
    const [failure] = failures;
    if (failure === undefined) throw error;
    if (failure === "forbidden") return await serveViewerConsole(invocation, port);
    throw createExecError(topology, failure, await readPodAvailability(topology));
  } finally {
    controller.abort();
    await Promise.allSettled([serving, forwarding]);
  }
  return 0;
}

const CONSOLE_PORT = 6500;

/**
 * A shell wrapper that kills the command when its stdin closes. Kubernetes otherwise leaves a command running
 * after `kubectl exec` disconnects.
 */
const EXIT_ON_STDIN_CLOSE = [
  "sh",
  "-c",
  'exec 3<&0; "$@" & page=$!; { cat <&3 >/dev/null; kill "$page"; } & wait "$page"',
  "vedette",
];
