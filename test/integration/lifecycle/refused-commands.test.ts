import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { listProcessesUsingDir } from "../../support/processes.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";

// These commands must be refused on a running cluster. They change nothing, so all tests share one cluster.
const shared = useSharedCluster(() => LiveCluster.createAndStart());
let cluster: LiveCluster;
beforeEach(() => {
  cluster = shared();
});

async function listRunningNodes(): Promise<string[]> {
  return (await cluster.runtime.nodes.inspect()).filter((each) => each.pid !== null).map((each) => each.node);
}

it("runs only Redis, Sentinel and the start script in a test cluster, to limit CPU load", async () => {
  // The start script observes each data node. A process that is exiting has no command line.
  const startScriptPattern = /^$|node-start\.sh |^(?:sleep|awk|sync|mv|rm|id|ls|timeout) |redis-cli /;
  // Other short-lived processes follow the first sync, such as a replica's AOF rewrite.
  await expect
    .poll(() => listProcessesUsingDir(cluster.dir).filter((command) => !startScriptPattern.test(command)))
    .toEqual(Array(6).fill(expect.stringMatching(/redis-(server|sentinel) /)));
});

it("refuses to stop the master without a terminal or --yes", async () => {
  const refused = await runVedetteInProcess(cluster.dir, "stop", "redis-master");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain("--yes");
  expect(await listRunningNodes()).toContain("redis-master");
});

it("refuses a switchover while a port change has not been applied", async () => {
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
  expect(refused.err).toMatch(
    /redis-sentinel-1 port \d+ → \d+[^]*run `vedette restart --all-at-once` to apply the change/,
  );
});

it("refuses to use the state directory with a different configuration file", async () => {
  writeFileSync(join(cluster.dir, "other.yaml"), readFileSync(join(cluster.dir, "vedette.yaml")));
  const refused = await runVedetteInProcess(cluster.dir, "-f", "other.yaml", "down");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain("belongs to the configuration file");
  expect(await listRunningNodes()).toHaveLength(6);
});

it("clean lists what it would delete and refuses without confirmation", async () => {
  const refused = await runVedetteInProcess(cluster.dir, "clean");
  expect(refused.code).toBe(2);
  expect(refused.err).toContain(cluster.topology.stateDir);
  expect(await listRunningNodes()).toHaveLength(6);
});
