import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { createContext } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { startBackgroundSave } from "./rdb-snapshot.ts";

it("dates a snapshot by Vedette's clock, so that its source cannot backdate it", async () => {
  const info = "# Persistence\r\nrdb_bgsave_in_progress:0\r\nrdb_last_bgsave_status:ok\r\n";
  const source = await FakeRedis.start((command) => {
    if (command === "EXEC") return [info, ["86400", "0"]];
    return command === "INFO" ? info : "OK";
  });
  onTestFinished(() => source.stop());
  const { topology } = buildDefaultCluster();
  const ctx = createContext(topology, createFakeRuntime({}), NO_SECRETS);
  const now = Date.UTC(2026, 0, 1);
  const { snapshot, finished } = await startBackgroundSave({
    ctx: { ...ctx, clock: { ...ctx.clock, now: () => now } },
    action: "backing up",
    node: { ...topology.redis.nodes[0], ...source.address, connectAddress: source.address },
    signal: new AbortController().signal,
    onProgress: () => {},
  });
  await finished;
  expect(snapshot.time).toBe(now);
});
