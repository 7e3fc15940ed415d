import { NO_SECRETS } from "../runtimes/secrets.ts";
import { expect, it } from "vitest";
import { cluster } from "../../test/kit/cluster.ts";
import { leaseOf } from "../../test/kit/lease.ts";
import { NO_COMPANIONS } from "../runtimes/companion-host.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { context } from "./context.ts";
import { startNode } from "./one-node.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";

it("whether a master may be forced is judged once the steward has ended its repairs, which may have brought one back", async () => {
  const { topology } = cluster().master("redis-master").replica("redis-slave-1").sentinels(1);
  let leased = false;
  const runtime: Partial<Runtime> = {
    lease: async () => {
      leased = true;
      return leaseOf();
    },
    inspect: async () => {
      throw new Error(leased ? "looked under the lease" : "looked before");
    },
    stage: async () => ({
      view: topology,
      server: "redis",
      recall: () => "[]",
      remember: () => {},
      play: async () => "",
    }),
    companions: NO_COMPANIONS,
    steward: async () => ({ running: false, pid: null, startedAt: null }),
    store: memoryStore(),
    addressDrift: async () => null,
  };
  const ctx = context(topology, runtime as Runtime, NO_SECRETS);
  await expect(startNode(ctx, "redis-slave-1", true)).rejects.toThrow("looked under the lease");
});
