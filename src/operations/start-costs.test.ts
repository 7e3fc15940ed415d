import { expect, it } from "vitest";
import { cluster } from "../../test/kit/cluster.ts";
import type { RedisSeen } from "../cluster/snapshot.ts";
import { longStart } from "./start-costs.ts";

function said(lastMs: number, seen: Partial<RedisSeen> = {}, delay = "0"): string | null {
  const built = cluster()
    .master("a", seen, { directives: { "key-load-delay": [delay] } })
    .sentinels(1);
  const [node] = built.topology.redis.nodes;
  const [now] = built.snapshot.nodes;
  return now === undefined ? "nobody seen" : longStart(node, now, lastMs);
}

it("says nothing of a start that is over in a moment", () => {
  expect(said(4_900)).toBeNull();
});

it("tells how long the last one took, or what this one needs at least when there is more to read by now", () => {
  expect(said(102_345)).toBe("a took 1m 42s to read its data at its last start");
  expect(said(10, { memoryBytes: 5e9 })).toBe("a needs 10s or more to read its data (10 keys, 5 GB)");
  const many = { memoryBytes: 1e6, keys: { db0: 40_000, db3: 5_000 } };
  expect(said(10, many, "2000")).toBe("a needs 1m 30s or more to read its data (45000 keys, 1 MB)");
});
