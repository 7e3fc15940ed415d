import { appendFileSync, chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { awaitAdoptionInitialSync } from "../../../src/features/adopt/initial-sync.ts";
import { connect } from "../../../src/redis/connection.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { requireBinary } from "../../../src/runtimes/control-plane/processes/binaries.ts";
import { readAllTypes, writeAllTypes } from "../../support/recovery/all-types.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  CURRENT_SERVERS,
  REDIS_8,
  VALKEY_9,
  type CurrentServer,
} from "../../support/servers/current-servers.ts";
import { LiveCluster, ONE_SENTINEL_YAML, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { installFakeNextVersion } from "../../support/servers/fake-next-version.ts";
import { runCliWithPassword, waitForText } from "../../support/servers/external-deployment.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";

const TWO_NODES = "redis: { port: BASE, replicas: 1 }\n";

async function startSource(args: string[] = [], binary?: string): Promise<StandaloneServer> {
  const source = await StandaloneServer.start(null, args, binary);
  onTestFinished(() => source.stop());
  return source;
}

async function startCluster(yaml: string): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(yaml);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  return cluster;
}

async function countFullResyncs(source: StandaloneServer): Promise<number> {
  return Number(/sync_full:(\d+)/.exec(String(await source.call("INFO", "stats")))?.[1]);
}

async function expectRefusedAdoption(cluster: LiveCluster, source: StandaloneServer, ...args: string[]) {
  const result = await runVedetteInProcess(cluster.dir, "adopt", source.name, "--yes", ...args);
  expect(result.code, result.err).toBe(1);
  expect(await countFullResyncs(source)).toBe(0);
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  return result;
}

