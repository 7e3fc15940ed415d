import type { Lease } from "../../../src/state/cluster-store.ts";

/** Returns a fake, uncontended operation lease that calls `release` when it is released. */
export function createFakeLease(token = 1, release: () => void = () => {}): Lease {
  return { token, release: async () => release(), whileWaiting: (work) => work() };
}
