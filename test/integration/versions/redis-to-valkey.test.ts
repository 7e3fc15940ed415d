import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { readAllTypes, writeAllTypes, type CommandClient } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { REDIS_8, VALKEY_9 } from "../../support/servers/current-servers.ts";
import { runCliWithPassword, waitForText } from "../../support/servers/external-deployment.ts";
import { LiveCluster, NO_AUTH_YAML, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";

const RELAXED = ", config: { rdb-version-check: relaxed }";
const renderYaml = (config = RELAXED, security = NO_AUTH_YAML) =>
  `redis: { port: BASE, replicas: 1${config} }\n${ONE_SENTINEL_YAML}${security}${VALKEY_9.yaml}`;

async function startValkey(yaml = renderYaml()): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  return cluster;
}

async function startRedis(args: string[] = [], password: string | null = null): Promise<StandaloneServer> {
  const binary = join(REDIS_8.binDir, "redis-server");
  const source = await StandaloneServer.start(password, ["--enable-debug-command", "yes", ...args], binary);
  onTestFinished(() => source.stop());
  return source;
}

const toClient = (call: (command: string, ...args: string[]) => Promise<unknown>): CommandClient => ({
  call: (command, ...args) => call(command, ...args.map(String)),
});
const getSourceClient = (source: StandaloneServer) => toClient((...argv) => source.call(...argv));
const getNodeClient = (cluster: LiveCluster, node: string) =>
  toClient((...argv) => cluster.call(node, ...argv));

const FUNCTION_LIBRARY = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)";

/** Writes every type that Valkey can load from Redis, in its compact and its large encoding, and returns a reader. */
async function writeMixedData(
  source: StandaloneServer,
): Promise<(client: CommandClient) => Promise<unknown>> {
  const prefixes = ["small:", "large:"];
  for (const prefix of prefixes) {
    await writeAllTypes(getSourceClient(source), prefix.repeat(prefix === "small:" ? 1 : 2_000), prefix);
    await source.call(
      "DEL",
      ...["stream", "hash-field-ttl", "set-member-ttl", "array", "vectorset"].map((type) => prefix + type),
    );
  }
  await source.call("SADD", "integers", "1", "2", "3");
  await source.call("EVAL", "redis.call('SELECT', 3); redis.call('SET', 'other', 'database')", "0");
  await source.call("FUNCTION", "LOAD", FUNCTION_LIBRARY);
  await source.call("CONFIG", "RESETSTAT");
  const keys = (await source.call("KEYS", "*:*")) as string[];
  expect(keys).toHaveLength(14);
  return async (client) => {
    const values = { ...(await readAllTypes(client, "small:")), ...(await readAllTypes(client, "large:")) };
    return [
      keys.map((key) => values[key]),
      await client.call("SMEMBERS", "integers"),
      await client.call("EVAL_RO", "redis.call('SELECT', 3); return redis.call('GET', 'other')", "0"),
      String(await client.call("FUNCTION", "LIST", "WITHCODE")).includes(FUNCTION_LIBRARY),
    ];
  };
}

async function getDataDir(source: StandaloneServer): Promise<string> {
  return ((await source.call("CONFIG", "GET", "dir")) as string[])[1] ?? "";
}

async function saveRdb(source: StandaloneServer): Promise<string> {
  await source.call("SAVE");
  return join(await getDataDir(source), "dump.rdb");
}

async function runOk(cluster: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, err).toBe(0);
  return out + err;
}

async function runRefused(cluster: LiveCluster, ...args: string[]): Promise<string> {
  const { code, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, err).toBe(1);
  return err;
}

function editConfig(cluster: LiveCluster, from: string, to: string): void {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
}

const waitForOldReplica = (cluster: LiveCluster, source: StandaloneServer) =>
  cluster.waitFor("the Sentinels know the old server as a replica", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === source.port && priority === 0),
    ),
  );

