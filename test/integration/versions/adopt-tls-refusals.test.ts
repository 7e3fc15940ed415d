import { once } from "node:events";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import type { Address } from "../../../src/cluster/snapshot.ts";
import { getTlsFiles } from "../../../src/config/settings/security-settings.ts";
import type { PreflightRefusalJson } from "../../../src/features/upgrade/preflight/render-preflight.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import {
  issueCertificateChain,
  SUPPLIED_CERTIFICATE_YAML,
  writeCertificateFiles,
} from "../../support/tls/certificate-chain.ts";
import {
  ExternalServer,
  runCliWithPassword,
  waitForText,
} from "../../support/servers/external-deployment.ts";
import { LiveCluster, ONE_SENTINEL_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { OLD_PASSWORD, TlsDeployment } from "../../support/servers/tls-deployment.ts";

const SMALL_YAML = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`;
const HOUR_MS = 3_600_000;

/** Relays connections to a server, and records what the clients send. */
async function startTap(server: Address): Promise<{ name: string; sent: () => string }> {
  let sent = "";
  const tap = createServer((client) => {
    const upstream = connect(server.port, server.host).on("error", () => client.destroy());
    client.on("error", () => upstream.destroy()).on("data", (bytes) => (sent += bytes.toString("latin1")));
    client.pipe(upstream).pipe(client);
  }).listen(0, "127.0.0.1");
  await once(tap, "listening");
  onTestFinished(() => void tap.close());
  return { name: `127.0.0.1:${(tap.address() as AddressInfo).port}`, sent: () => sent };
}

function editConfig({ dir }: LiveCluster, from: string, to: string): void {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
}

describe("the TLS preflight of an adoption", () => {
  let cluster: LiveCluster;

  beforeAll(async () => {
    cluster = await LiveCluster.createAndStart(`${SMALL_YAML}security: { auth: acl, tls: on }\n`);
  }, 60_000);
  afterAll(() => cluster?.destroy());

  const readClusterCa = () => readFileSync(getTlsFiles(cluster.topology.security.tls!, "client").ca, "utf8");
  const dryRun = (...args: string[]) =>
    runCliWithPassword(cluster.dir, OLD_PASSWORD, "adopt", ...args, "--dry-run");

  /** Starts an old master that trusts the cluster. */
  async function startTrusting(options: Parameters<typeof TlsDeployment.start>[0] = {}) {
    const old = await TlsDeployment.start(options);
    appendFileSync(join(old.dir, "ca.crt"), readClusterCa());
    await old.master.call("CONFIG", "SET", "tls-ca-cert-file", join(old.dir, "ca.crt"));
    return old;
  }

  /** Expects a refusal that changes nothing. The password is wrong, so the server would log any attempt with it. */
  async function getRefusal(server: ExternalServer, ...args: string[]) {
    const before = readClusterCa();
    const { code, out, err } = await runCliWithPassword(
      cluster.dir,
      "wrong",
      "adopt",
      server.name,
      ...args,
      "--json",
    );
    expect(code, err).toBe(1);
    expect(await server.call("ACL", "LOG")).toEqual([]);
    expect(await cluster.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
    expect(readClusterCa()).toBe(before);
    const { tls, blockers } = (JSON.parse(out) as PreflightRefusalJson).preflight;
    return { ...tls?.servers[0], text: blockers.map(({ reason, fix }) => `${reason}: ${fix}`).join("\n") };
  }

  it("names an untrusted certificate without sending a password, and passes with the right --ca", async () => {
    const old = await startTrusting();
    const untrusted = { certificate: "untrusted", text: expect.stringMatching(/Example Issuing.*--ca FILE/) };
    expect(await getRefusal(old.master)).toMatchObject(untrusted);
    const otherCa = join(old.dir, "other.crt");
    for (const pem of [(await issueCertificateChain()).root, old.chain.intermediate]) {
      writeFileSync(otherCa, pem);
      expect(await getRefusal(old.master, "--ca", otherCa)).toMatchObject(untrusted);
    }
    expect(await dryRun(old.master.name, "--ca", old.rootFile)).toMatchObject({ code: 0 });
  });

  it.each([
    ["expired", { notAfter: Date.now() - HOUR_MS }, /redis.example.com in the chain of .* expired on/],
    [
      "expired",
      { intermediateExpiresAt: Date.now() - HOUR_MS },
      /Example Issuing in the chain of .* expired on/,
    ],
    ["not-yet-valid", { notBefore: Date.now() + HOUR_MS }, /is not valid before/],
    ["wrong-address", { hosts: ["redis.example.com"] }, /does not list that address, only redis.example.com/],
  ] as const)(
    "names a certificate that is %s (%o), and passes after its replacement",
    async (certificate, options, text) => {
      const valid = await issueCertificateChain();
      const old = await startTrusting({
        chain: await valid.renew(options),
        tlsLines: ["tls-auth-clients no"],
      });
      const args = ["--ca", old.rootFile, "--accept", "tls-trust"];
      expect(await getRefusal(old.master, ...args)).toMatchObject({
        certificate,
        text: expect.stringMatching(text),
      });
      writeCertificateFiles(old.dir, valid);
      await old.master.call("CONFIG", "SET", "tls-cert-file", join(old.dir, "redis.crt"));
      expect(await dryRun(old.master.name, ...args)).toMatchObject({ code: 0 });
    },
  );

  it.each([
    ["TLSv1.2", "yes"],
    ["TLSv1.2", "optional"],
    ["TLSv1.3", "optional"],
  ])(
    "names a %s server with tls-auth-clients %s that rejects the nodes, and passes after the advice",
    async (protocol, mode) => {
      const old = await TlsDeployment.start({
        tlsLines: [`tls-protocols ${protocol}`, `tls-auth-clients ${mode}`],
      });
      const { trustsCluster, text } = await getRefusal(old.master, "--ca", old.rootFile);
      expect(trustsCluster).toBe(false);
      await old.followTrustAdvice(text);
      expect(await dryRun(old.master.name, "--ca", old.rootFile)).toMatchObject({ code: 0 });
    },
  );

  it("sends no password to a plaintext port", async () => {
    const server = await ExternalServer.startNode(OLD_PASSWORD);
    expect(await getRefusal(server)).toMatchObject({
      certificate: "none",
      text: expect.stringContaining("tls-port"),
    });
  });

  it("refuses a master or replica that would replicate in plaintext, and passes after the advice", async () => {
    const old = await startTrusting();
    const { master } = old;
    const plainPort = String(await reserveTestPorts(1));
    await master.call("CONFIG", "SET", "tls-replication", "no", "port", plainPort);
    expect((await dryRun(master.name, "--ca", old.rootFile)).err).toContain(
      `${master.name} has tls-replication no`,
    );
    await master.call("CONFIG", "SET", "tls-replication", "yes");
    const replica = await master.startReplica();
    await replica.call(
      "CONFIG",
      "SET",
      "tls-replication",
      "no",
      "replica-announce-port",
      String(replica.port),
    );
    await replica.call("REPLICAOF", master.host, plainPort);
    await waitForText(() => replica.call("INFO", "replication"), "master_link_status:up");
    const args = [master.name, "--ca", old.rootFile, "--replicas", replica.name];
    expect((await dryRun(...args)).err).toContain(`${replica.name} has tls-replication no`);
    await replica.call("CONFIG", "SET", "tls-replication", "yes");
    await replica.call("REPLICAOF", master.host, String(master.port));
    expect(await dryRun(...args)).toMatchObject({ code: 0 });
  });

  it.each([
    ["missing.crt", "no such file"],
    ["redis.key", "contains no PEM certificate"],
  ])("rejects --ca %s as a usage error", async (file, reason) => {
    const old = await TlsDeployment.start();
    const { code, err } = await dryRun(old.master.name, "--ca", join(old.dir, file));
    expect([code, err.replaceAll(/\s+/g, " ")]).toEqual([2, expect.stringContaining(reason)]);
  });
});

it("sends no plaintext password to a TLS port, and adopts a server-only certificate after each piece of advice", async () => {
  const cluster = await LiveCluster.createAndStart(`${SMALL_YAML}security: { auth: acl, tls: off }\n`);
  onTestFinished(() => LiveCluster.open(cluster.dir).destroy());
  const run = (...args: string[]) => runCliWithPassword(cluster.dir, OLD_PASSWORD, ...args);
  const chain = await issueCertificateChain({ usages: ["server"] });
  const old = await TlsDeployment.start({ chain, tlsLines: ["tls-auth-clients no"] });
  const tap = await startTap(old.master);
  expect((await run("adopt", tap.name)).err).toMatch(
    /accepts only TLS[^]*security.tls[^]*restart --all-at-once/,
  );
  expect(tap.sent()).not.toContain(OLD_PASSWORD);
  editConfig(cluster, "tls: off", "tls: on");
  expect(await run("restart", "--all-at-once")).toMatchObject({ code: 0 });

  const adopt = ["adopt", old.master.name, "--ca", old.rootFile];
  const { err } = await run(...adopt);
  expect(err).toMatch(/does not allow clientAuth[^]*security.clientCertificates/);
  await old.followTrustAdvice(err);
  editConfig(cluster, "tls: on", "tls: on, clientCertificates: off");
  for (const args of [["up"], [...adopt, "--accept", "tls-trust"], ["switchover"]]) {
    const result = await run(...args);
    expect(result.code, result.out + result.err).toBe(0);
  }
  await waitForText(() => old.master.call("INFO", "replication"), "master_link_status:up");
}, 240_000);

it("names a supplied server-only certificate that the old server rejects, and passes after the advice", async () => {
  const chain = await issueCertificateChain({ usages: ["server"] });
  const yaml = SMALL_YAML + SUPPLIED_CERTIFICATE_YAML;
  const cluster = await LiveCluster.create(yaml, 10, "local", (dir) => writeCertificateFiles(dir, chain));
  onTestFinished(() => cluster.destroy());
  await cluster.up();
  const { master } = await TlsDeployment.start({
    chain: await chain.renew(),
    tlsLines: ["tls-auth-clients optional"],
  });
  const dryRun = () => runCliWithPassword(cluster.dir, OLD_PASSWORD, "adopt", master.name, "--dry-run");
  expect((await dryRun()).err).toMatch(/does not allow clientAuth[^]*tls-auth-clients no/);
  await master.call("CONFIG", "SET", "tls-auth-clients", "no");
  expect(await dryRun()).toMatchObject({ code: 0 });
}, 120_000);
