import { connect, createServer, type Socket } from "node:net";
import { getErrorCode } from "../../src/base/errors.ts";

// The lock is a listening socket. The kernel releases it when its holder exits, even after SIGKILL, and it is the same
// for every user, checkout and temporary directory.

/** Each test run sets this variable, so that the runs that its tests start do not wait for the lock. */
export const LOCK_HELD_VARIABLE = "TEST_LOCK_HELD";

/** Below the ports of the test clusters and the ephemeral ports. */
const LOCK_PORT = 19_379;
const HOST = "127.0.0.1";

/**
 * Waits until no other test run is active on this machine, and takes the lock.
 * @param report receives a message whenever this run starts to wait for another
 * @returns a function that releases the lock
 */
export async function acquireTestLock(
  report: (message: string) => void,
  port = LOCK_PORT,
): Promise<() => void> {
  for (;;) {
    const release = await tryListen(port);
    if (release !== null) return release;
    report(
      `Waiting for another test run on this machine, which holds the lock on port ${port}. To run anyway, set ${LOCK_HELD_VARIABLE}=1.`,
    );
    await waitForRelease(port, report);
  }
}

/** Returns a function that releases the lock, or null if another process holds it. */
function tryListen(port: number): Promise<(() => void) | null> {
  const waiters = new Set<Socket>();
  const server = createServer((socket) => {
    waiters.add(socket.unref().on("error", () => {})); // a waiting run may be killed
    socket.write(`The other run is process ${process.pid} in ${process.cwd()}.`);
  });
  const release = () => {
    server.close();
    for (const socket of waiters) socket.destroy();
  };
  return new Promise((resolve, reject) => {
    server.once("error", (error) => (getErrorCode(error) === "EADDRINUSE" ? resolve(null) : reject(error)));
    server.unref().listen(port, HOST, () => resolve(release));
  });
}

/** Reports the holder's description of itself, and resolves when the holder closes the connection. */
function waitForRelease(port: number, report: (message: string) => void): Promise<void> {
  return new Promise((resolve) => {
    connect(port, HOST)
      .on("data", (text) => report(String(text)))
      .on("error", () => {}) // the holder has exited, and `close` follows
      .on("close", () => resolve());
  });
}
