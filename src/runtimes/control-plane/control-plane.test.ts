import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { NO_SECRETS } from "../interface/credentials.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { createLocalRuntime } from "../local/local-runtime.ts";
import type { SupervisableRuntime } from "../runtime.ts";

const SENTINEL = "redis-sentinel-1";
const NODE = "redis-slave-1";
const INITIAL_MASTER = { master: { host: "127.0.0.1", port: 6379 }, epoch: 0 };

let dir: string;
let topology: Topology;
let runtime: SupervisableRuntime;

// The tests start real processes, with stub scripts instead of Redis.
beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-plane-")), `it's "here"`);
  const binaries = join(dir, "bin");
  mkdirSync(binaries, { recursive: true });
  writeFileSync(join(binaries, "redis-cli"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
  writeFileSync(join(binaries, "redis-server"), "#!/bin/sh\nexec sleep 60\n", { mode: 0o755 });
  topology = { ...buildDefaultCluster().topology, stateDir: join(dir, "state"), binaries };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(dir, "data", node.id)));
  runtime = createLocalRuntime(topology, NO_SECRETS);
});

afterEach(async () => {
  for (const { node } of await runtime.nodes.inspect()) await runtime.control.stop(node, "kill", 5_000);
  rmSync(join(dir, ".."), { recursive: true, force: true });
});

describe("desired node state", () => {
  it("merges updates instead of replacing earlier entries", async () => {
    await runtime.supervisor.setDesiredState({ [NODE]: true });
    await runtime.supervisor.setDesiredState({ [SENTINEL]: true });
    await runtime.supervisor.setDesiredState({ [NODE]: false });
    const desired = Object.fromEntries(
      (await runtime.nodes.inspect()).map((each) => [each.node, each.shouldRun]),
    );
    expect(desired).toMatchObject({ [NODE]: false, [SENTINEL]: true, "redis-master": false });
  });
});

describe("the state directory", () => {
  it("accepts new node addresses only while no node is running", async () => {
    await runtime.stateDirectory.bind();
    for (const id of ["redis-master", NODE, SENTINEL]) await runtime.config.prepare(id, INITIAL_MASTER);
    topology.redis.nodes[0].port = 7000;
    const moved = createLocalRuntime(topology, NO_SECRETS);
    await moved.control.start(SENTINEL);
    await expect(moved.stateDirectory.acquireLease("up", "change")).rejects.toThrow(
      /redis-master port \d+ → 7000/,
    );
    await (await moved.stateDirectory.acquireLease("resume", "change")).release();
    await moved.control.stop(SENTINEL, "kill", 5_000);
    const getRecordedMaster = async () => (await moved.nodeRecords.read()).redis[1]?.replicaOf;
    expect(await getRecordedMaster()).toEqual({ host: "127.0.0.1", port: 7000 });
    await moved.stateDirectory.bind();
    expect(await moved.stateDirectory.describeAddressDrift()).toBeNull();
    expect(await getRecordedMaster()).toEqual({ host: "127.0.0.1", port: 7000 });
  });
});
