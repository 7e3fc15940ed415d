import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/cluster-builder.ts";
import { parseLinkError } from "../../cluster/failure-cause.ts";
import { findMasterToDelay } from "./resync-backoff.ts";

const failWith = (text: string) => ({ link: "down", logErrors: { link: parseLinkError(text) } }) as const;
const FULL = failWith("Write error writing to the DB dump file: No space left on device");

it.each([
  ["one replica's disk is full", FULL, {}, "redis-master"],
  ["all replicas are in sync", {}, {}, null],
  ["another replica needs a sync too", FULL, { link: "sync" }, null],
  ["the master's disk is full", failWith("Error reply from master: MISCONF No space left"), {}, null],
] as const)("decides about the delay if %s", (_, first, second, expected) => {
  const cluster = createClusterBuilder().master("redis-master").replica("a", first).replica("b", second);
  expect(findMasterToDelay(cluster.sentinels(3).snapshot)).toBe(expected);
});
