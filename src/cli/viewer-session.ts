import type { Readable } from "node:stream";
import { describeError } from "../base/errors.ts";
import { setProgramWords } from "../base/program-name.ts";
import { tryParseJson } from "../base/file-reads.ts";
import { serveConsole } from "../console/console-server.ts";
import { createViewerConsoleDependencies } from "../console/pod-consoles.ts";
import {
  toViewerArgv,
  VIEWER_ROLE_HINT,
  viewerRequestSchema,
  type ViewerMessage,
} from "../runtimes/kubernetes/viewer-protocol.ts";
import { createColors } from "../terminal/colors.ts";
import { createProcessIo, createStopAbortSignal, type Io } from "../terminal/io.ts";
import { openPasswordOptionalContext } from "../terminal/open-context.ts";
import { runCli } from "./main.ts";

const MAX_REQUEST_LENGTH = 4_096;
const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Serves one connection to the viewer port: reads the request, runs its command, and sends the output and the exit code.
 *
 * @param file the cluster's configuration file
 */
export async function runViewerSession(
  file: string,
  input: Readable,
  send: (message: ViewerMessage) => void,
): Promise<void> {
  send({});
  const request = viewerRequestSchema.safeParse(tryParseJson(await readRequestLine(input))).data;
  if (request === undefined)
    return send({
      log: `vedette: the supervisor refused the request\n  ${VIEWER_ROLE_HINT}`,
      exit: 2,
    });
  if (request.program !== undefined) setProgramWords(request.program);
  const io: Io = {
    ...createProcessIo(),
    out: (text) => send({ out: text }),
    log: (text) => send({ log: text }),
    colors: createColors(request.colors),
    terminal: request.terminal,
    interactive: false,
  };
  const running =
    request.command === "console"
      ? serveViewerConsole(file, io)
      : runCli(["--file", file, "--runtime", "kubernetes", ...toViewerArgv(request)], io);
  send({ exit: await running });
}

/** Returns the first line of the input, or "" if it is too long or does not arrive in time. */
function readRequestLine(input: Readable): Promise<string> {
  return new Promise((resolve) => {
    setTimeout(resolve, REQUEST_TIMEOUT_MS, "").unref();
    let received = "";
    input.setEncoding("utf8").on("data", (chunk: string) => {
      if (received.length <= MAX_REQUEST_LENGTH) received += chunk;
      if (received.length > MAX_REQUEST_LENGTH) resolve("");
      else if (received.includes("\n")) resolve(received.slice(0, received.indexOf("\n")));
    });
  });
}

/** Serves a read-only console until this process is terminated, and prints its link. Returns the exit code. */
async function serveViewerConsole(file: string, io: Io): Promise<number> {
  try {
    const ctx = openPasswordOptionalContext(io, { file, runtime: "kubernetes" });
    const deps = createViewerConsoleDependencies(ctx.topology);
    await serveConsole(ctx, deps, createStopAbortSignal(), (url) =>
      io.out(`${url}/share/${deps.linkToken()}`),
    );
    return 0;
  } catch (error) {
    io.log(`vedette: ${describeError(error)}`);
    return 1;
  }
}
