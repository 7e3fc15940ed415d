import type { ClientRequestArgs } from "node:http";
import { createWebSocketStream, WebSocket } from "ws";
import { VedetteError } from "../../errors.ts";

/** The input of a command in a pod. */
export type ExecInput = AsyncIterable<Buffer> | Iterable<Buffer>;

const CONNECT_TIMEOUT_MS = 10_000;
/** A command in a pod may work for a while before it has something to say. */
const INACTIVITY_TIMEOUT_MS = 120_000;

/**
 * The output of a command that Kubernetes runs in a pod. Each message begins with a byte that tells what it is: 0 input, 1 output, 2 complaints,
 * 3 how the command has ended.
 *
 * @throws VedetteError with its complaints when it fails
 */
export async function* streamPodExec(
  url: URL,
  credentials: ClientRequestArgs,
  action: string,
  input?: ExecInput,
): AsyncGenerator<Buffer> {
  const socket = new WebSocket(url, "v4.channel.k8s.io", {
    ...credentials,
    handshakeTimeout: CONNECT_TIMEOUT_MS,
  });
  // The machine may die, and nobody would say so.
  const inactivityTimer = setTimeout(() => socket.terminate(), INACTIVITY_TIMEOUT_MS);
  let [stderr, statusText] = ["", ""];
  if (input !== undefined)
    socket.once("open", () => {
      // A command that no longer reads has ended, and says below how.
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
  // The machine may have died before there was an end.
  const result = statusText === "" ? {} : (JSON.parse(statusText) as { status?: string; message?: string });
  if (result.status === "Success") return;
  throw new VedetteError(`${action}: ${stderr.trim() || (result.message ?? "it says nothing any more")}`);
}

async function sendInput(socket: WebSocket, input: ExecInput, onSent: () => void): Promise<void> {
  for await (const bytes of input) {
    await new Promise<void>((resolve, reject) => {
      socket.send(Buffer.concat([Buffer.of(0), bytes]), (error) => (error ? reject(error) : resolve()));
    });
    onSent();
  }
}
