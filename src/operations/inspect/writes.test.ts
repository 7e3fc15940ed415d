import { expect, it } from "vitest";
import { cluster } from "../../../test/kit/cluster.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { servingChecks } from "./writes.ts";

const WRITES = { ok: true, reason: null, since: null, tookMs: 1 };

const withLinks = (one: "up" | "down", other: "up" | "down") =>
  cluster()
    .master("redis-master")
    .replica("redis-slave-1", { link: one })
    .replica("redis-slave-2", { link: other })
    .sentinels(3).snapshot;

const failing = (snapshot: Snapshot) =>
  servingChecks(snapshot, WRITES).flatMap(({ check, ok }) => (ok ? [] : [check]));

it("serves as long as one replica is in sync, and a majority of the Sentinels answers", () => {
  const serving = withLinks("up", "down");
  expect(failing(serving)).toEqual([]);
  expect(failing(withLinks("down", "down"))).toEqual(["replicas"]);
  expect(failing({ ...serving, quorum: { ...serving.quorum, ok: false } })).toEqual(["quorum"]);
});
