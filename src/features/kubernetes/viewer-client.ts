import { connect } from "node:net";
import { createInterface } from "node:readline";
import { VedetteError } from "../../base/errors.ts";
import { getProgramName, listProgramWords } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import type { Topology } from "../../config/topology.ts";
import { Kubectl } from "../../runtimes/kubernetes/kubectl.ts";
import {
  createSupervisorUnavailableError,
  readPodAvailability,
} from "../../runtimes/kubernetes/pod-availability.ts";
import { getSupervisorPodName } from "../../runtimes/kubernetes/supervisor-pod.ts";
import {
  formatViewerLine,
  selectViewerOptions,
  toViewerCommand,
  VIEWER_PORT,
  VIEWER_ROLE_HINT,
  viewerMessageSchema,
  type ViewerRequest,
} from "../../runtimes/kubernetes/viewer-protocol.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { createProcessIo, createStopAbortSignal, type Io } from "../../terminal/io.ts";
import { openInBrowser } from "../../terminal/open-in-browser.ts";

/** Runs commands for users without `pods/exec`, through `kubectl port-forward` to the supervisor's viewer port. */

/** Matches the link of a read-only console in the pod, with its port and path. */
const SHARE_LINK = /^http:\/\/127\.0\.0\.1:(\d+)(\/share\/[\w-]+)$/;

/** The time in which the supervisor must send its first message, in ms. */
const RESPONSE_TIMEOUT_MS = 30_000;

/**
 * Runs a read-only command in the supervisor's pod, and returns its exit code.
 *
 * @throws {VedetteError} if viewers may not run the command, or the supervisor is unavailable
 */
export async function runAsViewer(
  { io, topology, args, options }: WorkstationInvocation,
  commandName: string | undefined,
): Promise<number> {
  const command = toViewerCommand(commandName);
  if (command === null) throw createNotAllowedError(commandName ?? "");
  const colors = io.colors.bold("") !== "";
  const request = {
    command,
    args,
    options: selectViewerOptions(options),
    terminal: io.terminal,
    colors,
    program: listProgramWords(),
  };
  // The pod has sanitized the output. Sanitizing it again would escape its colors.
  const unsanitized = createProcessIo();
  const code = await withViewerTunnel(topology, (tunnel) => sendRequest(tunnel, request, unsanitized));
  // An interrupted command has no result, so only one that streams events has succeeded.
  return code ?? (options.follow === true ? 0 : 1);
}

/**
 * Serves a read-only console on a local port until Ctrl-C, and returns the exit code.
 *
 * @throws {VedetteError} if the port is in use, or the supervisor is unavailable
 */
export async function serveViewerConsole(
  { io, topology, options }: WorkstationInvocation,
  localPort: string,
): Promise<number> {
  if (options.newPassword === true) throw createNotAllowedError("console --new-password");
  const request: ViewerRequest = {
    command: "console",
    args: [],
    options: {},
    terminal: false,
    colors: false,
  };
  const code = await withViewerTunnel(topology, (tunnel) => {
    const publishLink = async (linkInPod: string) => {
      const [, port, pathname] = SHARE_LINK.exec(linkInPod) ?? [];
      if (pathname === undefined)
        throw new VedetteError(`serving the console: the supervisor sent the invalid link ${linkInPod}`, {
          next: "use the version of Vedette that the cluster runs",
        });
      const link = `http://127.0.0.1:${await tunnel.forward(`${localPort}:${port}`)}${pathname}`;
      io.out(link);
      io.log("  this console is read-only, because your Kubernetes role does not allow pods/exec");
      io.log("  press Ctrl-C to stop the console; the cluster is not affected");
      if (io.terminal) openInBrowser(link);
    };
    return sendRequest(tunnel, request, { ...io, out: (link) => void publishLink(link).catch(tunnel.fail) });
  });
  return code ?? 0;
}

function createNotAllowedError(commandText: string): VedetteError {
  return new VedetteError(
    `\`${getProgramName()} ${commandText}\` needs the Kubernetes permission pods/exec, which you do not have; nothing was changed`,
    { code: "REFUSED", next: VIEWER_ROLE_HINT },
  );
}

/** The port forwards of one command to the supervisor's pod. */
interface ViewerTunnel {
  /** Starts a forward of `[LOCAL]:REMOTE`, and returns the local port once it accepts connections. */
  forward: (ports: string) => Promise<number>;
  /** Ends the command with an error. */
  fail: (error: unknown) => void;
  /** Aborts when the command has ended. */
  signal: AbortSignal;
}

/** Returns the exit code from `work`, or null if the user interrupts it. Stops all port forwards before it returns. */
async function withViewerTunnel(
  topology: Topology,
  work: (tunnel: ViewerTunnel) => Promise<number>,
): Promise<number | null> {
  const kubectl = new Kubectl(topology.kubernetes);
  const [ended, interrupted] = [new AbortController(), createStopAbortSignal()];
  try {
    return await new Promise<number | null>((resolve, fail) => {
      interrupted.addEventListener("abort", () => resolve(null));
      const forward = (ports: string) =>
        new Promise<number>((onListening) => {
          const args = [
            "port-forward",
            "--address=127.0.0.1",
            `pod/${getSupervisorPodName(topology)}`,
            ports,
          ];
          const onStdout = (line: string) => {
            const port = /^Forwarding from 127\.0\.0\.1:(\d+)/.exec(line)?.[1];
            if (port !== undefined) onListening(Number(port));
          };
          kubectl
            .runUntilAborted(`connecting to the supervisor of ${topology.name}`, args, ended.signal, {
              onStdout,
            })
            .catch(fail);
        });
      work({ forward, fail, signal: ended.signal }).then(resolve, fail);
    });
  } catch (error) {
    const availability = await readPodAvailability(topology).catch(() => null);
    // Ctrl-C also ends kubectl, which this process may notice first.
    if (interrupted.aborted) return null;
    throw availability?.supervisorProblem == null
      ? error
      : createSupervisorUnavailableError(topology, availability);
  } finally {
    ended.abort();
  }
}

/** Sends a request to the viewer port, prints the command's output, and returns its exit code. */
async function sendRequest(
  { forward, signal }: ViewerTunnel,
  request: ViewerRequest,
  io: Pick<Io, "out" | "log">,
): Promise<number> {
  const port = await forward(`:${VIEWER_PORT}`);
  const socket = connect({ host: "127.0.0.1", port, signal, timeout: RESPONSE_TIMEOUT_MS });
  socket.write(formatViewerLine(request));
  return new Promise((resolve, reject) => {
    const fail = (reason: string) =>
      reject(
        new VedetteError(
          `running \`${getProgramName()} ${request.command}\` in the supervisor's pod: ${reason}`,
          {
            next: advise`run the command again; if it keeps failing, ask an operator to check ${vedette`logs supervisor`}`,
          },
        ),
      );
    socket.on("timeout", () => fail(`no response within ${RESPONSE_TIMEOUT_MS / 1000} s`));
    socket.on("close", () => fail("the connection closed before the command finished"));
    createInterface({ input: socket })
      .on("error", () => {}) // `close` follows
      .on("line", (line) => {
        socket.setTimeout(0);
        const { out, log, exit } = viewerMessageSchema.safeParse(tryParseJson(line)).data ?? {};
        if (out !== undefined) io.out(out);
        if (log !== undefined) io.log(log);
        if (exit !== undefined) resolve(exit);
      });
    socket.on("error", () => {});
  });
}