it("adopts Redis 8 under writes without a loss, and rolls back to it", async () => {
  const cluster = await startValkey(renderYaml(RELAXED, "security: { auth: acl }\n"));
  const source = await startRedis([], "old-secret");
  const read = await writeMixedData(source);
  const expected = await read(getSourceClient(source));
  const adopt = async (...args: string[]) => {
    const result = await runCliWithPassword(cluster.dir, "old-secret", "adopt", source.name, ...args);
    expect(result.code, result.err).toBe(0);
    return result.out;
  };
  expect(await adopt("--dry-run")).toMatch(/RDB +compatible[^]*rollback +uncertain: it works only while/);

  // Clients of the old server write during the trial load and the initial sync.
  const direct = await source.connect();
  const adopted = new AbortController();
  let count = 0;
  const counting = (async () => {
    while (!adopted.signal.aborted) count = Number(await direct.call("RPUSH", "direct", count));
  })();
  await adopt("--accept", "user:default").finally(() => adopted.abort());
  await counting.finally(() => direct.close());

  const writer = new TrackingWriter(cluster).start();
  onTestFinished(() => writer.stop());
  await writer.waitForWrite();
  // These types cannot arrive in an RDB, but their commands replicate.
  await source.call("XADD", "events", "1-1", "field", "value");
  await source.call("HSET", "session", "field", "value");
  await source.call("HEXPIRE", "session", "1000", "FIELDS", "1", "field");
  await runOk(cluster, "switchover", "--yes");
  await writer.waitForWrite();
  expect(await writer.findLostWrites(true)).toEqual([]);
  for (const node of cluster.listDataNodeIds()) {
    expect(await read(getNodeClient(cluster, node))).toEqual(expected);
    expect(await cluster.call(node, "LLEN", "direct")).toBe(count);
    expect(await cluster.call(node, "XRANGE", "events", "-", "+")).toEqual([["1-1", ["field", "value"]]]);
    expect(Number(await cluster.call(node, "HTTL", "session", "FIELDS", "1", "field"))).toBeGreaterThan(0);
  }

  await waitForOldReplica(cluster, source);
  await runOk(cluster, "adopt", "--rollback", "--yes");
  await writer.waitForWrite();
  await cluster.waitForConvergence();
  await runOk(cluster, "switchover", "--yes");
  await writer.waitForWrite();
  await writer.stop();
  await source.stop();
  await runOk(cluster, "adopt", "--commit", "--yes");
  const committed = LiveCluster.open(cluster.dir);
  await runOk(committed, "down");
  await runOk(committed, "up");
  expect(await writer.findLostWrites(true, committed)).toEqual([]);
  expect(await read(getNodeClient(committed, await committed.getMaster()))).toEqual(expected);
});

it("restores an RDB of Redis 8 with the advised setting, and keeps that setting while the files need it", async () => {
  const cluster = await startValkey(renderYaml(""));
  const source = await startRedis();
  const read = await writeMixedData(source);
  const [expected, rdb] = [await read(getSourceClient(source)), await saveRdb(source)];
  expect(await runRefused(cluster, "restore", rdb, "--yes")).toContain("rdb-version-check: relaxed");

  editConfig(cluster, "replicas: 1", `replicas: 1${RELAXED}`);
  await runOk(cluster, "up", "--yes");
  expect(await runOk(cluster, "restore", rdb, "--dry-run")).toContain("cannot move back to Redis");
  await runOk(cluster, "restore", rdb, "--yes");
  await runOk(cluster, "restore", "--commit", "--yes");
  for (const node of cluster.listDataNodeIds())
    expect(await read(getNodeClient(cluster, node))).toEqual(expected);

  editConfig(cluster, RELAXED, "");
  expect(await runRefused(cluster, "up", "--yes")).toContain("redis-master could not start again");
  await runOk(cluster, "connect", "redis-master", "--", "BGREWRITEAOF");
  await waitForText(() => cluster.call("redis-master", "INFO", "persistence"), "aof_rewrite_in_progress:0");
  for (const command of ["up", "down", "up"]) await runOk(cluster, command, "--yes");
  expect(await read(getNodeClient(cluster, await cluster.getMaster()))).toEqual(expected);
});

describe("before anything changes", () => {
  const getCluster = useSharedCluster(() => LiveCluster.createAndStart(renderYaml()));
  /** Redis compresses this name in the RDB. */
  const LONG_KEY = `orders:${"eu-west:".repeat(12)}log`;

  it.each([
    { type: "a stream", key: LONG_KEY, command: "'XADD', KEYS[1], '*', 'a', 'b'" },
    {
      type: "a hash with field TTLs",
      key: "12345",
      command: "'HSETEX', KEYS[1], 'EX', 900, 'FIELDS', 1, 'a', 'b'",
    },
    { type: "an array", key: "seats", command: "'ARSET', KEYS[1], 0, 'a'" },
    { type: "(vectorset)", key: LONG_KEY, command: "'VADD', KEYS[1], 'VALUES', 2, 1, 2, 'a'" },
  ])("adopt and restore refuse $type, and name its key", async ({ type, key, command }) => {
    const cluster = getCluster();
    await cluster.waitForConvergence();
    const source = await startRedis(["--repl-diskless-sync", "no"]);
    await source.call("DEBUG", "POPULATE", "20000");
    await source.call("EVAL", `redis.call('SELECT', 2); redis.call(${command})`, "1", key);
    await source.call("CONFIG", "RESETSTAT");
    const rdb = await saveRdb(source);
    await source.call("CONFIG", "SET", "appendonly", "yes");
    await waitForText(() => source.call("INFO", "persistence"), "aof_rewrite_in_progress:0");
    const pids = (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
    const aof = join(await getDataDir(source), "appendonlydir");
    for (const args of [
      ["adopt", source.name],
      ["restore", rdb],
      ["restore", aof],
    ]) {
      const err = await runRefused(cluster, ...args, "--yes");
      expect(err).toContain(type);
      expect(err).toContain(`the key "${key}" in db2`);
    }
    expect((await cluster.runtime.nodes.inspect()).map(({ pid }) => pid)).toEqual(pids);
    expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
    expect(await source.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "100"]);
  });

  it("restore refuses a type number that means something else in Valkey", async () => {
    // A valid hash in Valkey's type 22, which Redis uses for another layout. The checksum is disabled.
    const entry = `\x16\x01h\x01\x01f\x01v${"\xff".repeat(8)}`;
    const file = join(getCluster().dir, "ambiguous.rdb");
    const restore = (header: string) => {
      writeFileSync(file, `${header}\xfe\x00${entry}\xff${"\x00".repeat(8)}`, "latin1");
      return runVedetteInProcess(getCluster().dir, "restore", file, "--dry-run");
    };
    expect(await restore("VALKEY080")).toMatchObject({ code: 0 });
    expect(await restore("REDIS0012")).toMatchObject({
      code: 1,
      err: expect.stringContaining("RDB type 22"),
    });
  });

  it("adopt refuses a command that the source has run and Valkey lacks, until it is no longer used", async () => {
    const [cluster, source] = [getCluster(), await startRedis()];
    await source.call("ARSET", "seats", "0", "a");
    await source.call("DEL", "seats");
    expect(await runRefused(cluster, "adopt", source.name, "--dry-run")).toContain(
      "can replicate ARSET, which",
    );
    await source.call("CONFIG", "RESETSTAT");
    await runOk(cluster, "adopt", source.name, "--dry-run");
  });
});

