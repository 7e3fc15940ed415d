import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import type { NodeId } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { concludeAbandonedSwitchover } from "../../../src/features/failover/switchover/conclude-switchover.ts";
import { prioritizeReplicaForPromotion } from "../../../src/features/failover/switchover/switchover-settings.ts";
import { SWITCHOVER_RECORD } from "../../../src/state/switchover-record.ts";
import { switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { VALKEY_9 } from "../../support/servers/current-servers.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** A short hello period shortens the cooldown between two switchovers. */
const SENTINEL_YAML =
  "sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 10s, periods: { info: 500ms, publish: 300ms } }\n";
const LEADER = "redis-sentinel-3";
const neverAborted = new AbortController().signal;

type SlowLogEntry = [id: number, time: number, duration: number, args: string[], peer: string, name: string];

let cluster: LiveCluster;
let writers: TrackingWriter[] = [];

async function startClusterUnderLoad(yaml = ""): Promise<void> {
  cluster = await LiveCluster.createAndStart(VALKEY_9.yaml + SENTINEL_YAML + yaml);
  writers = ["a:", "b:", "c:"].map((prefix) => new TrackingWriter(cluster, prefix).start());
  await waitForWrites();
}

const waitForWrites = () => Promise.all(writers.map((writer) => writer.waitForWrite()));
const stopWriters = () => Promise.all(writers.map((writer) => writer.stop()));
const readRecord = () => cluster.runtime.store.read(SWITCHOVER_RECORD);
const queryText = async (node: NodeId, ...command: [string, ...string[]]) =>
  String(await cluster.call(node, ...command));

async function expectNoLostWrites(): Promise<void> {
  await waitForWrites();
  await stopWriters();
  await cluster.waitForConvergence();
  for (const writer of writers) expect(await writer.findLostWrites(true)).toEqual([]);
}

/** Expects that each node's configuration file has the role that the node would need after a restart. */
function expectSavedRoles(master: NodeId): void {
  const { nodes } = cluster.topology.redis;
  const masterPort = nodes.find(({ id }) => id === master)?.port;
  for (const { id } of nodes) {
    const conf = readFileSync(join(cluster.runtime.paths.redis(id), "redis.conf"), "utf8");
    expect(/^replicaof \S+ (\d+)/m.exec(conf)?.[1], id).toBe(id === master ? undefined : String(masterPort));
  }
}

/** Starts a switchover to `redis-slave-1`, and kills it as soon as the leader's master entry contains `text`. */
async function killSwitchoverWhen(text: string): Promise<void> {
  const file = join(cluster.dir, "vedette.yaml");
  const args = ["dist/vedette.js", "-f", file, "switchover", "--yes", "--to", "redis-slave-1"];
  const command = spawn(process.execPath, args, { stdio: "ignore" });
  const exited = once(command, "exit");
  const isReady = async () =>
    (await queryText(LEADER, "SENTINEL", "MASTER", cluster.topology.name)).includes(text);
  await waitFor(`"${text}" in the leader's view of the master`, isReady, {
    timeoutMs: 20_000,
    intervalMs: 1,
    describeState: () => queryText(LEADER, "SENTINEL", "MASTER", cluster.topology.name),
  });
  command.kill("SIGKILL");
  await exited;
}

/** Swaps the roles as the leader of a coordinated failover does, and leaves the record of a killed switchover. */
async function swapRolesWithoutSentinel(): Promise<void> {
  await cluster.runtime.store.write(SWITCHOVER_RECORD, {
    from: "redis-master",
    to: "redis-slave-1",
    epoch: 0,
    reason: null,
    startedAt: Date.now(),
    state: "running",
    requestedSentinel: LEADER,
    isCoordinated: true,
    changed: [],
    moved: null,
  });
  await prioritizeReplicaForPromotion(cluster.ctx, "redis-slave-1");
  const { host, port } = requireNode(cluster.topology, "redis-slave-1");
  await cluster.call("redis-master", "FAILOVER", "TO", host, String(port));
  await cluster.waitFor("the roles are swapped", ({ nodes }) =>
    nodes.some(({ node, role }) => node === "redis-slave-1" && role === "master"),
  );
}

/** Starts the supervisor, and returns the state in which it leaves the interrupted switchover. */
async function recoverWithSupervisor(): Promise<string | undefined> {
  await cluster.runtime.supervisor.start();
  await waitFor(
    "the supervisor to conclude the switchover",
    async () => (await readRecord())?.state !== "running",
    { timeoutMs: 60_000, describeState: readRecord },
  );
  return (await readRecord())?.state;
}

describe("coordinated switchover on Valkey 9", () => {
  afterEach(async () => {
    await stopWriters();
    await cluster.destroy();
  });

  it("promotes each node in turn with ACLs and TLS, without lost writes, full resyncs or a Sentinel crash", async () => {
    await startClusterUnderLoad("security: on\n");
    const listFullResyncCounts = () =>
      Promise.all(
        cluster
          .listDataNodeIds()
          .map(async (id) => /sync_full:\d+/.exec(await queryText(id, "INFO", "stats"))?.[0]),
      );
    const fullResyncCounts = await listFullResyncCounts();
    const { sentinels } = await cluster.observe();
    for (const to of ["redis-slave-1", "redis-slave-2", "redis-master"]) {
      const { code, out, err } = await runVedetteInProcess(
        cluster.dir,
        "switchover",
        "--yes",
        "--json",
        "--to",
        to,
      );
      expect(code, err).toBe(0);
      expect(JSON.parse(out), err).toMatchObject({ promoted: to, coordinated: true, lost: 0 });
      expectSavedRoles(to);
      await waitForWrites();
    }
    await expectNoLostWrites();
    expect(await listFullResyncCounts()).toEqual(fullResyncCounts);
    expect((await cluster.observe()).sentinels).toMatchObject(
      sentinels.map(({ runId }) => ({ runId, otherSentinels: 2, epoch: 3 })),
    );
    for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "ACL", "LOG"), id).toEqual([]);
  });

  it("requests the candidate's acknowledgment, and excludes the leader when it disconnects clients", async () => {
    cluster = await LiveCluster.createAndStart(VALKEY_9.yaml + SENTINEL_YAML);
    const leaderName = `sentinel-${(await queryText(LEADER, "SENTINEL", "MYID")).slice(0, 8)}-cmd`;
    expect(await queryText("redis-master", "CLIENT", "LIST")).toContain(`name=${leaderName} `);
    // Use the slow log to record the commands, because MONITOR omits administrative ones.
    for (const id of cluster.listDataNodeIds())
      await cluster.call(id, "CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "100000");
    const listCommands = async (node: NodeId) =>
      ((await cluster.call(node, "SLOWLOG", "GET", "-1")) as SlowLogEntry[])
        .filter(([, , , , , clientName]) => !clientName.startsWith("sentinel-"))
        .map(([, , , args]) => args.join(" "));
    await switchover(cluster.ctx, { to: "redis-slave-1", reason: null }, neverAborted);
    expect(await listCommands("redis-slave-1")).toContain("REPLCONF GETACK *");
    const kills = (await listCommands("redis-master")).filter((each) => each.startsWith("CLIENT KILL"));
    expect(new Set(kills)).toEqual(new Set([`CLIENT KILL TYPE normal NOT-NAME ${leaderName}`]));
  });

  it("uses the standard method and says why if the Sentinels lack a permission", async () => {
    await startClusterUnderLoad("security: { auth: acl }\n");
    await cluster.call("redis-master", "ACL", "SETUSER", "sentinel", "-failover");
    const { code, out, err } = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
    expect(code, err).toBe(0);
    expect(out + err).toContain("the Sentinels may not run FAILOVER on redis-master");
    expect((await readRecord())?.moved).toMatchObject({ coordinated: false, lost: 0 });
    await expectNoLostWrites();
  });

  it("resumes writes on the old master and rolls back if the candidate hangs", async () => {
    await startClusterUnderLoad();
    const { store, control } = cluster.runtime;
    let hasHung = false;
    let writesSinceRequest = 0;
    // Freeze the candidate just before the request, after all checks have found it healthy.
    const write: typeof store.write = async (record, value, options) => {
      if (hasHung && record.name === SWITCHOVER_RECORD.name) writesSinceRequest += 1;
      await store.write(record, value, options);
      if (hasHung || (await readRecord())?.isCoordinated !== true) return;
      hasHung = true;
      await control.injectFault("redis-slave-1", "hang");
    };
    const runtime = overrideRuntimePart(cluster.runtime, "store", { write });
    const failed = expect(
      switchover({ ...cluster.ctx, runtime }, { to: "redis-slave-1", reason: null }, neverAborted),
    ).rejects.toThrow(/did not take over from redis-master.*rolled back/);
    const wasUnpaused = async () =>
      (await queryText("redis-master", "INFO", "commandstats")).includes("cmdstat_client|unpause");
    await waitFor("the write pause to be ended", wasUnpaused, { timeoutMs: 30_000 });
    expect(writesSinceRequest).toBe(0);
    // The leader still waits for the promotion, so Vedette ended the pause.
    expect(await queryText(LEADER, "SENTINEL", "MASTER", cluster.topology.name)).toContain(
      "coordinated_failover",
    );
    await waitForWrites();
    await control.injectFault("redis-slave-1", "continue");
    await failed;
    await expectNoLostWrites();
    expect(await cluster.getMaster()).toBe("redis-master");
  });

  it("completes without Vedette if the command is killed after the request", async () => {
    await startClusterUnderLoad();
    await killSwitchoverWhen("coordinated_failover");
    await cluster.waitForNewMaster("redis-master");
    await waitForWrites();
    await cluster.up();
    await expectNoLostWrites();
    expect((await readRecord())?.state).toBe("done");
    expectSavedRoles("redis-slave-1");
  });

  it("keeps the new master if the leader dies after the roles were swapped", async () => {
    await startClusterUnderLoad();
    await swapRolesWithoutSentinel();
    await cluster.kill(LEADER);
    await cluster.call("redis-slave-1", "SET", "early", "write");
    expect(await recoverWithSupervisor()).toBe("done");
    await expectNoLostWrites();
    expect(await cluster.call("redis-slave-1", "GET", "early")).toBe("write");
    expectSavedRoles("redis-slave-1");
  });

  it("keeps the candidate's writes if it is briefly unreachable after the roles were swapped", async () => {
    await startClusterUnderLoad();
    await swapRolesWithoutSentinel();
    await cluster.call("redis-slave-1", "SET", "early", "write");
    await cluster.runtime.control.injectFault("redis-slave-1", "hang");
    expect(await concludeAbandonedSwitchover(cluster.ctx, await cluster.observe())).toBeNull();
    await cluster.runtime.control.injectFault("redis-slave-1", "continue");
    expect(await recoverWithSupervisor()).toBe("done");
    await expectNoLostWrites();
    expect(await cluster.call(await cluster.getMaster(), "GET", "early")).toBe("write");
  });

  it("fails over to another replica if the candidate stays unreachable after the roles were swapped", async () => {
    await startClusterUnderLoad();
    await swapRolesWithoutSentinel();
    await cluster.runtime.control.injectFault("redis-slave-1", "hang");
    const recovered = recoverWithSupervisor();
    await cluster.waitForNewMaster("redis-master");
    await waitForWrites();
    await cluster.runtime.control.injectFault("redis-slave-1", "continue");
    expect(await recovered).toBe("done");
    await expectNoLostWrites();
    expectSavedRoles("redis-slave-2");
  });

  it("restores the old master if the candidate dies before the Sentinels report it", async () => {
    await startClusterUnderLoad();
    await swapRolesWithoutSentinel();
    await cluster.kill("redis-slave-1");
    expect(await recoverWithSupervisor()).toBe("undone");
    await expectNoLostWrites();
    expectSavedRoles("redis-master");
  });
});
