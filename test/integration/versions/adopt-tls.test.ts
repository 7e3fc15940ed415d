import { hash, randomUUID } from "node:crypto";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { getTlsFiles } from "../../../src/config/settings/security-settings.ts";
import { listAllNodes } from "../../../src/config/topology.ts";
import { withLease } from "../../../src/engine/context.ts";
import { rollBackAdoption } from "../../../src/features/adopt/adoption-rollback.ts";
import { readCurrentCredentials } from "../../../src/data/catalog/save-credentials.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";
import { issueCertificateChain, writeCertificateFiles } from "../../support/tls/certificate-chain.ts";
import {
  formatAddressList,
  runCliWithPassword,
  waitForText,
} from "../../support/servers/external-deployment.ts";
import { LiveCluster, ONE_SENTINEL_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { OLD_PASSWORD, TlsDeployment } from "../../support/servers/tls-deployment.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";

const SMALL_YAML = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`;
const OLD_USER = `shop on #${hash("sha256", "secret")} ~* &* +@all`;

async function startCluster(yaml: string, prepareDir?: (dir: string) => void) {
  const cluster = await LiveCluster.create(yaml, 10, "local", prepareDir);
  onTestFinished(() => cluster.destroy());
  await cluster.up({ supervisor: true });
  const caFile = getTlsFiles(cluster.topology.security.tls!, "client").ca;
  const run = (...args: string[]) => runCliWithPassword(cluster.dir, OLD_PASSWORD, ...args);
  const runOk = async (...args: string[]) => {
    const { code, out, err } = await run(...args);
    expect(code, out + err).toBe(0);
    return out;
  };
  /** Returns the distinct answers of all nodes and Sentinels. */
  const listTrust = async (old: TlsDeployment) => [
    ...new Set(
      await Promise.all(listAllNodes(cluster.topology).map((node) => old.isTrustedBy(node, caFile))),
    ),
  ];
  return { cluster, caFile, run, runOk, listTrust };
}

it("moves a deployment with another CA, client certificates, a user, a replica and Sentinels, and loses no write", async () => {
  const port = await reserveTestPorts(1);
  const { cluster, caFile, run, runOk, listTrust } = await startCluster(
    `redis: { port: BASE, replicas: 1, config: { user: ["${OLD_USER}"] } }
proxy: { writePort: ${port}, readPort: off }
security: { auth: acl, tls: on }\n`,
  );
  const { name } = cluster.topology;
  const ownCa = readFileSync(caFile, "utf8");
  const old = await TlsDeployment.start({ lines: [`user ${OLD_USER}`] });
  const { master } = old;
  const replica = await master.startReplica();
  old.replicas.push(replica);
  old.sentinels.push(await master.startSentinel(name), await master.startSentinel(name));
  await master.call("SET", "from", "before");
  const peers = [
    "--replicas",
    formatAddressList(old.replicas),
    "--sentinels",
    formatAddressList(old.sentinels),
  ];
  const adopt = ["adopt", master.name, ...peers, "--ca", old.rootFile];

  const refusal = await run(...adopt, "--dry-run");
  expect(refusal.code).toBe(1);
  expect(refusal.out).toContain("the cluster must trust Example Root until the adoption ends");
  expect(refusal.out).toContain(`the old servers and Sentinels must trust ${name} CA`);
  expect(refusal.out.match(/certificate: valid; trusts the cluster: NO/g)).toHaveLength(4);
  await old.followTrustAdvice(refusal.err);
  expect(await runOk(...adopt, "--dry-run")).toContain("add the old servers' CA");
  expect(await listTrust(old)).toEqual([false]);

  await runOk(...adopt);
  expect(await listTrust(old)).toEqual([true]);
  // Like a client that has the cluster's present CA file.
  const client = LiveCluster.open(cluster.dir);
  onTestFinished(() => client.disconnect());
  const proxy = { host: "127.0.0.1", port };
  const shop = { ...client.ctx.access, username: "shop", password: "secret" };
  const readThroughProxy = () => tryNodeCommand({ ...proxy, connectAddress: proxy }, shop, ["GET", "from"]);
  expect(await readThroughProxy()).toBe("before");
  const status = JSON.parse((await run("status", "--json")).out) as StatusJson;
  expect(status.writes.endpoints.map(({ ok }) => ok)).toEqual([true, true]);
  const writer = new TrackingWriter(client).start();
  onTestFinished(() => writer.stop());
  await writer.waitForWrite();
  await replica.call("CONFIG", "SET", "replica-priority", "0");
  const switchOver = async () => {
    await client.waitFor("the Sentinels would not promote the old replica", ({ sentinels }) =>
      sentinels.every(({ replicas }) =>
        replicas.some((each) => each.port === replica.port && each.priority === 0),
      ),
    );
    const marker = randomUUID();
    await runOk("switchover");
    await writer.waitForWrite();
    await waitForText(() => master.call("INFO", "replication"), "master_link_status:up");
    const newMaster = (await client.waitForConvergence()).master;
    await client.call(newMaster?.node ?? "", "SET", "switchover", marker);
    await waitForText(() => replica.call("GET", "switchover"), marker);
    for (const sentinel of old.sentinels)
      await waitForText(
        () => sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name),
        `${newMaster?.port}`,
      );
  };
  await switchOver();
  await client.waitFor("the Sentinels would not promote the old master", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some((each) => each.port === master.port && each.priority === 0),
    ),
  );
  await runOk("adopt", "--rollback");
  await writer.waitForWrite();
  expect(await master.call("ROLE")).toContain("master");
  await switchOver();
  await writer.stop();

  await old.stop();
  // The commit rotates the internal passwords, but not the application's.
  const duringCommit = new TrackingWriter(client, "c:").start();
  onTestFinished(() => duringCommit.stop());
  await runOk("adopt", "--commit");
  await duringCommit.waitForWrite();
  await duringCommit.stop();
  const committed = LiveCluster.open(cluster.dir);
  onTestFinished(() => committed.disconnect());
  expect(await writer.findLostWrites(true, committed)).toEqual([]);
  expect(await duringCommit.findLostWrites(true, committed)).toEqual([]);
  expect(duringCommit.failureCount).toBe(0);
  expect(readFileSync(caFile, "utf8")).toBe(ownCa);
  expect(await listTrust(old)).toEqual([false]);
  expect(await old.isTrustedBy(proxy, caFile)).toBe(false);
  expect(await readThroughProxy()).toBe("before");
  await runOk("health");
}, 400_000);

