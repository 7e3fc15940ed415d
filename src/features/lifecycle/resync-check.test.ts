import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { describeUnarchivedWrites } from "./resync-check.ts";

const { topology } = buildDefaultCluster();
const archiving = { ...topology, backup: { ...topology.backup, pointInTime: true } };

it.each([
  ["warns before a data node restarts while the archive is late", "redis-master", 300_000, true],
  ["does not warn if the archive is on time", "redis-master", 60_000, false],
  ["does not warn before a Sentinel restarts", "redis-sentinel-1", 300_000, false],
])("%s", (_, node, observedAt, isWarned) => {
  const archive = { node, at: 0, restorableUntil: 0, error: "the store is unreachable" };
  const warning = describeUnarchivedWrites(archiving, { archive, observedAt }, { restarted: [node] });
  expect(warning?.includes("vedette backup archive") ?? false).toBe(isWarned);
});
