import { rmSync } from "node:fs";
import { dirname } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { adoptOperation, type AdoptRequest } from "../../../src/features/adopt/adopt.ts";
import { connect } from "../../../src/redis/connection.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS, REDIS_8 } from "../../support/servers/current-servers.ts";
import { probeAccess } from "../../support/attacks/access-probe.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { isNonRoot, ForeignListener } from "../../support/faults/foreign-listener.ts";
import {
  ExternalServer,
  startFakeSentinel,
  formatAddressList,
  runCliWithPassword,
  waitForText,
} from "../../support/servers/external-deployment.ts";

const ACL = "security: { auth: acl }\n";
const PASSWORD = "old-admin";

async function setUp(yaml: string, password: string | null, ...config: string[]) {
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const external = await ExternalServer.startNode(password, ...config);
  const tryCommand = (...args: string[]) => runCliWithPassword(cluster.dir, password, ...args);
  const runCommand = async (...args: string[]) => {
    const result = await tryCommand(...args);
    expect(result.code, result.out + result.err).toBe(0);
    return result.out;
  };
  /**
   * Switches over, then waits until the Sentinels have polled the demoted server, which a rollback requires.
   */
  const switchOver = async () => {
    await runCommand("switchover");
    await cluster.waitFor("no foreign replica can be promoted", ({ sentinels }) =>
      sentinels.every(({ replicas }) => {
        const foreign = replicas.filter(
          ({ port }) => !cluster.topology.redis.nodes.some((node) => node.port === port),
        );
        return (
          foreign.some(({ port }) => port === external.port) &&
          foreign.every(({ priority }) => priority === 0)
        );
      }),
    );
    await cluster.waitForConvergence();
  };
  const write = async (command: string, ...args: string[]) =>
    cluster.call(await cluster.getMaster(), command, ...args);
  return { cluster, old: external, attempt: tryCommand, succeed: runCommand, switchOver, write };
}

it("sends no password to a forged Sentinel, and revokes the external server's access when the adoption is rolled back", async () => {
  const { cluster, old, attempt, succeed } = await setUp(ACL, PASSWORD);
  const infiltrated = await ExternalServer.startNode(PASSWORD);
  const forged = await startFakeSentinel(infiltrated, cluster.topology.name);
  const refused = await attempt("adopt", infiltrated.name);
  expect(forged.received()).toBe("");
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining(formatAddressList([forged])) });
  expect(await infiltrated.call("ACL", "USERS")).toEqual(["default"]);

  for (const node of cluster.listDataNodeIds())
    await cluster.call(node, "ACL", "SETUSER", "own", "on", ">mine", "+info");
  await succeed("adopt", old.name);
  expect(await runVedetteInProcess(cluster.dir, "rotate", "password")).toMatchObject({
    code: 1,
    err: expect.stringContaining("an adoption is in progress"),
  });
  const planted = ["operator", "own", "thief"].map((username) => ({ username, password: "planted" }));
  for (const { username } of planted)
    await old.call("DEBUG", "REPLICATE", "ACL", "SETUSER", username, "on", ">planted", "+@all");
  for (const node of cluster.listDataNodeIds())
    await waitForText(() => cluster.call(node, "ACL", "USERS"), "thief");
  const { out: diagnosis } = await runVedetteInProcess(cluster.dir, "doctor", "--json");
  expect(diagnosis).toContain("grants operator more permissions than vedette.yaml defines (1 password)");
  expect(diagnosis).toContain("own and thief can run administrative commands");
  const session = await connect({
    ...getConnectTarget(cluster.topology.redis.nodes[0]),
    ...planted[0],
    timeoutMs: 3_000,
  });
  onTestFinished(() => session.close());

  expect(await succeed("adopt", "--rollback", "--dry-run", "--json")).toContain(
    "during the adoption: thief, own",
  );
  expect(await succeed("adopt", "--rollback", "--dry-run")).toContain("adopt --rollback");
  expect(await succeed("adopt", "--rollback")).toContain("removed the user thief");
  const internal = (["operator", "replication", "sentinel", "exporter", "backup"] as const).map(
    cluster.ctx.getAccess,
  );
  expect(await probeAccess(cluster, [...planted, ...internal])).toEqual([]);
  await expect(session.call("PING")).rejects.toThrow("closed");
  expect(await probeAccess(cluster, [{ username: "own", password: "mine" }])).toEqual(["read metrics"]);
  expect(await probeAccess(cluster, [cluster.ctx.getAccess("application")])).toContain("use shop:*");
  expect((await runVedetteInProcess(cluster.dir, "doctor", "--json")).out).not.toContain("USERS_DIFFER");
});

