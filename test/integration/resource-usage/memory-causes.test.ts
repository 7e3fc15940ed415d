import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { Queue, Worker } from "bullmq";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import type { RedisCommand } from "../../../src/redis/connection.ts";
import { encodeRespCommand, openSocket } from "../../../src/redis/replication-stream.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { getSelectedServer } from "../../support/servers/current-servers.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../../support/live-cluster.ts";
import { MASTER, readTop, runFirstCommand, write } from "../../support/load/memory-trials.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const MIB = 2 ** 20;
const YAML = `redis: { port: BASE, replicas: 1, config: { maxmemory: 32mb, repl-backlog-size: 1mb, maxmemory-clients: 0 } }\n${FORCED_FAILOVERS_YAML}`;
/** Redis 7.0, which the tests use by default, has no field TTLs and counts no watched or blocking keys. */
const IS_RECENT_SERVER = getSelectedServer() !== null;

const getCluster = useSharedCluster(async () => {
  const cluster = await LiveCluster.create(YAML);
  await cluster.up({ supervisor: true });
  await cluster.waitForConvergence();
  return cluster;
});

beforeEach(async () => {
  await getCluster().call(MASTER, "FLUSHALL", "SYNC");
  await getCluster().call(MASTER, "CONFIG", "SET", "maxmemory", "32mb", "maxmemory-policy", "noeviction");
});

async function takeCensus() {
  const offset = (await getCluster().observe()).nodes[0]!.offset!;
  await getCluster().waitFor("the replica to catch up", ({ nodes }) => (nodes[1]!.offset ?? 0) >= offset);
  return readTop(getCluster(), "--census");
}

const findMemoryFinding = async () =>
  evaluateFindings(getCluster().topology, await getCluster().observe()).find(({ code }) =>
    ["MEMORY_HIGH", "TRACKING_TABLE_LARGE"].includes(code),
  ) ?? null;

function waitForFinding(pattern: RegExp): Promise<Finding> {
  const find = async () => {
    const finding = await findMemoryFinding();
    return pattern.test(finding?.message ?? "") ? finding : null;
  };
  return waitFor(`a finding with ${pattern}`, find, {
    timeoutMs: 60_000,
    intervalMs: 500,
    describeState: findMemoryFinding,
  });
}

const waitForRelief = () =>
  waitFor("the finding to end", async () => (await findMemoryFinding()) === null, {
    timeoutMs: 30_000,
    describeState: findMemoryFinding,
  });

async function lowerLimitBelowUsage(): Promise<void> {
  const { usedBytes } = (await takeCensus()).master!;
  await getCluster().call(MASTER, "CONFIG", "SET", "maxmemory", String(usedBytes - 2 * MIB));
}

const getTarget = () => ({
  ...getConnectTarget(requireNode(getCluster().topology, MASTER)),
  ...getCluster().ctx.access,
});

/** Sends commands, and discards the replies. */
function openRawClient(...commands: RedisCommand[]) {
  const target = getTarget();
  const auth = target.password == null ? [] : [["AUTH", target.username ?? "default", target.password]];
  const socket = openSocket({ ...target, timeoutMs: 30_000 }).resume();
  for (const command of [...auth, ...commands]) socket.write(encodeRespCommand(command.map(String)));
  return socket;
}

describe("memory outside keys", () => {
  const names = (count: number) => Array.from({ length: count }, (_, index) => `room:${index}`);
  const cases: [string, string, string, RedisCommand][] = [
    ["channels", "subscriptions", "gateway", ["SUBSCRIBE", ...names(150_000)]],
    ["shard channels", "subscriptions", "relay", ["SSUBSCRIBE", ...names(150_000)]],
  ];
  if (IS_RECENT_SERVER)
    cases.push(["blocking keys", "blocking commands", "poller", ["BLPOP", ...names(165_000), 0]]);

  it.for(cases)(
    "names the client whose %s fill it, and ends with that client",
    async ([, part, name, command]) => {
      await write(getCluster(), 1_000, (index) => ["SET", `session:${index}`, "x".repeat(1_000)]);
      await takeCensus();
      const bystander = openRawClient(["CLIENT", "SETNAME", "chat"], ["SUBSCRIBE", "news"]);
      onTestFinished(() => void bystander.destroy());
      const client = openRawClient(["CLIENT", "SETNAME", name], command);
      onTestFinished(() => void client.destroy());
      const { message, action } = await waitForFinding(new RegExp(`the ${part} of client ${name} `));
      expect(message).not.toMatch(/session|chat|buffers/);
      expect(action).toContain(`ss -tnp src 127.0.0.1:${client.localPort}`);
      client.destroy();
      await waitForRelief();
    },
  );

  it("names cached scripts with their Lua memory, and its command frees them", async () => {
    await takeCensus();
    const load = (index: number): RedisCommand => [
      "SCRIPT",
      "LOAD",
      `return '${"x".repeat(10_000)}${index}'`,
    ];
    for (let start = 0; (await findMemoryFinding()) === null; start += 200)
      await write(getCluster(), 200, (index) => load(start + index));
    const finding = await waitForFinding(/; (\S+ MiB is in )?cached scripts(?!.*, and )/);
    const { parts, usedBytes } = (await readTop(getCluster())).master!;
    expect(parts.scripts).toBeGreaterThan(0.7 * usedBytes);
    runFirstCommand(getCluster(), finding);
    await waitForRelief();
  });
});

