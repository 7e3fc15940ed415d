import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { FAILOVER_PAUSE_RECORD } from "../../../src/state/state-records.ts";

// Two directories have the same `vedette.yaml`, as happens when both use the default ports.
describe("when another directory's cluster runs at the same addresses", () => {
  const shared = useSharedCluster(() => LiveCluster.createAndStart());
  const otherDir = mkdtempSync(join(tmpdir(), "vedette-elsewhere-"));
  let cluster: LiveCluster;

  beforeEach(async () => {
    cluster = shared();
    copyFileSync(join(cluster.dir, "vedette.yaml"), join(otherDir, "vedette.yaml"));
    await cluster.writeReplicated("kept", "1");
  });
  afterAll(() => rmSync(otherDir, { recursive: true, force: true }));

  /** A server that replies late has no run ID or settings in the snapshot. */
  const observeAllServers = () =>
    cluster.waitFor(
      "every server replies",
      ({ nodes, sentinels }) => nodes.every(({ state }) => state === "up") && sentinels.every(({ up }) => up),
    );

  it.each(
    [
      ["up"],
      ["up", "--force-master", "redis-slave-1", "--yes"],
      ["down"],
      ["down", "--force"],
      ["restart"],
      ["clean", "--yes"],
      ["start", "redis-master"],
      ["stop", "redis-master", "--yes"],
      ["restart", "redis-slave-1"],
      ["flush-all", "--yes"],
      ["switchover", "--yes"],
      ["pause", "--for", "1m"],
      ["sentinel", "reset", "--yes"],
      ["reinit", "redis-slave-1", "--yes"],
      ["backup"],
      ["benchmark", "--yes"],
      ["test-replication"],
      ["drill", "kill", "--yes"],
      ["connect", "redis-master"],
      ["connect", "--role", "replica"],
      ["connect-master"],
    ].map((args) => ({ args, line: args.join(" ") })),
  )("refuses $line and names the directory that owns the cluster", async ({ args }) => {
    const before = await observeAllServers();
    const refused = await runVedetteInProcess(otherDir, ...args);
    expect(refused.err + refused.out).toContain(`of cluster ${cluster.topology.name} in ${cluster.dir}`);
    expect(refused.code).toBe(1);
    const after = await observeAllServers();
    expect(after.master).toEqual(before.master);
    expect([...after.nodes, ...after.sentinels].map(({ runId, pid }) => [runId, pid])).toEqual(
      [...before.nodes, ...before.sentinels].map(({ runId, pid }) => [runId, pid]),
    );
    expect(after.sentinels.map(({ downAfterMs }) => downAfterMs)).toEqual(
      before.sentinels.map(({ downAfterMs }) => downAfterMs),
    );
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
  });

  it.each([["status"], ["health"], ["sentinel-status"], ["info"], ["history --events"]])(
    "%s names the directory that owns the cluster",
    async (command) => {
      const result = await runVedetteInProcess(otherDir, ...command.split(" "));
      expect(result.err + result.out).toContain(`in ${cluster.dir}`);
      if (command === "status") expect(result.out).toContain("FOREIGN_LISTENER");
    },
  );

  it("refuses to start a node at the address of the other cluster's stopped node", async () => {
    expect((await runVedetteInProcess(cluster.dir, "stop", "redis-slave-2")).code).toBe(0);
    const refused = await runVedetteInProcess(otherDir, "start", "redis-slave-2");
    expect(refused.err).toContain(`in ${cluster.dir}`);
    expect(refused.code).toBe(1);
    expect((await runVedetteInProcess(cluster.dir, "start", "redis-slave-2")).code).toBe(0);
    await cluster.waitForConvergence();
  });

  it("clean deletes only this directory's state and leaves the other cluster running", async () => {
    const otherCluster = LiveCluster.open(otherDir);
    await otherCluster.runtime.stateDirectory.bind(); // simulate an earlier `up` and `pause` while the running cluster was down
    await otherCluster.runtime.store.write(FAILOVER_PAUSE_RECORD, {
      id: "p",
      by: "ann",
      reason: "",
      since: 0,
      until: Date.now() + 600_000,
      previousDownAfterMs: {},
    });
    expect((await runVedetteInProcess(otherDir, "resume")).err).toContain(`in ${cluster.dir}`);
    expect((await runVedetteInProcess(otherDir, "clean", "--yes")).code).toBe(0);
    expect(existsSync(otherCluster.topology.stateDir)).toBe(false);
    expect((await cluster.waitForConvergence()).nodes).toHaveLength(3);
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
  });
});

it("treats a copied directory as a separate cluster, which can start on its own ports", async () => {
  const cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML, { supervisor: true });
  const copy = `${cluster.dir}-copy`;
  try {
    await cluster.writeReplicated("kept", "1");
    const processes = await cluster.runtime.nodes.inspect();
    const supervisor = await cluster.runtime.supervisor.getStatus();
    cpSync(cluster.dir, copy, { recursive: true });
    for (const args of [["up"], ["down"], ["flush-all", "--yes"], ["stop", "redis-master", "--yes"]]) {
      const refused = await runVedetteInProcess(copy, ...args);
      expect(refused.err).toContain(`of cluster ${cluster.topology.name} in ${cluster.dir}`);
      expect(refused.code).toBe(1);
    }
    const [base, newBase] = [cluster.topology.redis.nodes[0].port, await reserveTestPorts(10)];
    const file = join(copy, "vedette.yaml");
    const text = readFileSync(file, "utf8").replace(`${base},`, `${newBase},`);
    writeFileSync(file, text.replace(`${base + 5},`, `${newBase + 5},`));
    const up = await runVedetteInProcess(copy, "up");
    expect(up.code, up.err).toBe(0);
    const copiedCluster = LiveCluster.open(copy);
    expect(await copiedCluster.call(await copiedCluster.getMaster(), "GET", "kept")).toBe("1");
    expect((await runVedetteInProcess(copy, "clean", "--yes")).code).toBe(0);
    expect(await cluster.runtime.nodes.inspect()).toEqual(processes);
    expect(await cluster.runtime.supervisor.getStatus()).toEqual(supervisor);
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
  } finally {
    await cluster.destroy();
    rmSync(copy, { recursive: true, force: true });
  }
});

it("keeps ownership of the cluster and its data when the directory is moved", async () => {
  const cluster = await LiveCluster.createAndStart("", { supervisor: true });
  const dir = `${cluster.dir}-moved`;
  try {
    await cluster.writeReplicated("moved", "1");
    renameSync(cluster.dir, dir);
    const status = await runVedetteInProcess(dir, "status");
    expect(status.out).toMatch(/quorum ok \(3 of 3/);
    // Until they restart, the nodes would rewrite their configuration files at the old path.
    const refused = await runVedetteInProcess(dir, "switchover", "--yes");
    expect(refused.err).toContain(`moved here from ${cluster.topology.stateDir} while it was running`);
    expect(refused.err).toContain("vedette restart");
    const restart = await runVedetteInProcess(dir, "restart", "--all-at-once", "--yes");
    expect(restart.code, restart.err).toBe(0);
    const movedCluster = LiveCluster.open(dir);
    expect(await movedCluster.call(await movedCluster.getMaster(), "GET", "moved")).toBe("1");
  } finally {
    await LiveCluster.open(dir).destroy();
  }
});