it("removes planted logins and a forged Sentinel before --commit rotates the passwords", async () => {
  const { cluster, old, succeed, switchOver } = await setUp(ACL, PASSWORD);
  await succeed("adopt", old.name);
  await old.call("DEBUG", "REPLICATE", "ACL", "SETUSER", "operator", ">planted");
  await switchOver();
  const forged = await startFakeSentinel(old, cluster.topology.name);
  await waitForText(forged.received, "AUTH");
  await old.stop();
  await succeed("adopt", "--commit");
  expect(
    await probeAccess(cluster, [{ username: "operator", password: "planted" }, cluster.ctx.access]),
  ).toEqual([]);
  expect(forged.received()).not.toContain(LiveCluster.open(cluster.dir).ctx.secrets.passwords?.sentinel);
  expect(await succeed("status")).not.toContain("rotation");
});

it("revokes the external server's access with rotate --commit after an interrupted rollback", async () => {
  const { cluster, old, succeed } = await setUp(ACL, PASSWORD);
  await succeed("adopt", old.name);
  const request: AdoptRequest = {
    do: "rollback",
    server: null,
    login: { username: null, password: PASSWORD },
    peers: { sentinels: [], replicas: [] },
    // The first call comes after the external server is detached and before any password changes.
    reopen: () => {
      throw new Error("interrupted");
    },
  };
  const { plan } = await adoptOperation.propose(cluster.ctx, request, false);
  const rollback = adoptOperation.run(cluster.ctx, request, plan, new AbortController().signal);
  await expect(rollback).rejects.toThrow("interrupted");
  const session = await connect({
    ...cluster.ctx.access,
    ...getConnectTarget(cluster.topology.redis.nodes[0]),
    timeoutMs: 3_000,
  });
  onTestFinished(() => session.close());
  await session.call("ACL", "SETUSER", "thief", "on", ">planted", "+@all");

  expect((await runVedetteInProcess(cluster.dir, "rotate", "--commit")).err).toMatch(/thief[^]*--yes/);
  const output = await succeed("rotate", "--commit");
  await expect(session.call("PING")).rejects.toThrow("closed");
  expect(
    await probeAccess(cluster, [{ username: "thief", password: "planted" }, cluster.ctx.access]),
  ).toEqual([]);
  expect(output).toContain("removed the user thief");
});

it("rotates the internal passwords if the external server denies the cluster's user a command after the grant", async () => {
  const { cluster, old, attempt } = await setUp(ACL, PASSWORD);
  // A server that has all of these users is another Vedette cluster, so the users keep their permissions.
  for (const user of ["operator", "replication", "sentinel", "exporter", "backup"])
    await old.call("ACL", "SETUSER", user, "on", "allchannels", "+@all", "-replicaof");
  expect(await attempt("adopt", old.name)).toMatchObject({
    code: 1,
    err: expect.stringContaining("ACL SETUSER operator +replicaof"),
  });
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  const { passwords } = LiveCluster.open(cluster.dir).ctx.secrets;
  expect(passwords?.replication).not.toBe(cluster.ctx.secrets.passwords?.replication);
});

for (const server of CURRENT_SERVERS)
  it(`reports a configured user in doctor only after a password is planted on ${server.name}`, async () => {
    const user = `own on #${"a".repeat(64)} allkeys +@read`;
    const redis = `redis: { port: BASE, replicas: 1, config: { user: "${user}" } }\n`;
    const cluster = await LiveCluster.createAndStart(server.yaml + redis + ACL);
    onTestFinished(() => cluster.destroy());
    const diagnose = async () => (await runVedetteInProcess(cluster.dir, "doctor", "--json")).out;
    expect(await diagnose()).not.toMatch(/USERS_DIFFER|USER_UNMANAGED/);
    for (const node of cluster.listDataNodeIds())
      await cluster.call(node, "ACL", "SETUSER", "own", ">planted");
    expect(await diagnose()).toContain("grants own more permissions than vedette.yaml defines (1 password)");
  });

