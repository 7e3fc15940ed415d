import { NO_SECRETS } from "../runtimes/secrets.ts";
import { expect, it } from "vitest";
import { createClusterBuilder } from "../../test/kit/cluster.ts";
import { createFakeLease } from "../../test/kit/lease.ts";
import { NO_AUX_SERVICES } from "../runtimes/companion-host.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { createContext } from "./context.ts";
import { startNode } from "./one-node.ts";
import { createMemoryStore } from "../../test/kit/memory-store.ts";

it("checks a forced master start under the lease, after supervisor repairs that may have restored the master", async () => {
  const { topology } = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(1);
  let leased = false;
  const runtime: Partial<Runtime> = {
    acquireLease: async () => {
      leased = true;
      return createFakeLease();
    },
    inspect: async () => {
      throw new Error(leased ? "looked under the lease" : "looked before");
    },
    getValidationSandbox: async () => ({
      view: topology,
      serverBuildId: "redis",
      readCache: () => "[]",
      writeCache: () => {},
      run: async () => "",
    }),
    auxServices: NO_AUX_SERVICES,
    getSupervisorStatus: async () => ({ running: false, pid: null, startedAt: null }),
    store: createMemoryStore(),
    describeAddressDrift: async () => null,
  };
  const ctx = createContext(topology, runtime as Runtime, NO_SECRETS);
  await expect(startNode(ctx, "redis-slave-1", true)).rejects.toThrow("looked under the lease");
});
