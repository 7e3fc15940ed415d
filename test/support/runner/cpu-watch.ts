import { watchCpuStarvation } from "../../../src/base/cpu-starvation.ts";

/** Ends the measurement. Null while the current test file does not watch for CPU starvation. */
let stopWatching: (() => void) | null = null;

/**
 * Makes this process handle CPU starvation as a `vedette` command does, which includes longer timeouts.
 * @returns a function that ends the measurement
 */
export function watchCpuAsCommand(): () => void {
  stopWatching = watchCpuStarvation({ stretchesTimeouts: true });
  return () => {
    stopWatching?.();
    stopWatching = null;
  };
}

/** Runs a part of the supervisor in this process. The supervisor detects CPU starvation, but keeps its timeouts. */
export async function runAsSupervisor<T>(work: () => Promise<T>): Promise<T> {
  if (stopWatching === null) return work();
  watchCpuStarvation({ stretchesTimeouts: false });
  try {
    return await work();
  } finally {
    if (stopWatching !== null) watchCpuAsCommand();
  }
}
