import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { runVedetteInProcess } from "../kit/cli.ts";
import { listProcessesUsingDir } from "../kit/processes.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { useSharedCluster } from "../kit/shared-cluster.ts";

// Changes that must not be made to a running cluster without a word. Nothing is touched, so one cluster does for all.
const shared = useSharedCluster(() => LiveCluster.createAndStart());
let cluster: LiveCluster;
beforeEach(() => {
  cluster = shared();
});

async function listRunningNodes(): Promise<string[]> {
  return (await cluster.runtime.inspect()).filter((each) => each.pid !== null).map((each) => each.node);
}

it("a cluster for tests is its nodes and nothing beside them: on two processors each process more makes all others late", () => {
  const running = listProcessesUsingDir(cluster.dir);
  expect(running).toHaveLength(6);
  for (const command of running) expect(command).toMatch(/redis-(server|sentinel) /);
});

it("stopping the master asks first: without a terminal it is refused", async () => {
  const refused = await runVedetteInProcess(cluster.dir, "stop", "redis-master");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain("--yes");
  expect(await listRunningNodes()).toContain("redis-master");
});

it("with addresses that moved under a living cluster nothing begins but what takes them over", async () => {
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  const moved = text.replace(
    /sentinel: \{ port: (\d+)/,
    (_, port) => `sentinel: { port: ${Number(port) + 1}`,
  );
  writeFileSync(file, moved);
  const refused = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
  writeFileSync(file, text);
  expect(refused.code).toBe(1);
  expect(refused.err).toMatch(/redis-sentinel-1 \d+ → \d+[^]*vedette up applies the change/);
});

it("another topology file may not touch the state", async () => {
  writeFileSync(join(cluster.dir, "other.yaml"), readFileSync(join(cluster.dir, "vedette.yaml")));
  const refused = await runVedetteInProcess(cluster.dir, "-f", "other.yaml", "down");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain("belongs to the file");
  expect(await listRunningNodes()).toHaveLength(6);
});

it("clean shows what it deletes, and refuses without a yes", async () => {
  const refused = await runVedetteInProcess(cluster.dir, "clean");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain(cluster.topology.stateDir);
  expect(await listRunningNodes()).toHaveLength(6);
});
