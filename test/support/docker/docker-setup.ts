import { readFileSync } from "node:fs";
import { afterAll, beforeAll } from "vitest";
import { LiveCluster } from "../live-cluster.ts";
import { DockerEngine, findDockerBlocker } from "./docker-engine.ts";
import { importRedisImage } from "./docker-image.ts";
import { ENGINE_IMAGES } from "../../../src/config/settings/default-images.ts";

/**
 * Registers hooks that start an isolated Docker daemon for the current test file, import the default Redis
 * image and point this process at the daemon.
 */
export function setUpDockerEngine(): { engine: () => DockerEngine } {
  let engine: DockerEngine | null = null;
  const originalEnv = { host: process.env["DOCKER_HOST"], config: process.env["DOCKER_CONFIG"] };
  beforeAll(async () => {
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
      if (engine === null) throw new Error("the Docker engine was not started");
      return engine;
    },
  };
}

function restoreEnvVar(name: string, value: string | undefined): void {
  if (value === undefined) delete process.env[name];
  else process.env[name] = value;
}

const allocatedOctets = new Set<number>();

/**
 * The maximum number of parallel test workers. Each worker picks subnets from its own share, so simultaneous
 * picks cannot collide.
 */
const MAX_WORKERS = 8;

/**
 * Returns an unused /24 subnet in 172.31.0.0/16 for a test cluster. Avoids the default subnet and every
 * subnet that the host has a route to, including those of other tests' daemons, which this daemon cannot see.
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
  throw new Error("no free subnet in 172.31.0.0/16");
}

/**
 * Returns the third octet of every 172.31.x network that the host has a route to. The kernel lists addresses
 * as little-endian hex.
 */
function listRoutedOctets(): Set<number> {
  const rows = readFileSync("/proc/net/route", "utf8").split("\n").slice(1);
  const networks = rows.map((row) => row.split("\t")[1] ?? "").filter((network) => network.endsWith("1FAC"));
  return new Set(networks.map((network) => Number.parseInt(network.slice(2, 4), 16)));
}

/**
 * Starts a cluster in Docker with a supervisor, its own ports and subnet, and two replicas unless `yaml` sets
 * `redis`.
 * @param yaml additional top-level keys of `vedette.yaml`
 * @param dockerYaml additional keys under `docker`, with a leading comma
 */
export function startDockerCluster(yaml = ""): Promise<LiveCluster> {
  const runtimeYaml = `runtime: docker\ndocker: { subnet: ${allocateTestSubnet()} }\n`;
  const redis = yaml.includes("redis:") ? "" : "redis: { port: BASE, replicas: 2 }\n";
  return LiveCluster.createAndStart(`${runtimeYaml}${redis}${yaml}`, { supervisor: true }, "docker");
}

/** The smallest useful cluster: one master, one replica and one Sentinel. */
export const SMALL_CLUSTER_YAML =
  "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, downAfter: 20s, periods: { info: 500ms, publish: 300ms } }\n";
