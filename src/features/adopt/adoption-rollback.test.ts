import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { EXTERNAL_MASTER_RECORD, type ExternalMaster } from "../../state/state-records.ts";
import type { Context } from "../../engine/context.ts";
import { commitAdoption } from "./adoption-rollback.ts";

it("keeps the old server's record if the Sentinel reset is refused, so that the command can be repeated", async () => {
  const externalMaster: ExternalMaster = {
    host: "127.0.0.1",
    port: 1, // a closed port
    since: 0,
    priority: "100",
    users: [],
    shared: [],
    owner: null,
    isSynced: true,
    sentinels: [],
  };
  const store = createMemoryStore();
  await store.write(EXTERNAL_MASTER_RECORD, externalMaster);
  const lease = () => Promise.reject(new Error("another command is in progress"));
  const ctx = {
    topology: buildDefaultCluster().topology,
    runtime: { store, stateDirectory: { acquireLease: lease } },
  } as unknown as Context;
  await expect(commitAdoption(ctx, NO_CREDENTIALS)).rejects.toThrow("another command is in progress");
  expect(await store.read(EXTERNAL_MASTER_RECORD)).toEqual(externalMaster);
});
