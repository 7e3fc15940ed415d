import { readdirSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { commitAdoption, proposeAdoptionCommit } from "../../../src/features/adopt/adoption-commit.ts";
import { rollBackAdoption } from "../../../src/features/adopt/adoption-rollback.ts";
import { withLease } from "../../../src/engine/context.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS } from "../../support/servers/current-servers.ts";
import {
  ExternalServer,
  formatAddressList,
  runCliWithPassword,
  waitForText,
} from "../../support/servers/external-deployment.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML, NO_AUTH_YAML } from "../../support/live-cluster.ts";

const PASSWORD = "old-admin";

/** Starts a cluster and an old deployment with one key. The cluster has ACL users unless `yaml` sets `security`. */
async function setUp({ sentinelCount = 3, yaml = "", supervisor = true, config = [] as string[] } = {}) {
  const password = yaml.includes("security:") ? null : PASSWORD;
  const security = password === null ? "" : "security: { auth: acl }\n";
  const cluster = await LiveCluster.createAndStart(MEDIUM_DOWN_AFTER_YAML + yaml + security, { supervisor });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const old = await ExternalServer.startNode(password, ...config);
  await old.call("SET", "from", "before");
  const sentinels: ExternalServer[] = [];
  while (sentinels.length < sentinelCount) sentinels.push(await old.startSentinel(cluster.topology.name));
  const attempt = async (...args: string[]) => {
    const { code, out, err } = await runCliWithPassword(cluster.dir, password, ...args);
    return { code, text: (out + err).replaceAll(/\s+/g, " ") };
  };
  const succeed = async (...args: string[]) => {
    const { code, text } = await attempt(...args);
    expect(code, text).toBe(0);
    return text;
  };
  const expectRefusal = async (args: string[], advice: string) =>
    expect(await attempt(...args)).toEqual({ code: 1, text: expect.stringContaining(advice) });
  const adopt = async (...args: string[]) => {
    const named = sentinelCount === 0 ? [] : ["--sentinels", formatAddressList(sentinels)];
    await succeed("adopt", old.name, ...named, ...args);
    await cluster.waitFor("all Sentinels know each other", (snapshot) =>
      snapshot.sentinels.every(({ otherSentinels }) => otherSentinels === 2 + sentinelCount),
    );
  };
  const waitForOutage = () =>
    cluster.waitFor("the Sentinels consider the master down", (snapshot) =>
      snapshot.sentinels.every(({ flags }) => flags.includes("s_down")),
    );
  const expectRecovered = async () => {
    const reopened = LiveCluster.open(cluster.dir); // the internal passwords were rotated
    onTestFinished(() => reopened.disconnect());
    await reopened.waitForConvergence();
    await reopened.writeReplicated("after", "commit");
    for (const node of reopened.listDataNodeIds())
      expect(await reopened.call(node, "GET", "from")).toBe("before");
    expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  };
  return { cluster, old, sentinels, attempt, succeed, expectRefusal, adopt, waitForOutage, expectRecovered };
}

const stopAll = (servers: ExternalServer[]) => Promise.all(servers.map((server) => server.stop()));

for (const server of [{ name: "the Redis on PATH", yaml: "" }, ...CURRENT_SERVERS])
  it(`recovers with the command that status names after all old processes stopped, on ${server.name}`, async () => {
    const { cluster, old, sentinels, succeed, expectRefusal, adopt, waitForOutage, expectRecovered } =
      await setUp({ yaml: server.yaml });
    await adopt();
    await stopAll([old, ...sentinels]);
    await waitForOutage();
    const { findings } = JSON.parse((await runVedetteInProcess(cluster.dir, "status", "--json")).out);
    expect(findings.filter(({ severity }: { severity: string }) => severity === "error")).toMatchObject([
      { code: "MASTER_DOWN", action: expect.stringContaining("vedette adopt --commit") },
    ]);
    for (const args of [["switchover"], ["sentinel", "reset", "--all"], ["adopt", "--rollback"]])
      await expectRefusal(args, "vedette adopt --commit");
    expect(await succeed("adopt", "--commit")).toMatch(/promoted redis-\S+, which has 1 key/);
    await expectRecovered();
  });

it.each([0, 2])("commits immediately after the old master and %i of its Sentinels stopped", async (count) => {
  const { old, sentinels, succeed, adopt, expectRecovered } = await setUp();
  await adopt();
  await stopAll([old, ...sentinels.slice(0, count)]);
  await succeed("adopt", "--commit");
  await expectRecovered();
  expect(await sentinels[2]?.call("SENTINEL", "MASTERS")).toEqual([]);
});

it("replicates the writes of an old master with an AOF after it restarts", async () => {
  const { cluster, old, adopt } = await setUp();
  await adopt();
  await old.restart();
  await old.call("SET", "after", "restart");
  for (const node of cluster.listDataNodeIds())
    await waitForText(() => cluster.call(node, "GET", "after"), "restart");
});

it("keeps the nodes' data if an old master without an AOF restarts empty", async () => {
  const { cluster, old, succeed, adopt, expectRecovered } = await setUp({ config: ["appendonly no"] });
  await adopt();
  await old.restart();
  await cluster.waitFor("a node is promoted", ({ master }) => (master?.node ?? null) !== null);
  await old.stop();
  await succeed("adopt", "--commit");
  await expectRecovered();
});

it("takes a timeout for a stopped server only with --accept unreachable", async () => {
  const { cluster, old, sentinels, succeed, expectRefusal, adopt, expectRecovered } = await setUp();
  await adopt();
  await Promise.all([old, ...sentinels].map((server) => server.dropConnections()));
  await expectRefusal(["adopt", "--commit"], "it is unknown whether the old server is stopped");
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).not.toBeNull();
  expect(await succeed("adopt", "--commit", "--accept", "unreachable")).toContain("may still monitor");
  await expectRecovered();
});