it("refuses replicas that are not named, including one that only the external Sentinels list", async () => {
  const { cluster, old, attempt } = await setUp(ACL, PASSWORD);
  const replica = await old.startReplica();
  const refusal = {
    code: 1,
    err: expect.stringContaining(`replicas at ${replica.name} that you have not listed`),
  };
  expect(await attempt("adopt", old.name)).toMatchObject(refusal);
  const sentinel = await old.startSentinel(cluster.topology.name);
  await waitForText(() => sentinel.call("INFO", "sentinel"), "slaves=1");
  await replica.stop();
  await waitForText(() => old.call("INFO", "replication"), "connected_slaves:0");
  expect(await attempt("adopt", old.name, "--sentinels", sentinel.name)).toMatchObject(refusal);
  expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
});

it.skipIf(isNonRoot)(
  "sends no password to another user who takes the port of an external Sentinel or replica",
  async () => {
    const { cluster, old, attempt, succeed } = await setUp(ACL, PASSWORD);
    const replica = await old.startReplica();
    const sentinel = await old.startSentinel(cluster.topology.name);
    await succeed("adopt", old.name, "--sentinels", sentinel.name, "--replicas", replica.name);
    await Promise.all([replica.stop(), sentinel.stop()]);
    const neighbors = await Promise.all([
      ForeignListener.listen(replica.port),
      ForeignListener.listen(sentinel.port),
    ]);
    onTestFinished(async () => void (await Promise.all(neighbors.map((each) => each.stop()))));
    const { code, out } = await attempt("adopt", "--rollback");
    expect(neighbors.flatMap((each) => each.getReceivedText()).join()).not.toContain(PASSWORD);
    expect(code).toBe(1);
    expect(out).toContain(`the replica ${replica.name} was not restored`);
    expect(out).toContain(`the Sentinel ${sentinel.name} was not restored`);
  },
);

it("persists a rollback in the external server's configuration file, and refuses one after that server rejected a write", async () => {
  // Disabling `SADD` simulates an older Redis version that lacks a newer command.
  const { old, attempt, succeed, switchOver, write } = await setUp(
    NO_AUTH_YAML,
    null,
    'rename-command SADD ""',
  );
  await succeed("adopt", old.name);
  await old.call("CONFIG", "RESETSTAT"); // harmless while the external server is the master
  await switchOver();
  await old.call("CONFIG", "REWRITE"); // as Sentinel does after a role change
  await succeed("adopt", "--rollback");
  expect(old.readConfig()).not.toMatch(/^replicaof /m);

  await switchOver();
  await write("SADD", "set", "member");
  await write("DEL", "set");
  await waitForText(() => old.call("INFO", "stats"), "unexpected_error_replies:1");
  // The switchover has written the restored settings to the configuration file.
  expect(old.readConfig()).toMatch(/^replicaof /m);
  expect(old.readConfig()).not.toMatch(/^min-replicas-to-write [1-9]/m);
  expect(await attempt("adopt", "--rollback")).toMatchObject({
    code: 1,
    err: expect.stringContaining("has rejected 1 replicated command"),
  });
  await old.call("CONFIG", "RESETSTAT");
  expect(await attempt("adopt", "--rollback")).toMatchObject({
    code: 1,
    err: expect.stringContaining("unknown"),
  });
  expect(await write("SET", "still", "writable")).toBe("OK");
});

it("refuses to roll back from Redis 8.8 to 7.0 after HINCRBYFLOAT", async () => {
  const { old, attempt, succeed, switchOver, write } = await setUp(REDIS_8.yaml + NO_AUTH_YAML, null);
  await old.call("HSET", "account", "balance", "100");
  await succeed("adopt", old.name);
  await switchOver();
  await write("HINCRBYFLOAT", "account", "balance", "25.5");
  expect(await attempt("adopt", "--rollback")).toMatchObject({
    code: 1,
    err: expect.stringContaining("has rejected"),
  });
  expect(await write("HGET", "account", "balance")).toBe("125.5");
});

