import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { describeLongDataLoadTime } from "./restart-warnings.ts";

function getWarning(lastMs: number, overrides: Partial<RedisStatus> = {}, delay = "0"): string | null {
  const fixture = createClusterBuilder()
    .master("a", overrides, { directives: { "key-load-delay": [delay] } })
    .sentinels(1);
  const [node] = fixture.topology.redis.nodes;
  const [status] = fixture.snapshot.nodes;
  return status === undefined ? "no node status" : describeLongDataLoadTime(node, status, lastMs);
}

it("gives no warning for a start that takes less than five seconds", () => {
  expect(getWarning(4_900)).toBeNull();
});

it("reports the last load time, or a lower bound if the data has grown since", () => {
  expect(getWarning(102_345)).toBe("a took 1m 42s to load its data at its last start");
  expect(getWarning(10, { memoryBytes: 5e9 })).toBe("a needs at least 10s to load its data (10 keys, 5 GB)");
  const many = { memoryBytes: 1e6, keys: { db0: 40_000, db3: 5_000 } };
  expect(getWarning(10, many, "2000")).toBe("a needs at least 1m 30s to load its data (45000 keys, 1 MB)");
});