it("refuses the switchover after Valkey has rejected a command, until the nodes are rebuilt", async () => {
  const [cluster, source] = [await startValkey(), await startRedis()];
  await runOk(cluster, "adopt", source.name, "--yes");
  // Valkey has SET, but not this option.
  await source.call("SET", "key", "value", "IFDNE", "0".repeat(16));
  await cluster.waitFor("no node can be promoted", ({ nodes }) =>
    nodes.every(({ priority }) => priority === 0),
  );
  expect(await runRefused(cluster, "switchover", "--yes")).toContain("has rejected 1 replicated command");
  expect(await source.call("SET", "still", "master")).toBe("OK");

  // The copy of the first master's empty files is no incident, and does not block `reinit`.
  const { safetyCopies } = await cluster
    .waitFor("the supervisor has assessed that copy", (each) => (each.safetyCopies?.length ?? 0) > 0)
    .then(() => cluster.observe());
  expect(safetyCopies).toMatchObject([{ evidence: null }]);
  for (const node of cluster.listDataNodeIds()) await runOk(cluster, "reinit", node, "--yes");
  await cluster.waitForConvergence();
  await runOk(cluster, "switchover", "--yes");
  expect(await cluster.call(await cluster.getMaster(), "GET", "key")).toBe("value");
});

it("does not commit to a node that has rejected a command and then restarted", async () => {
  const [cluster, source] = [await startValkey(), await startRedis()];
  await source.call("SET", "before", "value");
  await runOk(cluster, "adopt", source.name, "--yes");
  await source.call("SET", "key", "value", "IFDNE", "0".repeat(16));
  const [node = ""] = cluster.listDataNodeIds();
  const hasMarker = async () => "vedette-diverged" in (await cluster.runtime.data.listFileSizes(node, null));
  await expect.poll(hasMarker).toBe(true);
  await source.stop();
  await cluster.kill(node);
  await cluster.waitFor("the restart has reset the node's counter", ({ nodes }) =>
    nodes.some((each) => each.node === node && each.state === "up" && each.rejectedCommands === 0),
  );
  expect(await runRefused(cluster, "adopt", "--commit", "--yes")).toContain(
    "has rejected 1 replicated command",
  );
});

it("promotes no node that a later full resync has left empty, and recovers once the key is deleted", async () => {
  const [cluster, source] = [await startValkey(), await startRedis(["--repl-diskless-sync-delay", "1"])];
  await source.call("SET", "key", "value");
  await runOk(cluster, "adopt", source.name, "--yes");
  const breakResync = async () => {
    await source.call("XADD", "events", "*", "field", "value");
    await source.call("DEBUG", "CHANGE-REPL-ID");
    await source.call("CLIENT", "KILL", "TYPE", "replica");
    await cluster.waitFor("no node can be promoted", ({ nodes, sentinels }) =>
      [...nodes, ...sentinels.flatMap(({ replicas }) => replicas)].every(({ priority }) => priority === 0),
    );
  };
  await breakResync();
  await runRefused(cluster, "switchover", "--yes");
  await source.call("DEL", "events");
  await cluster.waitFor("the nodes are eligible again", ({ nodes }) =>
    nodes.every(({ priority }) => priority !== 0),
  );
  expect(await cluster.call("redis-master", "GET", "key")).toBe("value");

  await breakResync();
  await source.killServer();
  expect(await runRefused(cluster, "adopt", "--commit", "--yes")).toContain("--accept incomplete-sync");
  expect((await cluster.observe()).nodes.map(({ role }) => role)).toEqual(["replica", "replica"]);
});
