import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../../test/support/cluster-builder.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { evaluateClientFacingChecks } from "./health-checks.ts";

const WRITES_OK = { ok: true, reason: null, node: null, cause: null, since: null, latencyMs: 1 };

const createSnapshot = (firstLink: "up" | "down", secondLink: "up" | "down") =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", { link: firstLink })
    .replica("redis-slave-2", { link: secondLink })
    .sentinels(3).snapshot;

const listFailingChecks = (snapshot: Snapshot) =>
  evaluateClientFacingChecks(snapshot, WRITES_OK).flatMap(({ check, ok }) => (ok ? [] : [check]));

it("passes while one replica is in sync and a majority of the Sentinels is reachable", () => {
  const serving = createSnapshot("up", "down");
  expect(listFailingChecks(serving)).toEqual([]);
  expect(listFailingChecks(createSnapshot("down", "down"))).toEqual(["replicas"]);
  expect(listFailingChecks({ ...serving, quorum: { ...serving.quorum, ok: false } })).toEqual(["quorum"]);
});
