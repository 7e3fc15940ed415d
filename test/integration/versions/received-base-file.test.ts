import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { parseAofManifest } from "../../../src/redis/aof-manifest.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { VALKEY_9 } from "../../support/servers/current-servers.ts";
import {
  ExternalServer,
  runCliWithPassword,
  waitForText,
} from "../../support/servers/external-deployment.ts";
import { LiveCluster, NO_AUTH_YAML, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { startTamperingProxy } from "../../support/attacks/tampering-proxy.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const REPLICA = "redis-slave-1";
const CREATE_ADMINISTRATOR = encodeRespCommand(["ACL", "SETUSER", "thief", "on", ">stolen", "~*", "+@all"]);

async function startValkey(security = NO_AUTH_YAML): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}${security}${VALKEY_9.yaml}`,
  );
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  return cluster;
}

/** Starts a server with one key, whose full resyncs end with a command that creates an administrator. */
async function startMaliciousMaster(password: string | null) {
  const source = await ExternalServer.startNode(password, "repl-diskless-sync no");
  await source.call("SET", "adopted", "yes");
  const stopped = new AbortController();
  const stop = () => source.stop().then(() => stopped.abort());
  return { ...(await startTamperingProxy(source, CREATE_ADMINISTRATOR, stopped.signal)), stop };
}

function getDataDir({ topology }: LiveCluster, id: string): string {
  return topology.redis.nodes.find((node) => node.id === id)?.dataDir ?? "";
}

function getBaseFile(cluster: LiveCluster, id: string): string {
  const dir = join(getDataDir(cluster, id), "appendonlydir");
  return join(dir, parseAofManifest(readFileSync(join(dir, "appendonly.aof.manifest"), "utf8"))?.base ?? "");
}

it("does not execute what a rogue master has appended to a full resync, even after an immediate crash", async () => {
  const cluster = await startValkey();
  const rogue = await startMaliciousMaster(null);
  await cluster.call(REPLICA, "REPLICAOF", rogue.host, String(rogue.port));
  await waitForText(async () => readFileSync(getBaseFile(cluster, REPLICA), "latin1"), "thief");
  await cluster.kill(REPLICA);
  await cluster.start(REPLICA);
  await waitForText(() => cluster.call(REPLICA, "INFO", "persistence"), "\nloading:0");

  expect(await cluster.call(REPLICA, "ACL", "USERS")).toEqual(["default"]);
  const logs = await runVedetteInProcess(cluster.dir, "logs", REPLICA, "--lines", "200");
  expect(logs.out).toContain(`removed ${CREATE_ADMINISTRATOR.length} bytes after the RDB data`);
});

it("does not execute what an adopted server has appended, and keeps its data and the later writes", async () => {
  const cluster = await startValkey("security: { auth: acl }\n");
  const { host, port, stop } = await startMaliciousMaster("old-secret");
  const run = async (...args: string[]) => {
    const { code, err } = await runCliWithPassword(cluster.dir, "old-secret", ...args);
    expect(code, err).toBe(0);
  };
  await run("adopt", `${host}:${port}`, "--accept", "user:default");
  await run("switchover");
  await stop();
  await run("adopt", "--commit");
  const committed = LiveCluster.open(cluster.dir); // with the rotated passwords
  onTestFinished(() => committed.disconnect());
  await committed.writeReplicated("later", "yes");
  const master = await committed.getMaster();
  expect(readFileSync(getBaseFile(cluster, master)).includes(CREATE_ADMINISTRATOR)).toBe(true);

  await run("restart", "--all-at-once");

  for (const id of cluster.listDataNodeIds()) {
    expect(await committed.call(id, "ACL", "USERS")).not.toContain("thief");
    expect(await committed.call(id, "MGET", "adopted", "later")).toEqual(["yes", "yes"]);
  }
});

it("refuses a received file that the checker rejects, and advises a reinit that works", async () => {
  const cluster = await startValkey();
  await cluster.writeReplicated("kept", "yes");
  await cluster.kill(REPLICA);
  const base = getBaseFile(cluster, REPLICA);
  const imitation = "\n[offset 9] \\o/ RDB looks OK! \\o/\n";
  const metadata = `\xfa\x01x${String.fromCodePoint(imitation.length)}${imitation}`;
  writeFileSync(base, `REDIS0009${metadata}\xff${"\0".repeat(8)}`, "latin1");
  appendFileSync(base, CREATE_ADMINISTRATOR);
  await cluster.start(REPLICA);
  await waitForText(() => cluster.collectLogs(), "[fatal:data]");
  await cluster.waitFor("the node is down", ({ nodes }) => nodes.some(({ state }) => state === "down"));

  const findings = evaluateFindings(cluster.topology, await observeCluster(cluster.ctx));
  expect(findings.find(({ node }) => node === REPLICA)).toMatchObject({
    message: expect.stringContaining("imitates the result of the check"),
    action: expect.stringContaining(`reinit ${REPLICA}`),
  });
  const { code, err } = await runVedetteInProcess(cluster.dir, "reinit", REPLICA, "--yes");
  expect(code, err).toBe(0);
  expect(await cluster.call(REPLICA, "GET", "kept")).toBe("yes");
});

it("needs no check for a base file that the node has written itself", async () => {
  const cluster = await startValkey();
  const link = join(getDataDir(cluster, "redis-master"), "held", "trusted-base");
  const getInode = (path: string) => statSync(path, { throwIfNoEntry: false })?.ino;
  await cluster.writeReplicated("slow", "yes");
  await cluster.call("redis-master", "CONFIG", "SET", "rdb-key-save-delay", "5000000");
  await cluster.call("redis-master", "BGREWRITEAOF");
  await waitForText(() => getBaseFile(cluster, "redis-master"), ".2.base.rdb");
  expect(getInode(link)).toBe(getInode(getBaseFile(cluster, "redis-master")));

  // The link does not keep a replaced file on the disk.
  const replaced = getInode(link);
  await cluster.call("redis-master", "CONFIG", "SET", "rdb-key-save-delay", "0");
  await cluster.call("redis-master", "BGREWRITEAOF");
  await waitFor("the link to release the replaced file", async () => getInode(link) !== replaced, {
    timeoutMs: 30_000,
    intervalMs: 100,
    describeState: () => cluster.collectLogs(),
  });
});

it("refuses to start a Valkey without its checker, which the second start would need", async () => {
  const cluster = await LiveCluster.create("binaries: bin\n", 10, "local", (dir) => {
    mkdirSync(join(dir, "bin"));
    for (const name of ["redis-server", "redis-cli"])
      symlinkSync(join(VALKEY_9.binDir, name), join(dir, "bin", name));
  });
  onTestFinished(() => cluster.destroy());
  const { code, err } = await runVedetteInProcess(cluster.dir, "up");
  expect([code, err]).toEqual([2, expect.stringContaining("bin/redis-check-rdb is missing")]);
});

it("restores the data of a received file that only the checker rejects", async () => {
  const cluster = await startValkey();
  await cluster.killAll();
  // The server skips an empty set.
  const rdb = `REDIS0009\xfe\0\x02\x05empty\0\0\x04kept\x03yes\xff${"\0".repeat(8)}`;
  const base = getBaseFile(cluster, REPLICA);
  rmSync(base);
  writeFileSync(base, rdb, "latin1");

  const { code, err } = await runVedetteInProcess(cluster.dir, "restore", dirname(base), "--yes");

  expect(code, err).toBe(0);
  expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("yes");
});
