import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { systemClock } from "../../base/clock.ts";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import type { Reporter } from "../../base/reporter.ts";
import { CONSOLE_NODE_FLAGS, describeProcessExit } from "../control-plane/processes/detached-process.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";
import { formatViewerLine, VIEWER_PORT } from "./viewer-protocol.ts";

/** The path of the console's password. The chart sets this variable if `console.enabled` is true. */
export const CONSOLE_PASSWORD_FILE_ENV = "VEDETTE_CONSOLE_PASSWORD_FILE";

/** Each viewer is a Node.js process that counts toward the supervisor's memory limit. */
export const MAX_VIEWERS = 4;

/** Also counts the clients that have been answered but do not disconnect. */
const MAX_CONNECTIONS = 64;

/** The delay before the console is restarted after a failure, in ms. */
const CONSOLE_RESTART_DELAY_MS = 10_000;

/**
 * Starts the viewer port and, if it is enabled, the console behind the Service. Both run until the supervisor exits, and
 * their failures do not affect it.
 */
export function startPodServices(log: Reporter): void {
  createViewerServer(["--max-semi-space-size=1", resolvePackageFile("dist/viewer.js")])
    .on("error", (error) =>
      log(`read-only access is unavailable: ${describeError(error)}`, { level: "error", err: error }),
    )
    .listen(VIEWER_PORT, "127.0.0.1");
  if (process.env[CONSOLE_PASSWORD_FILE_ENV] !== undefined) void keepConsoleRunning(log);
}

/**
 * Creates a server that starts one process per connection, with the connection as its stdin and stdout. The supervisor
 * therefore parses no input from viewers, and an unused port costs nothing.
 *
 * @param nodeArgs the arguments for Node.js that start the process
 */
export function createViewerServer(nodeArgs: readonly string[]): Server {
  let running = 0;
  const server = createServer((socket) => {
    socket.on("error", () => {}); // `close` follows
    if (running >= MAX_VIEWERS) return refuseViewer(socket);
    running++;
    const child = spawn(process.execPath, nodeArgs, { stdio: ["pipe", "pipe", "inherit"] });
    child.on("error", () => socket.destroy()).on("close", () => running--);
    child.stdin.on("error", () => {}); // the process exited before it read all input
    socket.pipe(child.stdin);
    child.stdout.pipe(socket);
    socket.on("close", () => {
      child.stdout.destroy();
      child.kill();
    });
  });
  server.maxConnections = MAX_CONNECTIONS;
  return server;
}

function refuseViewer(socket: Socket): void {
  const log = `vedette: the supervisor already runs ${MAX_VIEWERS} read-only commands, which is its limit\n  try again, or end a ${formatAdvice(vedette`console`)}, \`--watch\` or \`--follow\``;
  // Read the request, because closing a socket with unread input resets the connection.
  socket.resume().end(formatViewerLine({ log, exit: 1 }));
}

/**
 * Runs the console as a child process instead of a sidecar. Its jobs change the cluster, so they must end with this
 * container when the supervisor loses its Lease.
 */
async function keepConsoleRunning(log: Reporter): Promise<never> {
  const args = [...CONSOLE_NODE_FLAGS, resolvePackageFile("dist/console-service.js")];
  for (;;) {
    const child = spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit"] });
    const failure = await once(child, "exit").then(
      () => (child.exitCode === 0 ? null : describeProcessExit(child.exitCode, child.signalCode)),
      describeError,
    );
    if (failure === null) continue; // the console exits to reload the credentials
    log(`the console stopped (${failure}); restarting it in ${CONSOLE_RESTART_DELAY_MS / 1000} s`, {
      level: "warn",
    });
    await systemClock.sleep(CONSOLE_RESTART_DELAY_MS);
  }
}
