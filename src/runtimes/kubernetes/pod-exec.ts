import type { ClientRequestArgs } from "node:http";
import { createWebSocketStream, WebSocket } from "ws";
import { VedetteError } from "../../base/errors.ts";

/** The standard input of a command in a pod. */
export type PodExecStdin = AsyncIterable<Buffer> | Iterable<Buffer>;

const CONNECT_TIMEOUT_MS = 10_000;
/**
 * The inactivity timeout is long because a command in a pod may run for a while before it prints anything.
 */
const INACTIVITY_TIMEOUT_MS = 120_000;

/**
 * Streams the stdout of a command that Kubernetes runs in a pod. The first byte of each WebSocket message is
 * its channel: 0 for stdin, 1 for stdout, 2 for stderr, and 3 for the exit status.
 *
 * @throws {VedetteError} with the command's stderr if it fails
 */
export async function* streamPodExec(
  url: URL,
  credentials: ClientRequestArgs,
  action: string,
  input?: PodExecStdin,
): AsyncGenerator<Buffer> {
  const socket = new WebSocket(url, "v4.channel.k8s.io", {
    ...credentials,
    handshakeTimeout: CONNECT_TIMEOUT_MS,
  });
  // If the pod's host dies, the connection stays open without an error.
  const inactivityTimer = setTimeout(() => socket.terminate(), INACTIVITY_TIMEOUT_MS);
  let [stderr, statusText] = ["", ""];
  if (input !== undefined)
    socket.once("open", () => {
      // A command that stops reading has exited. Its status is handled below.
      sendInput(socket, input, () => inactivityTimer.refresh()).catch(() => socket.terminate());
    });
  try {
    const frames = createWebSocketStream(socket, { readableObjectMode: true }) as AsyncIterable<Buffer>;
    for await (const frame of frames) {
      inactivityTimer.refresh();
      const content = frame.subarray(1);
      if (frame[0] === 1 && content.length > 0) yield content;
      else if (frame[0] === 2) stderr = (stderr + content.toString("utf8")).slice(-2_000);
      else if (frame[0] === 3) statusText += content.toString("utf8");
    }
  } catch (cause) {
    throw new VedetteError(action, { cause });
  } finally {
    clearTimeout(inactivityTimer);
    socket.terminate();
  }
  // There is no status if the host died before the command finished.
  const result = statusText === "" ? {} : (JSON.parse(statusText) as { status?: string; message?: string });
  if (result.status === "Success") return;
  throw new VedetteError(
    `${action}: ${stderr.trim() || (result.message ?? "the connection closed without an exit status")}`,
  );
}

async function sendInput(socket: WebSocket, input: PodExecStdin, onSent: () => void): Promise<void> {
  for await (const bytes of input) {
    await new Promise<void>((resolve, reject) => {
      socket.send(Buffer.concat([Buffer.of(0), bytes]), (error) => (error ? reject(error) : resolve()));
    });
    onSent();
  }
}
