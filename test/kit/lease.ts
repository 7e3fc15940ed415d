import type { Lease } from "../../src/runtimes/cluster-store.ts";

/** A lease that nobody else wants. */
export function leaseOf(token = 1, release: () => void = () => {}): Lease {
  return { token, release: async () => release(), waiting: (work) => work() };
}