describe("on a cluster with ACL users", () => {
  const SHOP_USER_RULES = ["shop", "on", formatPasswordHashRule("shop-secret"), "~*", "+@all"];
  let cluster: LiveCluster;

  beforeAll(async () => {
    const redis = `redis: { port: BASE, replicas: 1, config: { user: "${SHOP_USER_RULES.join(" ")}" } }\n`;
    cluster = await LiveCluster.createAndStart(
      `${redis}${ONE_SENTINEL_YAML}security: { auth: acl }\nprofile: cache\n`,
    );
    await cluster.waitForConvergence();
  }, 60_000);

  afterAll(() => cluster?.destroy());

  it("adopt refuses settings that can lose data until each is accepted by name", async () => {
    const source = await startSource(["--maxmemory-policy", "noeviction", "--notify-keyspace-events", "Ex"]);
    const { err } = await expectRefusedAdoption(cluster, source);
    expect(err).toContain('maxmemory-policy: "noeviction" → "allkeys-lru"');
    expect(err).toContain("--accept maxmemory-policy,notify-keyspace-events");

    const dryRun = (...args: string[]) =>
      runVedetteInProcess(cluster.dir, "adopt", source.name, "--dry-run", ...args);
    const refused = await dryRun();
    expect(refused).toMatchObject({ code: 1, out: expect.stringContaining("Preflight report") });
    expect(err).toContain(refused.out);
    const partly = await dryRun("--json", "--accept", "maxmemory-policy");
    expect(JSON.parse(partly.out).preflight.blockers).toMatchObject([{ accept: "notify-keyspace-events" }]);
    const accepted = await dryRun("--accept", "maxmemory-policy,notify-keyspace-events");
    expect(accepted).toMatchObject({ code: 0, out: expect.stringContaining(refused.out) });
  });

  it.each([
    { args: [], possible: "yes" },
    { args: ["--rename-command", "LOLWUT", "hidden"], possible: "no" },
  ])("adopt reports rollback $possible for a source with the arguments $args", async ({ args, possible }) => {
    const source = await startSource(args);
    const { out } = await runVedetteInProcess(cluster.dir, "adopt", source.name, "--dry-run", "--json");
    expect(JSON.parse(out).preflight.rollback).toMatchObject({ possible });
  });

  it("adopt --dry-run refuses a user that has the name of one of the cluster's users", async () => {
    const source = await startSource();
    await source.call("ACL", "SETUSER", "app", "on", ">app-secret");
    const { err } = await expectRefusedAdoption(cluster, source, "--dry-run");
    expect(err).toContain("security.application.name");
    await expectRefusedAdoption(cluster, source, "--dry-run", "--accept", "user:app");
  });

  it("upgrade refuses to lose a setting that exists only in the running master", async () => {
    const next = join(cluster.dir, "next");
    installFakeNextVersion(next);
    const upgrade = () =>
      runVedetteInProcess(cluster.dir, "upgrade", "--target", next, "--dry-run", "--json");
    expect(JSON.parse((await upgrade()).out).preflight).toMatchObject({
      rdbCompatible: true,
      settings: [],
      rollback: { possible: "yes" },
    });
    await cluster.call("redis-master", "CONFIG", "SET", "maxmemory-policy", "noeviction");
    const refused = await upgrade();
    await cluster.call("redis-master", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("--accept maxmemory-policy") });
  });

  it("no command runs a binary from a world-writable directory", async () => {
    const [dir, marker] = [join(cluster.dir, "shared"), join(cluster.dir, "executed")];
    mkdirSync(dir);
    chmodSync(dir, 0o777);
    for (const name of ["redis-server", "redis-cli"])
      writeFileSync(join(dir, name), `#!/bin/sh\n: >${marker}\n`, { mode: 0o755 });
    const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
    const results = [await run("upgrade", "--target", dir, "--dry-run")];

    const file = join(cluster.dir, "vedette.yaml");
    const original = readFileSync(file, "utf8");
    onTestFinished(() => writeFileSync(file, original));
    appendFileSync(file, `binaries: ${dir}\n`);
    results.push(await run("validate"), await run("restart", "--yes"), await run("upgrade", "--yes"));
    await run("doctor");
    await run("support-bundle");
    expect(existsSync(marker)).toBe(false);
    for (const { code, out, err } of results)
      expect([code, out + err]).toEqual([2, expect.stringContaining(`${dir} is writable`)]);
    expect((await run("status")).out).toContain("writes OK");
  });

  it("adopt lists the clients of an undeclared user, and a declared user works after the switchover", async () => {
    const source = await startSource();
    await source.call("ACL", "SETUSER", ...SHOP_USER_RULES);
    await source.call("ACL", "SETUSER", "billing", "on", ">billing-secret", "+@all");
    const login = { username: "billing", password: "billing-secret" };
    const client = await connect({ host: "127.0.0.1", port: source.port, ...login, timeoutMs: 2_000 });
    onTestFinished(() => client.close());
    await client.call("CLIENT", "SETNAME", "invoices");
    const { out, err } = await expectRefusedAdoption(cluster, source, "--json");
    expect(err).toMatch(/user billing .*1 from 127.0.0.1 \(invoices\)[^]*redis.config.user/);
    expect(out + err).not.toContain(formatPasswordHashRule(login.password).slice(1));
    expect(JSON.parse(out).preflight.blockers).toMatchObject([{ accept: "user:billing" }]);

    for (const args of [["adopt", source.name, "--accept", "user:billing"], ["switchover"]]) {
      const result = await runVedetteInProcess(cluster.dir, ...args, "--yes");
      expect(result.code, result.err).toBe(0);
    }
    const shop = { ...cluster.ctx.access, username: "shop", password: "shop-secret" };
    for (const node of cluster.topology.redis.nodes) expect(await tryNodeCommand(node, shop)).toBe("PONG");
  });
});

it("adopt refuses a source that could send commands that the nodes reject, until they have its settings", async () => {
  const cluster = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML);
  const source = await startSource(["--databases", "64", "--rename-command", "SADD", "Hidden-Add"]);
  const { err } = await expectRefusedAdoption(cluster, source);
  expect(err).toContain("the source can replicate SADD, which");
  expect(err).toContain("--accept commands,databases");
  const setInHighDatabase = "redis.call('SELECT', 40); return redis.call('SET', 'key', 'value')";
  await source.call("EVAL", setInHighDatabase, "0");
  expect((await expectRefusedAdoption(cluster, source)).err).toContain("databases to at least 64");

  const file = join(cluster.dir, "vedette.yaml");
  const config = 'config: { databases: "64", rename-command: SADD Hidden-Add }';
  writeFileSync(file, readFileSync(file, "utf8").replace("replicas: 1", `replicas: 1, ${config}`));
  for (const args of [["restart"], ["adopt", source.name]]) {
    const result = await runVedetteInProcess(cluster.dir, ...args, "--yes");
    expect(result.code, result.err).toBe(0);
  }
  await source.call("hidden-add", "set", "member");
  await waitForText(() => cluster.call("redis-master", "SMEMBERS", "set"), "member");
});

