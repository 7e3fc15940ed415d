import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { examination } from "../../../test/kit/examination.ts";
import type { Engine } from "../../topology/docker.ts";
import { ENGINE_IMAGES } from "../../topology/images.ts";
import { isHealthy } from "../finding.ts";
import { diagnose } from "./diagnose.ts";
import { productionChecklist } from "./production.ts";

/** Runs the doctor on a cluster whose servers come from `origin`: the path of a binary, or an image. */
function examineServers(product: Engine, version: string, origin: string) {
  const { topology, snapshot } = seedCluster();
  for (const node of [...snapshot.nodes, ...snapshot.sentinels])
    Object.assign(node, { product: product === "redis" ? "Redis" : "Valkey", version });
  const isLocal = origin.startsWith("/");
  if (!isLocal) {
    topology.runtime = "docker";
    topology.docker.images.redis = origin;
  }
  const examined = examination({ topology, snapshot }, {}, { serverPath: isLocal ? origin : null });
  const tried = { failover: null, restore: null };
  const checklist = productionChecklist({ topology, snapshot, examination: examined, tried });
  return {
    found: diagnose(topology, snapshot, examined).filter(({ code }) => code.startsWith("VERSION_")),
    result: checklist.find(({ item }) => item === "versions")?.result,
  };
}

it.each<[Engine, string, string, string]>([
  ["redis", "7.4.2", "redis:7.4.2", "7.4.11"],
  ["redis", "7.4.2", ENGINE_IMAGES.redis, "7.4.11"],
  ["redis", "7.4.9", "/usr/local/bin/redis-server", "7.4.11"],
  ["redis", "7.0.15", "/opt/redis/bin/redis-server", "7.2.16"],
  ["redis", "8.0.10", "docker.io/library/redis:8", "8.2.9"],
  ["valkey", "8.0.2", "valkey/valkey:8.0.2", "8.0.10"],
])("warns about %s %s from %s and advises %s", (product, version, origin, minimum) => {
  expect(examineServers(product, version, origin)).toMatchObject({
    found: [{ code: "VERSION_OUTDATED", severity: "warning", evidence: { minimum } }],
    result: "fail",
  });
});

it.each<[Engine, string, string]>([
  ["redis", "7.0.15", "/usr/bin/redis-check-rdb"],
  ["redis", "7.4.2", "registry.example/redis:7.4.2"],
  ["redis", "7.0.15", ENGINE_IMAGES.redis],
  ["valkey", "12.0.0", "valkey/valkey:12.0.0"],
])("cannot tell for %s %s from %s, and keeps the cluster healthy", (product, version, origin) => {
  const { found, result } = examineServers(product, version, origin);
  expect(found).toMatchObject([
    { code: "VERSION_UNVERIFIED", message: expect.stringMatching(/^cannot tell/) },
  ]);
  expect([isHealthy(found), result]).toEqual([true, "unseen"]);
});

it.each(["redis", "valkey"] as const)("accepts the default %s image", (product) => {
  const image = ENGINE_IMAGES[product];
  expect(examineServers(product, image.split(":")[1]!, image)).toEqual({ found: [], result: "pass" });
});
