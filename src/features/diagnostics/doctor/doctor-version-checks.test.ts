import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import type { ServerEngine } from "../../../config/settings/server-engine.ts";
import { ENGINE_IMAGES } from "../../../config/settings/default-images.ts";
import { isHealthy } from "../../../cluster/finding.ts";
import { diagnoseCluster } from "./diagnose.ts";
import { SECURITY_FIXES } from "./doctor-version-checks.ts";
import { evaluateProductionChecklist } from "./production-checklist.ts";

/** Runs the doctor on a cluster whose servers come from `origin`: the path of a binary, or an image. */
function diagnoseServers(product: ServerEngine, version: string, origin: string, tableAgeDays = 0) {
  const { topology, snapshot } = buildDefaultCluster();
  snapshot.observedAt = Date.parse(SECURITY_FIXES[product].date) + tableAgeDays * 86_400_000;
  for (const node of [...snapshot.nodes, ...snapshot.sentinels])
    Object.assign(node, { product: product === "redis" ? "Redis" : "Valkey", version });
  const isLocal = origin.startsWith("/");
  if (!isLocal) {
    topology.runtime = "docker";
    topology.images.redis = origin;
  }
  const diagnostics = createClusterDiagnostics(
    { topology, snapshot },
    {},
    { serverPath: isLocal ? origin : null },
  );
  const lastFailoverTest = null;
  const checklist = evaluateProductionChecklist({ topology, snapshot, diagnostics, lastFailoverTest });
  return {
    diagnoses: diagnoseCluster(topology, snapshot, diagnostics).filter(({ code }) =>
      code.startsWith("VERSION_"),
    ),
    result: checklist.find(({ item }) => item === "versions")?.result,
  };
}

it.each<[ServerEngine, string, string, string]>([
  ["redis", "7.4.2", "redis:7.4.2", "7.4.12"],
  ["redis", "8.12.1", ENGINE_IMAGES.redis, "8.12.2"],
  ["redis", "8.8.5", "redis:8.8.5", "8.8.6"],
  ["redis", "8.12.0", "redis:8.12.0", "8.12.2"],
  ["redis", "7.4.9", "/usr/local/bin/redis-server", "7.4.12"],
  ["redis", "7.0.15", "/opt/redis/bin/redis-server", "7.2.17"],
  ["redis", "8.0.10", "docker.io/library/redis:8", "8.2.13"],
  ["valkey", "8.0.2", "valkey/valkey:8.0.2", "8.0.14"],
  ["valkey", "9.2.1", "valkey/valkey:9.2.1", "9.2.2"],
  ["redis", "8.10.1", "redis:8.10.1", "8.10.5"],
])("warns about %s %s from %s and advises %s", (product, version, origin, minimum) => {
  expect(diagnoseServers(product, version, origin)).toMatchObject({
    diagnoses: [{ code: "VERSION_OUTDATED", severity: "warning", evidence: { minimum } }],
    result: "fail",
  });
});

it.each<[ServerEngine, string, string]>([
  ["redis", "7.0.15", "/usr/bin/redis-check-rdb"],
  ["redis", "7.4.2", "registry.example/redis:7.4.2"],
  ["redis", "7.0.15", ENGINE_IMAGES.redis],
  ["valkey", "12.0.0", "valkey/valkey:12.0.0"],
])("reports %s %s from %s as unverified and keeps the cluster healthy", (product, version, origin) => {
  const { diagnoses, result } = diagnoseServers(product, version, origin);
  expect(diagnoses).toMatchObject([
    { code: "VERSION_UNVERIFIED", message: expect.stringMatching(/^cannot tell/) },
  ]);
  expect([isHealthy(diagnoses), result]).toEqual([true, "unverified"]);
});

it.each(["redis", "valkey"] as const)("accepts the default %s image on the date of the table", (product) => {
  const image = ENGINE_IMAGES[product];
  expect(diagnoseServers(product, image.split(":")[1]!, image)).toEqual({ diagnoses: [], result: "pass" });
});

it.each(["redis", "valkey"] as const)(
  "cannot tell for a patched %s once the table is over 90 days old",
  (product) => {
    const { date, minimums } = SECURITY_FIXES[product];
    const diagnoseAfter = (days: number) =>
      diagnoseServers(product, minimums.at(-1)!, "/opt/bin/server", days);
    expect(diagnoseAfter(90)).toEqual({ diagnoses: [], result: "pass" });
    expect(diagnoseAfter(91)).toMatchObject({
      diagnoses: [{ code: "VERSION_UNVERIFIED", message: expect.stringContaining(`dated ${date}`) }],
      result: "unverified",
    });
  },
);

it("still warns about an outdated server when the table is old", () => {
  expect(diagnoseServers("valkey", "9.1.0", "valkey/valkey:9.1.0", 365).result).toBe("fail");
});