it("adopt needs room for the backlog, and the switchover is refused once the data has outgrown the nodes", async () => {
  const redis =
    "redis: { port: BASE, replicas: 1, config: { maxmemory: 64mb, maxmemory-policy: noeviction } }\n";
  const cluster = await startCluster(redis + ONE_SENTINEL_YAML + NO_AUTH_YAML);
  const source = await startSource(["--maxmemory-policy", "noeviction"]);
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const fill = (megabytes: number) =>
    source.call(
      "EVAL",
      "for i = 1, ARGV[1] do redis.call('SETRANGE', i, 999999, 'x') end",
      "0",
      `${megabytes}`,
    );
  await fill(52);
  expect((await expectRefusedAdoption(cluster, source)).err).toContain("lower repl-backlog-size");

  await source.call("FLUSHALL");
  expect(await run("adopt", source.name, "--yes")).toMatchObject({ code: 0 });
  await fill(70);
  await waitForText(() => cluster.call("redis-master", "DBSIZE"), "70");
  await waitForText(() => cluster.call("redis-slave-1", "DBSIZE"), "70");
  expect(await run("switchover", "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining("would reject writes"),
  });

  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace("64mb", "256mb"));
  for (const command of ["up", "switchover"]) {
    const result = await run(command, "--yes");
    expect(result.code, result.err).toBe(0);
  }
});

const lanAddress = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === "IPv4" && !each.internal)?.address;

it.skipIf(lanAddress === undefined)(
  "the nodes announce their network address to an adopted server on another interface",
  async () => {
    const cluster = await startCluster(
      `${TWO_NODES}bind: [127.0.0.1, ${lanAddress}]\nsecurity: { auth: acl }\n`,
    );
    const source = await startSource();
    for (const args of [["adopt", source.name], ["switchover"]]) {
      const result = await runVedetteInProcess(cluster.dir, ...args, "--yes");
      expect(result.code, result.err).toBe(0);
    }
    const { sentinels } = await cluster.waitForConvergence();
    const hosts = sentinels.flatMap(({ master, peers }) => [master?.host, ...peers.map(({ host }) => host)]);
    expect(new Set(hosts)).toEqual(new Set([lanAddress]));
  },
);

/**
 * Installs a `redis-server` that reports a compatible version but writes an RDB header that no server
 * accepts. Returns its path.
 */
function installUnreadableServer(dir: string): string {
  const binary = join(dir, "redis-server");
  const original = readFileSync(requireBinary("redis-server", process.env), "latin1");
  writeFileSync(binary, original.replaceAll("REDIS%04d", "OTHER%04d"), { encoding: "latin1", mode: 0o755 });
  return binary;
}

it("adopt rolls back after three full resyncs per node if the nodes cannot load the source's RDB", async () => {
  const cluster = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML);
  // Without a delay, the nodes retry so fast that the count would measure the duration of the rollback.
  const source = await startSource(["--repl-diskless-sync-delay", "1"], installUnreadableServer(cluster.dir));
  const result = await runVedetteInProcess(cluster.dir, "adopt", source.name, "--yes");
  expect(result).toMatchObject({ code: 1, err: expect.stringMatching(/full resyncs.*was rolled back/) });
  const resyncs = await countFullResyncs(source);
  expect(resyncs).toBeLessThan(20);
  expect(
    await pollUntil(async () => (await countFullResyncs(source)) > resyncs, { timeoutMs: 3_000 }),
  ).toBeNull();
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  await cluster.waitForConvergence();
});

it("the rollback of a failed initial sync reports its warnings, also with --json", async () => {
  const cluster = await startCluster(`${TWO_NODES}${ONE_SENTINEL_YAML}security: { auth: password }\n`);
  const password = cluster.ctx.secrets.passwords?.application ?? null;
  const source = await StandaloneServer.start(password, [], installUnreadableServer(cluster.dir));
  onTestFinished(() => source.stop());
  const { err } = await runCliWithPassword(cluster.dir, password, "adopt", source.name, "--json");
  expect(err).toContain("was rolled back\n  warning: the old server knows the cluster's password");
});

