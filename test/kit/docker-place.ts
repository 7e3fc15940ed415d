import { readFileSync } from "node:fs";
import { afterAll, beforeAll } from "vitest";
import { LiveCluster } from "./live-cluster.ts";
import { DockerEngine, dockerHindrance } from "./docker-engine.ts";
import { importRedisImage } from "./docker-image.ts";
import { ENGINE_IMAGES } from "../../src/topology/images.ts";

/** In CI a test of Docker that is skipped is one that nobody has run. */
export const hindrance = process.env["CI"] === undefined ? dockerHindrance() : null;

/** An engine for the tests of one file, with the images that a default topology names; this process talks to it. */
export function dockerPlace(): { engine: () => DockerEngine } {
  let engine: DockerEngine | null = null;
  const before = { host: process.env["DOCKER_HOST"], config: process.env["DOCKER_CONFIG"] };
  beforeAll(async () => {
    if (hindrance !== null) return;
    const missing = dockerHindrance();
    if (missing !== null) throw new Error(`Docker cannot run here: ${missing}`);
    engine = await DockerEngine.start();
    Object.assign(process.env, engine.env);
    await importRedisImage(engine, ENGINE_IMAGES.redis);
  });
  afterAll(async () => {
    await engine?.stop();
    restore("DOCKER_HOST", before.host);
    restore("DOCKER_CONFIG", before.config);
  });
  return {
    engine: () => {
      if (engine === null) throw new Error("no engine was started");
      return engine;
    },
  };
}

function restore(name: string, value: string | undefined): void {
  if (value === undefined) delete process.env[name];
  else process.env[name] = value;
}

const given = new Set<number>();

/** Test files run side by side, each in a worker with a number of its own: so many may choose at the same moment. */
const WORKERS = 8;

/**
 * A subnet for a test cluster: not the default's, and none that this machine has, be it of another test's engine, which
 * this one does not know of.
 */
export function freeSubnet(): string {
  const taken = routedSubnets();
  const own = Number(process.env["VITEST_POOL_ID"] ?? 0) % WORKERS;
  for (let tries = 0; tries < 1_000; tries++) {
    const third = WORKERS * Math.floor(Math.random() * 31) + own;
    if (given.has(third) || taken.has(third)) continue;
    given.add(third);
    return `172.31.${third}.0/24`;
  }
  throw new Error("no free subnet below 172.31");
}

/** The third byte of all 172.31.x that this machine has a route to. The kernel shows addresses as little-endian hex. */
function routedSubnets(): Set<number> {
  const rows = readFileSync("/proc/net/route", "utf8").split("\n").slice(1);
  const networks = rows.map((row) => row.split("\t")[1] ?? "").filter((each) => each.endsWith("1FAC"));
  return new Set(networks.map((each) => Number.parseInt(each.slice(2, 4), 16)));
}

/** A running cluster in containers, with two replicas and a steward, and ports and a subnet of its own. */
export function dockerCluster(yaml = "", docker = ""): Promise<LiveCluster> {
  const place = `runtime: docker\ndocker: { subnet: ${freeSubnet()}${docker} }\n`;
  const redis = yaml.includes("redis:") ? "" : "redis: { port: BASE, replicas: 2 }\n";
  return LiveCluster.started(`${place}${redis}${yaml}`, { steward: true }, "docker");
}

/** The fewest containers that can show a thing: a master, a replica and a Sentinel. */
export const SMALL =
  "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, periods: { info: 500ms, publish: 300ms } }\n";
