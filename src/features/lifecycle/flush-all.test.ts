import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { getMasterKeyCounts, planFlush } from "./flush-all.ts";

describe("flush planning", () => {
  const { snapshot } = createClusterBuilder()
    .replica("redis-master", { keys: { db0: 9 } })
    .master("redis-slave-1", { keys: { db0: 7, db3: 2 } })
    .sentinels(1);

  it("counts the keys on the master that the Sentinels report, regardless of its name", () => {
    expect(getMasterKeyCounts(snapshot)).toEqual({ db0: 7, db3: 2 });
    expect(getMasterKeyCounts({ ...snapshot, master: null })).toEqual({});
  });

  it("plans a flush step only if there are keys", () => {
    expect(planFlush("redis-slave-1", {})).toEqual([]);
    expect(planFlush("redis-slave-1", { db0: 7, db3: 2 })).toEqual([
      { do: "flush", node: "redis-slave-1", databases: ["db0", "db3"] },
    ]);
  });
});
