import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../../test/support/fakes/fake-lease.ts";
import { createContext } from "../../engine/context.ts";
import { startNode } from "./node-operations.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";

it("checks a forced master start under the lease, after supervisor repairs that may have restored the master", async () => {
  const { topology } = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(1);
  let leased = false;
  const runtime = createFakeRuntime({
    stateDirectory: {
      getUnmigratedFormat: () => null,
      describeAddressDrift: async () => null,
      adviseOnChangedDefaults: () => null,
      assertLogDirUsable: () => {},
      acquireLease: async () => {
        leased = true;
        return createFakeLease();
      },
    },
    nodes: {
      inspect: async () => {
        throw new Error(leased ? "observed under the lease" : "observed before the lease");
      },
    },
    data: { findMissingFeature: async () => null },
    binaries: {
      getValidationSandbox: async () => ({
        view: topology,
        serverBuildId: "redis",
        readCache: () => "[]",
        writeCache: () => {},
        run: async () => "",
      }),
    },
    supervisor: { getStatus: async () => ({ running: false, pid: null, startedAt: null }) },
    store: createMemoryStore(),
  });
  const ctx = createContext(topology, runtime, NO_SECRETS);
  await expect(startNode(ctx, "redis-slave-1", true)).rejects.toThrow("observed under the lease");
});
