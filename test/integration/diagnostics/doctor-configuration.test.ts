import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { restartNode } from "../../../src/features/lifecycle/node-operations.ts";
import { withBackgroundLoad } from "../../support/load/background-load.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { isNonRoot } from "../../support/faults/foreign-listener.ts";
import { DoctorHarness } from "../../support/clusters/doctor-harness.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// Covers problems caused by the configuration itself. The printed fix is a change to `vedette.yaml`, followed
// by `vedette up`.
let cluster: LiveCluster;
let harness: DoctorHarness;
/** The mount point of a small tmpfs that holds the replica's data, so that tests can fill it. */
let disk: string;

beforeAll(async () => {
  disk = mkdtempSync(join(tmpdir(), "vedette-disk-"));
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=300m", "vedette-doctor", disk]);
  if (mounted.status !== 0) throw new Error(`mounting a small disk: ${mounted.stderr.toString()}`);
  cluster = await LiveCluster.create(
    [
      ONE_SENTINEL_YAML,
      "redis:",
      "  port: BASE",
      "  replicas: 1",
      "  config:",
      "    maxmemory: 256mb",
      "    maxmemory-policy: volatile-lru",
      // Small, but large enough for Sentinel traffic: two hello messages can fall within one sampling
      // interval.
      "    repl-backlog-size: 128kb",
      "    maxmemory-clients: 25%",
      "    client-output-buffer-limit: replica 256mb 64mb 60",
      "    enable-debug-command: local",
      "  nodes:",
      `    redis-slave-1: { dataDir: ${disk}/data }`,
      "",
    ].join("\n"),
  );
  await cluster.up();
  await cluster.waitForConvergence();
  harness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]);
});
afterAll(async () => {
  await cluster.destroy();
  spawnSync("umount", ["-l", disk]); // a child of the server may still be using it
  rmSync(disk, { recursive: true });
});

/** Changes a setting in `vedette.yaml` and applies it with `vedette up`. */
async function applySetting(name: string, value: string): Promise<void> {
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(new RegExp(`${name}: .*`), `${name}: ${value}`));
  const up = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
  expect(up.err, up.out).not.toMatch(/(?<!without a )restart/);
  expect(up.code).toBe(0);
  cluster = LiveCluster.open(cluster.dir);
  harness = harness.withCluster(cluster);
}

/** Overflows the replica's output buffer during a full resync, so that the master closes the connection. */
async function overflowReplicaBuffer(id: string): Promise<void> {
  const log = join(cluster.topology.stateDir, "log", `${id}.log`);
  const countOverflows = () => readFileSync(log, "utf8").split("overcoming of output buffer limits").length;
  const before = countOverflows();
  await waitFor(
    "a full resync to overflow the output buffer",
    async () => {
      const info = String(await cluster.call(id, "INFO", "everything"));
      // `wait_bgsave` also appears before the resync starts, when nothing is buffered for the replica yet.
      // Another write is then needed.
      if (info.includes("rdb_bgsave_in_progress:1") && info.includes("state=wait_bgsave"))
        await cluster.call(id, "SET", "much", "x".repeat(2 ** 20));
      return countOverflows() > before ? true : null;
    },
    { timeoutMs: 60_000, intervalMs: 50, describeState: () => cluster.collectLogs() },
  );
}

const KILOBYTE = "x".repeat(1024);

/**
 * A command that blocks the client for 10 ms on the server, which limits it to about 100 writes per second on
 * any host.
 */
const THROTTLE_COMMAND: [string, ...(string | number)[]] = ["BLPOP", "nothing", 0.01];