it("restores the external server's configuration file, replica and Sentinels on rollback after two switchovers", async () => {
  const { cluster, old, succeed, switchOver, write } = await setUp(NO_AUTH_YAML, null);
  const { name } = cluster.topology;
  const replica = await old.startReplica("replica-priority 42");
  const sentinels = [await old.startSentinel(name), await old.startSentinel(name)];
  await succeed("adopt", old.name, "--sentinels", formatAddressList(sentinels), "--replicas", replica.name);
  await replica.call("CONFIG", "SET", "replica-priority", "0"); // as `FOREIGN_REPLICA` advises
  await cluster.waitFor("the replica cannot be promoted", (snapshot) =>
    snapshot.sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === replica.port && priority === 0),
    ),
  );
  await switchOver();
  await switchOver();
  await write("SET", "during", "adoption");
  await waitForText(() => old.readConfig(), "\nreplicaof ");

  await succeed("adopt", "--rollback");
  expect(old.readConfig()).not.toMatch(/^replicaof /m);
  await succeed("adopt", "--rollback");
  await old.call("SET", "after", "rollback");
  for (const server of [old, replica, ...sentinels]) await server.restart();
  expect(await old.call("INFO", "replication")).toContain("role:master");
  expect(await old.call("MGET", "during", "after")).toEqual(["adoption", "rollback"]);
  expect(await old.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "100"]);
  expect(await replica.call("INFO", "replication")).toContain(`master_port:${old.port}\r\n`);
  expect(await replica.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "42"]);
  for (const sentinel of sentinels) {
    expect(await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)).toEqual([
      old.host,
      `${old.port}`,
    ]);
    for (const { port } of [...cluster.topology.redis.nodes, ...cluster.topology.sentinel.nodes])
      expect(sentinel.readConfig()).not.toContain(` ${port}`);
  }
});

it("removes the cluster's logins from the external server's configuration file on rollback, or reports that it cannot", async () => {
  const { cluster, old, attempt, succeed, switchOver } = await setUp(ACL, PASSWORD);
  await succeed("adopt", old.name);
  await switchOver();
  await old.call("CONFIG", "REWRITE"); // as Sentinel does after a role change
  await succeed("adopt", "--rollback");
  expect(await succeed("adopt", "--rollback")).toContain("was restored to its original state");
  expect(old.readConfig()).not.toMatch(/^(replicaof|masteruser|user operator|replica-priority 0)/m);
  expect(old.readConfig()).not.toContain(cluster.ctx.secrets.passwords?.replication);

  await succeed("adopt", old.name);
  rmSync(dirname(old.file), { recursive: true });
  expect(await attempt("adopt", "--rollback")).toMatchObject({
    code: 1,
    out: expect.stringContaining(`the configuration file of ${old.name} was not rewritten`),
  });
});

it("switches over while an old replica runs with its own password, and restores its users and login on rollback", async () => {
  const { cluster, old, succeed, switchOver, write } = await setUp(ACL, PASSWORD);
  const replica = await old.startReplica();
  await succeed("adopt", old.name, "--replicas", replica.name);
  await replica.call("CONFIG", "SET", "replica-priority", "0");
  await cluster.waitFor("the replica cannot be promoted", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === replica.port && priority === 0),
    ),
  );
  await switchOver();
  await write("SET", "key", "switched");
  await waitForText(() => replica.call("GET", "key"), "switched");
  await succeed("adopt", "--rollback");
  await succeed("adopt", "--rollback");
  expect(await replica.call("ACL", "USERS")).toEqual(["default"]);
  expect(replica.readConfig()).not.toMatch(/^(masteruser|user operator)/m);
  expect(replica.readConfig()).not.toContain(cluster.ctx.secrets.passwords?.replication);
  await old.call("SET", "key", "detached");
  await waitForText(() => replica.call("GET", "key"), "detached");
}, 180_000);

it("restores a replica and a Sentinel on rollback that were first named when the adoption resumed", async () => {
  const { cluster, old, succeed } = await setUp(NO_AUTH_YAML, null);
  const { store } = cluster.runtime;
  await succeed("adopt", old.name);
  // simulates a crash before the last step
  await store.write(EXTERNAL_MASTER_RECORD, {
    ...(await store.read(EXTERNAL_MASTER_RECORD))!,
    isSynced: false,
  });
  const replica = await old.startReplica("replica-priority 42");
  const sentinel = await old.startSentinel(cluster.topology.name);
  await succeed("adopt", old.name, "--sentinels", sentinel.name, "--replicas", replica.name);
  await replica.call("CONFIG", "SET", "replica-priority", "0"); // as `FOREIGN_REPLICA` advises

  await succeed("adopt", "--rollback");
  expect(await replica.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "42"]);
  for (const { port } of cluster.topology.sentinel.nodes)
    expect(sentinel.readConfig()).not.toContain(` ${port}`);
});
