import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseLinkError } from "../../cluster/advice/failure-cause.ts";
import { findMasterToDelay, listFullReplicas } from "./resync-backoff.ts";

const failWith = (text: string) => ({ link: "down", logErrors: { link: parseLinkError(text) } }) as const;
const FULL = failWith("Write error writing to the DB dump file: No space left on device");

it.each([
  ["one replica's disk is full", FULL, {}, "redis-master"],
  ["all replicas are in sync", {}, {}, null],
  ["another replica needs a sync too", FULL, { link: "sync" }, null],
  ["the master's disk is full", failWith("Error reply from master: MISCONF No space left"), {}, null],
] as const)("decides about the delay if %s", (_, first, second, expected) => {
  const cluster = createClusterBuilder().master("redis-master").replica("a", first).replica("b", second);
  const { snapshot } = cluster.sentinels(3);
  expect(findMasterToDelay(snapshot, listFullReplicas(snapshot, []))).toBe(expected);
});

it.each([
  ["times out", { state: "unreachable", role: null, link: null }, ["a"]],
  ["logs another error", failWith("Timeout connecting to the MASTER"), ["a"]],
  ["has synced", {}, []],
] as const)("decides whether a replica's disk still counts as full if it %s", (_, status, expected) => {
  const { snapshot } = createClusterBuilder().master("redis-master").replica("a", status).sentinels(3);
  expect(listFullReplicas(snapshot, ["a"])).toEqual(expected);
});
