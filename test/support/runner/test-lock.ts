import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";

// The lock is an `flock` on a directory. The kernel releases it when its holder exits, even after SIGKILL. Unlike a port,
// it also applies in the network namespace of the test hosts.

/** Each test run sets this variable, so that the runs that its tests start do not wait for the lock. */
export const LOCK_HELD_VARIABLE = "TEST_LOCK_HELD";

/** The same for every user, checkout and `TMPDIR`. */
const LOCK_DIR = "/tmp/vedette-tests.lock";

/**
 * Waits until no other test run is active on this machine, and takes the lock. Locks nothing outside Linux.
 * @param report receives a message if this run has to wait
 * @returns a function that releases the lock
 */
export async function acquireTestLock(
  report: (message: string) => void,
  dir = LOCK_DIR,
): Promise<() => void> {
  if (process.platform !== "linux") return () => {};
  mkdirSync(dir, { recursive: true });
  const release = await runFlock(["--nonblock", dir]);
  if (release !== null) return release;
  report(
    `Waiting for another test run on this machine, which holds ${dir}. To run anyway, set ${LOCK_HELD_VARIABLE}=1.`,
  );
  const releaseAfterWait = await runFlock([dir]);
  if (releaseAfterWait === null)
    throw new Error(`locking ${dir}: flock has exited; to run anyway, set ${LOCK_HELD_VARIABLE}=1`);
  return releaseAfterWait;
}

/** Returns a function that releases the lock, or null if `flock` exits without it. */
function runFlock(args: readonly string[]): Promise<(() => void) | null> {
  // `cat` holds the lock until this process closes the pipe or exits.
  const child = spawn("flock", [...args, "sh", "-c", "echo locked; exec cat"], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  return new Promise((resolve, reject) => {
    child.once("error", reject).once("exit", () => resolve(null));
    child.stdout.once("data", () => resolve(() => void child.stdin.end()));
  });
}
