import { NO_SECRETS } from "../../runtimes/credentials.ts";
import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/cluster-builder.ts";
import { createFakeLease } from "../../../test/support/fake-lease.ts";
import { NO_AUX_SERVICES } from "../../runtimes/aux-service-host.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { createContext } from "../../engine/context.ts";
import { startNode } from "./node-operations.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";

it("checks a forced master start under the lease, after supervisor repairs that may have restored the master", async () => {
  const { topology } = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(1);
  let leased = false;
  const runtime: Partial<Runtime> = {
    acquireLease: async () => {
      leased = true;
      return createFakeLease();
    },
    inspect: async () => {
      throw new Error(leased ? "observed under the lease" : "observed before the lease");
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
  await expect(startNode(ctx, "redis-slave-1", true)).rejects.toThrow("observed under the lease");
});