it("the initial sync does not time out while the source saves its RDB to disk", async () => {
  const cluster = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML);
  // The save takes one second per key.
  const source = await startSource(["--repl-diskless-sync", "no", "--rdb-key-save-delay", "1000000"]);
  for (let key = 0; key < 15; key++) await source.call("SET", `${key}`, "value");
  const adopting = runVedetteInProcess(cluster.dir, "adopt", source.name, "--yes");
  onTestFinished(async () => void (await adopting));
  await waitForText(() => source.call("INFO", "replication"), "wait_bgsave");
  const externalMaster = await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (externalMaster === null) throw new Error("the adoption is not recorded");
  await awaitAdoptionInitialSync(cluster.ctx, externalMaster, 0, 6_000);
  expect((await adopting).code).toBe(0);
});

const getServerBinary = (server: CurrentServer) => join(server.binDir, "redis-server");

describe.each(CURRENT_SERVERS)("adoption into $name", (server) => {
  it.each([
    { from: "the Redis on PATH", binary: "redis-server", rollback: "uncertain" },
    { from: "the same release", binary: getServerBinary(server), rollback: "yes" },
  ])(
    "keeps every data type when adopting from $from, and reports the rollback as $rollback",
    async ({ binary, rollback }) => {
      const cluster = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML + server.yaml);
      const source = await startSource([], binary);
      const client = await source.connect();
      onTestFinished(() => client.close());
      await writeAllTypes(client);

      const plan = JSON.parse(
        (await runVedetteInProcess(cluster.dir, "adopt", source.name, "--dry-run", "--json")).out,
      );
      expect(plan.question.text.includes("may reject commands")).toBe(rollback === "uncertain");
      await source.call("SAVE");
      const [, dir = ""] = (await source.call("CONFIG", "GET", "dir")) as string[];
      const header = readFileSync(join(dir, "dump.rdb"), "latin1").slice(0, 9);
      expect(plan.preflight.source.rdbVersion).toBe(Number(header.replace(/^\D+/, "")));

      const adopted = await runVedetteInProcess(cluster.dir, "adopt", source.name, "--yes", "--json");
      expect(adopted.code, adopted.err).toBe(0);
      expect(JSON.parse(adopted.out).preflight).toMatchObject({
        rdbCompatible: true,
        rollback: { possible: rollback },
      });
      // The first values arrived in the RDB; these arrive in the replication stream.
      await writeAllTypes(client, "two", "streamed:");
      const expected = [await readAllTypes(client), await readAllTypes(client, "streamed:")];
      const switched = await runVedetteInProcess(cluster.dir, "switchover", "--yes");
      expect(switched.code, switched.err).toBe(0);
      await cluster.waitForConvergence();
      for (const node of cluster.listDataNodeIds()) {
        const reader = {
          call: (command: string, ...args: unknown[]) => cluster.call(node, command, ...args.map(String)),
        };
        expect([await readAllTypes(reader), await readAllTypes(reader, "streamed:")]).toMatchObject(expected);
      }
    },
  );
});

it.each([
  { from: REDIS_8, to: VALKEY_9, adoptReason: "only with rdb-version-check relaxed" },
  { from: VALKEY_9, to: REDIS_8, adoptReason: "cannot load the data of" },
])("adopt, upgrade and up refuse to move from $from.name to $to.name", async ({ from, to, adoptReason }) => {
  const reason = /RDB version \d+\) cannot load the data of/;
  const target = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML + to.yaml);
  expect((await expectRefusedAdoption(target, await startSource([], getServerBinary(from)))).err).toMatch(
    adoptReason,
  );

  const cluster = await startCluster(TWO_NODES + ONE_SENTINEL_YAML + NO_AUTH_YAML + from.yaml);
  const file = join(cluster.dir, "vedette.yaml");
  const original = readFileSync(file, "utf8");
  const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
  const pids = await listPids();
  const refused = await runVedetteInProcess(cluster.dir, "upgrade", "--target", to.binDir, "--yes");
  expect(refused).toMatchObject({ code: 1, err: expect.stringMatching(reason) });
  expect([await listPids(), readFileSync(file, "utf8")]).toEqual([pids, original]);

  await runVedetteInProcess(cluster.dir, "down");
  writeFileSync(file, original.replace(from.yaml, to.yaml));
  const started = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
  expect(started).toMatchObject({ code: 1, err: expect.stringContaining("nothing was changed") });
});
