import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import { createNodeRates } from "../../../../test/support/fixtures/doctor-helpers.ts";
import {
  createCensus,
  createKeyGroup,
  createLargeKey,
  MIB,
  withCacheProfile,
  withMemoryUsage,
} from "../../../../test/support/fixtures/memory-fixtures.ts";
import { diagnoseCluster } from "./diagnose.ts";

const cluster = buildDefaultCluster();
const census = createCensus([createKeyGroup("queue:mailers", 250)]);
const evicting = withMemoryUsage(cluster.snapshot, census, { policy: "allkeys-lru" });
const diagnostics = createClusterDiagnostics(cluster, {
  "redis-master": { rates: createNodeRates({ evicted: 50 }) },
});

it("names what displaces the evicted keys", () => {
  const found = diagnoseCluster(cluster.topology, evicting, diagnostics);
  expect(found.find(({ code }) => code === "KEYS_EVICTED")?.message).toContain(
    "250 MiB is in `queue:mailers`",
  );
  expect(found.map(({ code }) => code)).not.toContain("MEMORY_HIGH");
});

it("reports neither evictions nor full memory for a cache by design", () => {
  const found = diagnoseCluster(withCacheProfile(cluster.topology), evicting, diagnostics);
  expect(found.filter(({ code }) => code === "KEYS_EVICTED" || code === "MEMORY_HIGH")).toEqual([]);
});

it("reports the keys of the last census that are larger than 10 MiB", () => {
  const findBigKeys = (bytes: number) =>
    diagnoseCluster(cluster.topology, cluster.snapshot, {
      ...diagnostics,
      largeKeys: [createLargeKey({ name: "export:17", database: 3, bytes })],
    }).find(({ code }) => code === "BIG_KEYS");
  expect(findBigKeys(11 * MIB)?.message).toContain('the list "export:17" in db 3 (11 MiB)');
  expect(findBigKeys(9 * MIB)).toBeUndefined();
});