// Mounting the small disk requires root.
describe.skipIf(isNonRoot)("vedette doctor on a problematic configuration", () => {
  it("reports MEMORY_OVERCOMMITTED, which the recommended maxmemory resolves", async () => {
    await applySetting("maxmemory", "512gb");
    const finding = await harness.waitForOnlyFinding("MEMORY_OVERCOMMITTED");
    const [, recommended] = /maxmemory to (\d+mb)/.exec(finding.action) ?? [];
    await applySetting("maxmemory", recommended ?? "");
    await harness.waitForBaseline();
    await applySetting("maxmemory", "256mb");
  });

  it("reports DISK_SPACE when a replica's disk is nearly full", async () => {
    const ballast = join(disk, "ballast");
    writeFileSync(ballast, Buffer.alloc(250 * 2 ** 20));
    const finding = await harness.waitForOnlyFinding("DISK_SPACE redis-slave-1");
    expect(finding.action).toContain("free up space or enlarge the disk");
    rmSync(ballast);
    await harness.waitForBaseline();
  });

  it("reports SAVE_FAILING when a replica's disk is full", async () => {
    const ballast = join(disk, "ballast");
    expect(() => writeFileSync(ballast, Buffer.alloc(400 * 2 ** 20))).toThrow(/ENOSPC/);
    expect(await runVedetteInProcess(cluster.dir, "switchover", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("the disk of redis-slave-1 is full"),
    });
    const [{ id }] = cluster.topology.redis.nodes;
    await cluster.call(id, "SET", "much", KILOBYTE.repeat(64)); // more than fits in the file's last page
    await cluster.call("redis-slave-1", "BGSAVE");
    const finding = await harness.waitForFinding("SAVE_FAILING redis-slave-1");
    expect(finding.action).toMatch(
      /free up space on the data disk .*vedette connect redis-slave-1 -- BGSAVE/,
    );
    rmSync(ballast);
    const canSave = async () => {
      await cluster.call("redis-slave-1", "BGSAVE").catch(() => null); // the previous save may still be running
      const info = String(await cluster.call("redis-slave-1", "INFO", "persistence"));
      return info.includes("rdb_last_bgsave_status:ok");
    };
    await waitFor("a successful save", canSave, {
      timeoutMs: 20_000,
      intervalMs: 200,
      describeState: () => cluster.call("redis-slave-1", "INFO", "persistence"),
    });
    await harness.waitForBaseline();
  });

  it("reports SYNC_LOOP when full resyncs overflow the output buffer", async () => {
    const [{ id }] = cluster.topology.redis.nodes;
    await applySetting("client-output-buffer-limit", "replica 64kb 0 0");
    for (let n = 0; n < 50; n += 1) await cluster.call(id, "SET", `key:${n}`, KILOBYTE);
    await cluster.call(id, "CONFIG", "SET", "rdb-key-save-delay", "100000");
    await cluster.call(id, "DEBUG", "CHANGE-REPL-ID");
    await cluster.call(id, "CLIENT", "KILL", "TYPE", "replica");
    for (let resyncs = 0; resyncs < 2; resyncs += 1) await overflowReplicaBuffer(id);
    const finding = await harness.waitForOnlyFinding("SYNC_LOOP redis-slave-1");
    expect(finding.action).toContain("client-output-buffer-limit");
    await applySetting("client-output-buffer-limit", "replica 512mb 256mb 120");
    await cluster.call(id, "CONFIG", "SET", "rdb-key-save-delay", "0");
    await cluster.waitFor("a full resync completes", (snapshot) => snapshot.nodes[1]?.link === "up", 60_000);
    await harness.waitForBaseline();
  });

  it("reports BACKLOG_SMALL, which the recommended backlog size resolves", async () => {
    await withBackgroundLoad(
      cluster,
      "redis-master",
      (redis) => redis.callPipelined([THROTTLE_COMMAND, ["SET", "key:1", KILOBYTE]]),
      async () => {
        const finding = await harness.waitForOnlyFinding("BACKLOG_SMALL redis-master");
        const [, recommended] = /repl-backlog-size (\d+mb)/.exec(finding.action) ?? [];
        await applySetting("repl-backlog-size", recommended ?? "");
        await harness.waitForBaseline();
      },
    );
  });

  it("reports KEYS_EVICTED, which raising maxmemory resolves", async () => {
    const createSetCommand = (n: number): [string, ...(string | number)[]] => [
      "SET",
      `lease:${n % 20_000}`,
      KILOBYTE,
      "EX",
      1000,
    ];
    await applySetting("repl-backlog-size", "16mb");
    await applySetting("maxmemory", "24mb");
    await withBackgroundLoad(
      cluster,
      "redis-master",
      (redis, n) =>
        redis.callPipelined(
          n === 1
            ? Array.from({ length: 16_000 }, (_, index) => createSetCommand(index))
            : [THROTTLE_COMMAND, createSetCommand(16_000 + n)],
        ),
      async () => {
        const finding = await harness.waitForOnlyFinding("KEYS_EVICTED redis-master");
        expect(finding.severity).toBe("warning");
        expect(finding.action).toContain("raise maxmemory");
        await applySetting("maxmemory", "256mb");
        await harness.waitForBaseline();
      },
    );
  });

  it("reports CLIENTS_EVICTED when an oversized request is disconnected before it evicts keys", async () => {
    const [node] = cluster.topology.redis.nodes;
    const readEvictedKeys = async () =>
      /evicted_keys:\d+/.exec(String(await cluster.call(node.id, "INFO")))?.[0];
    const before = await readEvictedKeys();
    const startOversizedRequest = () => {
      const client = createConnection(node.port, node.host);
      client.write(`*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$${100 * 2 ** 20}\r\nx`);
      return client;
    };
    await once(startOversizedRequest(), "close");
    const finding = await harness.waitForOnlyFinding(`CLIENTS_EVICTED ${node.id}`);
    expect(await readEvictedKeys()).toBe(before);
    expect(finding.action).toContain("raise maxmemory-clients");
    await applySetting("maxmemory-clients", "50%");
    const client = startOversizedRequest();
    const isAccepted = async () =>
      / tot-mem=1\d{8} /.test(String(await cluster.call(node.id, "CLIENT", "LIST"))) || null;
    await waitFor("a client with a buffer of 100 MB", isAccepted, {
      timeoutMs: 10_000,
      intervalMs: 50,
      describeState: () => cluster.call(node.id, "CLIENT", "LIST"),
    });
    client.destroy();
    await harness.waitForBaseline();
  });

  it("reports FRAGMENTED, which a switchover and a restart resolve", async () => {
    const [{ id }] = cluster.topology.redis.nodes;
    // Use batches: one command for all 400,000 keys blocks the master for seconds on a busy host.
    const prefixes = Array.from({ length: 20 }, (_, batch) => `crumb${batch}`);
    for (const prefix of prefixes) await cluster.call(id, "DEBUG", "POPULATE", "20000", prefix, "100");
    const deleteMostKeysScript =
      "for n = 0, 19999 do if n % 5 > 0 then redis.call('UNLINK', ARGV[1] .. ':' .. n) end end";
    for (const prefix of prefixes) await cluster.call(id, "EVAL", deleteMostKeysScript, "0", prefix);
    await cluster.call(id, "SLOWLOG", "RESET");
    const finding = await harness.waitForOnlyFinding(`FRAGMENTED ${id}`);
    expect(finding.action).toContain(`vedette switchover, then vedette restart ${id}`);
    expect((await runVedetteInProcess(cluster.dir, "switchover", "--yes")).code).toBe(0);
    await restartNode(cluster.ctx, id);
    await cluster.waitForConvergence();
    await harness.waitForBaseline();
  });
});