it("keeps the old CA through a renewal and a restart, and drops it in a detach that is interrupted", async () => {
  const { cluster, caFile, run, runOk, listTrust } = await startCluster(
    `${SMALL_YAML}security: { auth: acl, tls: on, clientCertificates: required }\n`,
  );
  const ownCa = readFileSync(caFile, "utf8");
  const old = await TlsDeployment.start({ tlsLines: ["tls-auth-clients no"] });
  const adopt = ["adopt", old.master.name, "--ca", old.rootFile];
  const { err } = await run(...adopt);
  expect(err).toContain("--accept tls-trust");
  await old.followTrustAdvice(err);
  await runOk(...adopt, "--accept", "tls-trust");
  await runOk("certs", "renew");
  await runOk("down");
  await runOk("up");
  await old.master.call("SET", "after", "restart");
  const adopting = LiveCluster.open(cluster.dir);
  onTestFinished(() => adopting.disconnect());
  await waitForText(() => adopting.call("redis-master", "GET", "after"), "restart");
  // A cluster that is recovered from a backup must not trust the old CA.
  expect((await readCurrentCredentials(adopting.ctx)).ca).toMatchObject({ cert: ownCa });

  const report = (line: string) => {
    if (line.includes("redis-sentinel-1 started")) throw new Error("interrupted");
  };
  const ctx = { ...adopting.ctx, report };
  await expect(
    withLease(ctx, "adopt", "change", (lease) => rollBackAdoption(ctx, lease, NO_CREDENTIALS)),
  ).rejects.toThrow("could not");
  expect(readFileSync(caFile, "utf8")).toBe(ownCa);
  await runOk("adopt", "--rollback");
  expect(await listTrust(old)).toEqual([false]);
  expect(await old.master.call("ACL", "USERS")).toEqual(["default"]);
}, 300_000);

it("leaves a supplied CA file to the operator, and says what to add and to remove", async () => {
  const chain = await issueCertificateChain();
  const certificates = "certificates: { ca: ca.crt, cert: redis.crt, key: redis.key }";
  const { cluster, run, runOk, listTrust } = await startCluster(
    `${SMALL_YAML}security: { auth: acl, tls: on, clientCertificates: required, ${certificates} }\n`,
    (dir) => writeCertificateFiles(dir, chain),
  );
  const caFile = join(cluster.dir, "ca.crt");
  const sameCa = await TlsDeployment.start({ chain: await chain.renew(), tlsLines: ["tls-auth-clients no"] });
  expect(await runOk("adopt", sameCa.master.name, "--dry-run")).not.toContain("the cluster must trust");

  const old = await TlsDeployment.start({ chain: await issueCertificateChain({ rootName: "Old Root" }) });
  const { err } = await run("adopt", old.master.name);
  expect(err.replaceAll(/\s+/g, " ")).toContain(`append the old servers' root CA to ${caFile}, and run`);
  await old.followTrustAdvice(err);
  appendFileSync(caFile, old.chain.root);
  await runOk("certs", "renew");
  await runOk("adopt", old.master.name);
  await runOk("switchover");
  await waitForText(() => old.master.call("INFO", "replication"), "master_link_status:up");
  await old.stop();
  expect(await runOk("adopt", "--commit")).toContain(`still trusts Old Root: remove it from ${caFile}`);
  writeFileSync(caFile, chain.root);
  await runOk("certs", "renew");
  expect(await listTrust(old)).toEqual([false]);
}, 300_000);

it("adopts another Vedette cluster, whose CA has the same name", async () => {
  const yaml = `${SMALL_YAML}security: { auth: acl, tls: on }\n`;
  const rename = (dir: string) => {
    const file = join(dir, "vedette.yaml");
    writeFileSync(file, readFileSync(file, "utf8").replace(/^name: .*/, "name: shop"));
  };
  const [old, next] = [await startCluster(yaml, rename), await startCluster(yaml, rename)];
  await old.cluster.writeReplicated("from", "before");
  appendFileSync(old.caFile, readFileSync(next.caFile));
  await old.runOk("certs", "renew");
  const { redis, sentinel } = old.cluster.topology;
  const [master, ...replicas] = redis.nodes;
  const peers = ["--replicas", formatAddressList(replicas), "--sentinels", formatAddressList(sentinel.nodes)];
  const options = [...peers, "--ca", old.caFile, "--user", "operator", "--accept", "user:app"];
  const password = old.cluster.ctx.access.password;
  const adopted = await runCliWithPassword(
    next.cluster.dir,
    password,
    "adopt",
    formatAddressList([master]),
    ...options,
  );
  expect(adopted.code, adopted.out + adopted.err).toBe(0);
  expect(await next.cluster.call("redis-master", "GET", "from")).toBe("before");
}, 300_000);