describe("short-lived clients with CLIENT TRACKING", () => {
  it("names the table that keeps their reads of the same keys", async () => {
    await write(getCluster(), 5_000, (index) => ["SET", `page:${index}`, "x"]);
    await takeCensus();
    const read = (index: number): RedisCommand =>
      index === 0 ? ["CLIENT", "TRACKING", "on"] : ["GET", `page:${index - 1}`];
    // Each call has its own connection.
    while ((await findMemoryFinding()) === null) await write(getCluster(), 5_001, read);
    for (let more = 0; more < 4; more++) await write(getCluster(), 5_001, read);

    const { message, action } = await waitForFinding(/the CLIENT TRACKING table/);
    expect(message).not.toContain("no key census explains");
    expect(action).toContain("stop the client that uses CLIENT TRACKING");
    const { parts, usedBytes } = (await readTop(getCluster())).master!;
    expect(parts.tracking).toBeGreaterThan(0.6 * usedBytes);
    expect(parts.tracking).toBeLessThan(usedBytes);
    // Changing a key removes its entries.
    await getCluster().call(MASTER, "FLUSHALL", "SYNC");
    await waitForRelief();
  });
});

describe("a BullMQ queue at maxmemory", () => {
  const getOptions = () => {
    const { host, port, username, password } = getTarget();
    return { connection: { host, port, username, password } };
  };
  const data = { html: "h".repeat(20_000) };

  function openQueue(): Queue {
    const queue = new Queue("mail", getOptions());
    onTestFinished(() => queue.close());
    return queue;
  }

  function startWorker(options = {}): Worker {
    const worker = new Worker("mail", async () => {}, { ...getOptions(), concurrency: 20, ...options });
    worker.on("error", () => {});
    onTestFinished(() => worker.close(true));
    return worker;
  }

  async function fill(queue: Queue): Promise<void> {
    await expect(async () => {
      for (;;) await queue.add("send", data);
    }).rejects.toThrow(/OOM/);
  }

  const waitUntilDrained = (queue: Queue) =>
    waitFor("the queue to drain", async () => (await queue.getJobCountByTypes("wait", "active")) === 0, {
      timeoutMs: 90_000,
    });

  it("is measured exactly, and drains after the advice for waiting jobs", async () => {
    const cluster = getCluster();
    const queue = openQueue();
    await fill(queue);
    const [jobs] = (await takeCensus()).groups;
    // The error of five samples is at least a fifth, in either direction, and depends on the server's hash seed.
    expect(jobs!.bytes / (jobs!.keys * 20_000)).toBeGreaterThan(0.99);
    expect(jobs!.bytes / (jobs!.keys * 20_000)).toBeLessThan(1.1);
    expect(jobs).toMatchObject({ pattern: "bull:mail:*", jobs: { framework: "BullMQ", finishedShare: 0 } });
    const { action } = await waitForFinding(/`bull:mail:\*` \([\d,]+ BullMQ jobs/);
    expect(action).toMatch(/^first raise maxmemory .*; then start or add workers.*removeOnComplete/);
    const file = join(cluster.dir, "vedette.yaml");
    writeFileSync(file, readFileSync(file, "utf8").replace("maxmemory: 32mb", "maxmemory: 40mb"));
    const up = await runVedetteAsync(cluster.dir, "up", "--yes");
    expect(up.code, up.err).toBe(0);
    startWorker({ removeOnComplete: { count: 0 } });
    await waitUntilDrained(queue);
    await waitForRelief();
  });

  it("gets the cure for finished jobs, which frees the memory", async () => {
    const queue = openQueue();
    const worker = startWorker();
    await queue.addBulk(Array.from({ length: 1_000 }, () => ({ name: "send", data })));
    await waitUntilDrained(queue);
    await worker.close();
    await lowerLimitBelowUsage();
    await expect(queue.add("send", data)).rejects.toThrow(/OOM/);
    const { action } = await waitForFinding(/BullMQ jobs in db 0, about 100% finished/);
    expect(action).toContain('remove the finished jobs with queue.clean(0, 0, "completed")');
    expect(action).not.toContain("add workers");
    await queue.clean(0, 0, "completed");
    await waitForRelief();
  });
});

it("tells the finished jobs of RQ from waiting ones, and their cure frees the memory", async () => {
  const { host, port, username, password } = getTarget();
  const runPython = (code: string) =>
    promisify(execFile)(
      resolve("node_modules/.cache/celery/bin/python"),
      [
        "-c",
        `import json, os, redis, rq\nqueue = rq.Queue(connection=redis.Redis(**json.loads(os.environ["TARGET"])))\n${code}`,
      ],
      { env: { TARGET: JSON.stringify({ host, port, username, password }) } },
    );
  await runPython("for _ in range(50): queue.enqueue(len, os.urandom(390_000), result_ttl=-1)");
  expect((await takeCensus()).groups[0]).toMatchObject({
    pattern: "rq:job:*",
    jobs: { framework: "RQ", finishedShare: 0 },
  });
  await runPython(
    "rq.SimpleWorker([queue], connection=queue.connection).work(burst=True, logging_level='ERROR')",
  );
  await lowerLimitBelowUsage();
  expect((await waitForFinding(/RQ jobs in db 0, about 100% finished/)).action).toContain(
    "finished_job_registry",
  );
  await runPython(
    "registry = queue.finished_job_registry\nfor id in registry.get_job_ids(): registry.remove(id, delete_job=True)",
  );
  await waitForRelief();
});

it("says that keys with a TTL are evicted under volatile-lru", async () => {
  const cluster = getCluster();
  await cluster.call(MASTER, "CONFIG", "SET", "maxmemory-policy", "volatile-lru");
  await write(cluster, 40_000, (index) => ["SET", `session:${index}`, "s".repeat(1_000), "EX", 3_600]);
  const { action } = await waitForFinding(/it evicts keys that have a TTL \([\d,]+ since its start\)/);
  expect(action).toMatch(/^first raise maxmemory/);
});

it("names keys whose fixed words follow an ID, and its command lists only those", async () => {
  const cluster = getCluster();
  await write(cluster, 100, (index) => ["RPUSH", `queue:${index}`, "job"]);
  await write(cluster, 1e6, () => ["RPUSH", `${randomUUID()}.reply.celery.pidbox`, "r".repeat(2_000)]);
  await takeCensus();
  const finding = await waitForFinding(/`\*\.reply\.celery\.pidbox` \([\d,]+ list keys/);
  const listed = runFirstCommand(cluster, finding).trim().split("\n");
  expect(listed.filter((name) => !name.includes(".reply.celery.pidbox"))).toEqual([]);
  expect(listed).toHaveLength(Number(await cluster.call(MASTER, "DBSIZE")) - 100);
});

it.runIf(IS_RECENT_SERVER)(
  "says that the fields of a hash expire, and leaves its idle time alone",
  async () => {
    const cluster = getCluster();
    await write(cluster, 1e6, (index) => [
      "HSETEX",
      `visits:${index % 500}`,
      "EX",
      3_600,
      "FIELDS",
      1,
      `visit-${index}`,
      "v".repeat(1_000),
    ]);
    const readIdleSeconds = async () =>
      Number(await cluster.call("redis-slave-1", "OBJECT", "IDLETIME", "visits:7"));
    await waitFor("the hash to be idle", async () => (await readIdleSeconds()) >= 3, { timeoutMs: 30_000 });
    expect((await takeCensus()).groups[0]).toMatchObject({ pattern: "visits:*", bytesWithoutTtl: 0 });
    expect(await readIdleSeconds()).toBeGreaterThanOrEqual(3);
    const { action } = await waitForFinding(/`visits:\*` \(500 hash keys in db 0, whose fields expire\)/);
    expect(action).toContain("shorten the TTL of these fields");
  },
);

it("shows the whole name of a large key whose first 108 bytes are fixed", async () => {
  const cluster = getCluster();
  const prefix =
    "spring:session:index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:";
  const names = [`${prefix}monitor7`, `${prefix}${"x".repeat(5_000)}8`];
  for (const [index, name] of names.entries())
    await cluster.call(MASTER, "SETRANGE", name, String((3 - index) * MIB), "x");
  expect((await takeCensus()).largeKeys.map(({ name }) => name)).toEqual(names);
  const lines = (await runVedetteInProcess(cluster.dir, "top")).out.split("\n");
  expect(lines).toContain(names[0]);
  expect(lines).toContainEqual(expect.stringMatching(/^spring:.{240,250}\.\.\.x+8$/));
});