it("changes nothing in a refused commit after the switchover", async () => {
  const { cluster, old, sentinels, succeed, expectRefusal, adopt } = await setUp({ sentinelCount: 1 });
  await adopt();
  await succeed("switchover", "--to", "redis-master");
  await old.dropConnections();
  await expectRefusal(["adopt", "--commit"], "--accept unreachable");
  await old.stop();
  await succeed("stop", "redis-slave-2");
  await expectRefusal(["adopt", "--commit"], "redis-slave-2 is unhealthy");
  expect(await sentinels[0]?.call("SENTINEL", "MASTERS")).toHaveLength(1);
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).not.toBeNull();
});

it.each([
  ["the most keys", "newest", 3],
  ["the later write", "updated", 2],
])(
  "promotes the node with %s and keeps the others' files after all nodes restarted",
  async (_, key, keyCount) => {
    const { cluster, old, sentinels, succeed, expectRefusal, adopt, waitForOutage, expectRecovered } =
      await setUp({
        supervisor: false,
        yaml: "redis: { port: BASE, replicas: 2, config: { appendfsync: always } }\n",
      });
    await old.call("SET", "updated", "before");
    await adopt();
    for (const node of cluster.listDataNodeIds())
      await waitForText(
        () => cluster.call(node, "INFO", "persistence"),
        "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0",
      );
    await cluster.kill("redis-master", "redis-slave-1");
    await old.call("SET", key, "write");
    await waitForText(() => cluster.call("redis-slave-2", "GET", key), "write");
    await stopAll([old, ...sentinels]);
    await cluster.killAll();
    await cluster.start(...cluster.listSentinelIds(), "redis-master", "redis-slave-1");
    await waitForOutage();
    await expectRefusal(["adopt", "--commit"], "redis-slave-2 may have newer data");
    await succeed("start", "redis-slave-2");
    expect(await succeed("adopt", "--commit")).toContain(
      `promoted redis-slave-2, which has ${keyCount} keys`,
    );
    await expectRecovered();
    expect(readdirSync(cluster.topology.redis.nodes[0].dataDir)).toContainEqual(
      expect.stringMatching(/^aside-/),
    );
  },
);

it("promotes a node and not an old replica that is still running", async () => {
  const { old, sentinels, succeed, adopt, expectRecovered } = await setUp({ yaml: NO_AUTH_YAML });
  const replica = await old.startReplica("replica-priority 1");
  await adopt("--replicas", replica.name);
  await stopAll([old, ...sentinels]);
  await succeed("adopt", "--commit");
  await expectRecovered();
  expect(await replica.call("GET", "from")).toBe("before");
});

it("switches over after the suggested reset if only the old Sentinels stopped", async () => {
  const { cluster, sentinels, succeed, expectRefusal, adopt } = await setUp();
  await adopt();
  await stopAll(sentinels);
  await cluster.waitFor("the majority is lost", (snapshot) =>
    snapshot.sentinels.every(({ quorumOk }) => quorumOk === false),
  );
  await expectRefusal(["switchover"], "vedette sentinel reset");
  await succeed("sentinel", "reset");
  await succeed("switchover");
});

