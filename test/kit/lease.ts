import type { Lease } from "../../src/runtimes/cluster-store.ts";

/** A lease that nobody else wants. */
export function createFakeLease(token = 1, release: () => void = () => {}): Lease {
  return { token, release: async () => release(), whileWaiting: (work) => work() };
}
