import { readFileSync } from "node:fs";
import { afterAll, beforeAll } from "vitest";
import { LiveCluster } from "./live-cluster.ts";
import { DockerEngine, findDockerBlocker } from "./docker-engine.ts";
import { importRedisImage } from "./docker-image.ts";
import { ENGINE_IMAGES } from "../../src/topology/images.ts";

/** In CI a test of Docker that is skipped is one that nobody has run. */
export const dockerSkipReason = process.env["CI"] === undefined ? findDockerBlocker() : null;

/** An engine for the tests of one file, with the images that a default topology names; this process talks to it. */
export function setUpDockerEngine(): { engine: () => DockerEngine } {
  let engine: DockerEngine | null = null;
  const originalEnv = { host: process.env["DOCKER_HOST"], config: process.env["DOCKER_CONFIG"] };
  beforeAll(async () => {
    if (dockerSkipReason !== null) return;
    const blocker = findDockerBlocker();
    if (blocker !== null) throw new Error(`Docker cannot run here: ${blocker}`);
    engine = await DockerEngine.start();
    Object.assign(process.env, engine.env);
    await importRedisImage(engine, ENGINE_IMAGES.redis);
  });
  afterAll(async () => {
    await engine?.stop();
    restoreEnvVar("DOCKER_HOST", originalEnv.host);
    restoreEnvVar("DOCKER_CONFIG", originalEnv.config);
  });
  return {
    engine: () => {
      if (engine === null) throw new Error("no engine was started");
      return engine;
    },
  };
}

function restoreEnvVar(name: string, value: string | undefined): void {
  if (value === undefined) delete process.env[name];
  else process.env[name] = value;
}

const allocatedOctets = new Set<number>();

/** Test files run side by side, each in a worker with a number of its own: so many may choose at the same moment. */
const MAX_WORKERS = 8;

/**
 * A subnet for a test cluster: not the default's, and none that this machine has, be it of another test's engine, which
 * this one does not know of.
 */
export function allocateTestSubnet(): string {
  const taken = listRoutedOctets();
  const workerIndex = Number(process.env["VITEST_POOL_ID"] ?? 0) % MAX_WORKERS;
  for (let tries = 0; tries < 1_000; tries++) {
    const thirdOctet = MAX_WORKERS * Math.floor(Math.random() * 31) + workerIndex;
    if (allocatedOctets.has(thirdOctet) || taken.has(thirdOctet)) continue;
    allocatedOctets.add(thirdOctet);
    return `172.31.${thirdOctet}.0/24`;
  }
  throw new Error("no free subnet below 172.31");
}

/** The third byte of all 172.31.x that this machine has a route to. The kernel shows addresses as little-endian hex. */
function listRoutedOctets(): Set<number> {
  const rows = readFileSync("/proc/net/route", "utf8").split("\n").slice(1);
  const networks = rows.map((row) => row.split("\t")[1] ?? "").filter((network) => network.endsWith("1FAC"));
  return new Set(networks.map((network) => Number.parseInt(network.slice(2, 4), 16)));
}

/** A running cluster in containers, with two replicas and a steward, and ports and a subnet of its own. */
export function startDockerCluster(yaml = "", dockerYaml = ""): Promise<LiveCluster> {
  const runtimeYaml = `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()}${dockerYaml} }\n`;
  const redis = yaml.includes("redis:") ? "" : "redis: { port: BASE, replicas: 2 }\n";
  return LiveCluster.createAndStart(`${runtimeYaml}${redis}${yaml}`, { supervisor: true }, "docker");
}

/** The fewest containers that can show a thing: a master, a replica and a Sentinel. */
export const SMALL_CLUSTER_YAML =
  "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, periods: { info: 500ms, publish: 300ms } }\n";