it("promotes no empty node if the old server stalls during the initial sync", async () => {
  const { cluster, old, attempt, waitForOutage } = await setUp({
    sentinelCount: 0,
    config: ["repl-diskless-sync-delay 3600"],
  });
  const adopting = attempt("adopt", old.name);
  await cluster.waitFor(
    "the Sentinels have polled all nodes",
    ({ master, sentinels }) =>
      master?.port === old.port &&
      sentinels.every(({ replicas }) => replicas.filter(({ runId }) => runId !== null).length === 3),
  );
  old.signal("SIGSTOP");
  await waitForOutage();
  await waitForText(async () => {
    const outcomes = ["-failover-abort-no-good-slave", "+selected-slave"].map((text) =>
      cluster.countInSentinelLogs(text),
    );
    return (await Promise.all(outcomes)).flat().some((count) => count > 0);
  }, "true");
  old.signal("SIGCONT");
  expect(await cluster.countInSentinelLogs("+selected-slave")).toEqual([0, 0, 0]);
  await old.call("CONFIG", "SET", "repl-diskless-sync-delay", "0");
  expect(await adopting).toMatchObject({ code: 0 });
  expect(await old.call("GET", "from")).toBe("before");
  expect(await cluster.call("redis-master", "GET", "from")).toBe("before");
});

it("commits an adoption whose initial sync is not recorded only with --accept incomplete-sync", async () => {
  const { cluster, old, succeed, expectRefusal, adopt, expectRecovered } = await setUp({
    sentinelCount: 0,
    supervisor: false,
  });
  await adopt();
  // simulates a crash before the priorities were restored
  const { store } = cluster.runtime;
  await store.write(EXTERNAL_MASTER_RECORD, {
    ...(await store.read(EXTERNAL_MASTER_RECORD))!,
    isSynced: false,
  });
  for (const node of cluster.listDataNodeIds())
    await cluster.call(node, "CONFIG", "SET", "replica-priority", "0");
  await old.stop();
  await expectRefusal(["adopt", "--commit"], "--accept incomplete-sync");
  await succeed("adopt", "--commit", "--accept", "incomplete-sync");
  await expectRecovered();
});

it("continues with the promoted node after an interrupted commit and a restart of the Sentinels", async () => {
  const { cluster, old, sentinels, succeed, adopt, expectRecovered } = await setUp();
  await adopt();
  await stopAll([old, ...sentinels]);
  const report = (line: string) => {
    if (line.includes("redis-sentinel-1 started")) throw new Error("interrupted");
  };
  const { plan } = await proposeAdoptionCommit(cluster.ctx, []);
  await expect(commitAdoption({ ...cluster.ctx, report }, { login: NO_CREDENTIALS }, plan)).rejects.toThrow(
    "could not",
  );
  await succeed("up");
  await succeed("adopt", "--commit");
  await expectRecovered();
});

it("keeps the master's writes if the write pause ends during a rollback", async () => {
  const { cluster, old, attempt, succeed, adopt } = await setUp({ sentinelCount: 0, yaml: NO_AUTH_YAML });
  await adopt();
  await succeed("switchover", "--to", "redis-slave-1");
  const waitUntilRollbackReady = () =>
    waitForText(async () => (await attempt("adopt", "--rollback", "--dry-run")).code, "0");
  await waitUntilRollbackReady();
  // Simulates a stall while the Sentinels are being stopped.
  let stalledMs = 0;
  const { clock } = cluster.ctx;
  const ctx = {
    ...cluster.ctx,
    clock: { ...clock, monotonic: () => clock.monotonic() + stalledMs },
    report: (line: string) => void (line.includes("redis-sentinel-3 stopped") && (stalledMs = 60_000)),
  };
  await expect(
    withLease(ctx, "adopt", "change", (lease) => rollBackAdoption(ctx, lease, NO_CREDENTIALS)),
  ).rejects.toThrow("may have ended");
  await expect(old.call("SET", "direct", "write")).rejects.toThrow("READONLY");
  await cluster.call("redis-slave-1", "CLIENT", "UNPAUSE");
  await cluster.call("redis-slave-1", "SET", "after", "pause");
  await succeed("up");
  await waitForText(() => old.call("GET", "after"), "pause");
  await waitUntilRollbackReady();
  await succeed("adopt", "--rollback");
  expect(await old.call("GET", "after")).toBe("pause");
});

it("names the commit if up cannot start a cluster whose adopted master is gone", async () => {
  const { old, sentinels, succeed, expectRefusal, adopt, expectRecovered } = await setUp();
  await adopt();
  await stopAll([old, ...sentinels]);
  await succeed("down");
  await expectRefusal(["up"], "vedette adopt --commit");
  await succeed("adopt", "--commit");
  await expectRecovered();
}, 600_000);
