import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { buildCertificateReports } from "../../src/features/security/certificate-operations.ts";
import { NO_CREDENTIALS } from "../../src/redis/access.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { ATTACKS } from "../support/attacks/attacks.ts";
import { runVedetteInProcess, runVedetteSync } from "../support/cli.ts";
import { importAuxServiceImages } from "../support/docker/docker-image.ts";
import {
  startDockerCluster,
  setUpDockerEngine,
  allocateTestSubnet,
  SMALL_CLUSTER_YAML,
} from "../support/docker/docker-setup.ts";
import { reserveTestPorts, LiveCluster, NO_AUTH_YAML } from "../support/live-cluster.ts";
import { tryNodeCommand, sendPlaintextProbe, listClusterSecrets } from "../support/attacks/access-probes.ts";
import { ACCESS_LEVELS, THREAT_MATRIX } from "../support/attacks/threat-model.ts";
import { ProxiedWriter, TrackingWriter } from "../support/load/tracking-writer.ts";
import { waitFor } from "../support/wait-timeout.ts";

const BILLING = { username: "billing", password: "0123456789abcdef0123456789abcdef" };
const USERS = `{ billing: { rules: "~billing:* +@default", passwordCommand: "echo ${BILLING.password}" } }`;
const SECURITY = `security: { auth: acl, tls: on, clientCertificates: required, application: { keys: ["shop:*"] }, users: ${USERS} }`;

/** The attackers whose attacks work the same way against containers as against local processes. */
const ATTACKERS = [
  "an attacker on another host",
  "an attacker with a local account on a node's host",
  "an attacker with the application's credentials",
  "an attacker with an exporter's credentials",
] as const;

describe("Docker runtime with ACL users and TLS", () => {
  const dockerEnv = setUpDockerEngine();
  let cluster: LiveCluster;
  const runCli = (...args: string[]) => runVedetteSync(cluster.dir, ...args, "--runtime", "docker");
  const reopenCluster = () => LiveCluster.open(cluster.dir, "docker");

  beforeAll(async () => {
    cluster = await startDockerCluster(SECURITY);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
  });
  afterAll(async () => cluster?.destroy());

  const isHealthy = async (node: string) =>
    (await dockerEnv
      .engine()
      .docker("inspect", "-f", "{{.State.Health.Status}}", `${cluster.topology.name}-${node}`)) === "healthy";

  it("rejects plaintext and unauthenticated clients while the health checks pass", async () => {
    for (const node of listAllNodes(cluster.topology)) {
      expect(await sendPlaintextProbe(node)).not.toMatch(/PONG|redis_version|NOAUTH/);
      expect(await tryNodeCommand(node, NO_CREDENTIALS)).toMatch(/refused/);
      expect(await tryNodeCommand(node, { ...NO_CREDENTIALS, tls: cluster.ctx.access.tls })).toMatch(
        /NOAUTH/,
      );
      expect(await tryNodeCommand(node, cluster.ctx.access)).toBe("PONG");
      expect(await tryNodeCommand(node, { ...cluster.ctx.access, ...BILLING })).toBe("PONG");
      await waitFor(`the container of ${node.id} to be healthy`, () => isHealthy(node.id), {
        timeoutMs: 60_000,
        intervalMs: 200,
      });
    }
  });

  it("logs no errors while idle, and asks for no restart", async () => {
    const readLog = ({ id }: { id: string }) =>
      dockerEnv.engine().docker("logs", `${cluster.topology.name}-${id}`);
    const readLogs = async () => (await Promise.all(listAllNodes(cluster.topology).map(readLog))).join("\n");
    const before = await readLogs();
    await sleep(15_000); // allow-sleep: nothing may happen during this time
    runCli("doctor");
    expect(runCli("top", "--census")).toMatchObject({
      code: 0,
      out: expect.stringContaining("key census of"),
    });
    expect(runCli("up")).toMatchObject({ code: 0, err: expect.not.stringContaining("restart") });
    expect(before).toContain("Ready to accept connections");
    expect((await readLogs()).match(/.*error.*/gi)).toEqual(before.match(/.*error.*/gi));
  });

  it.each(ATTACKERS)("gives %s the same access as on the local runtime", async (attacker) => {
    await cluster.writeReplicated("confidential", "secret value");
    const expectedAccess = ACCESS_LEVELS[THREAT_MATRIX[attacker]["acl and tls"]];
    expect(await ATTACKS[attacker](cluster, "acl and tls")).toEqual(expectedAccess);
  });

  it("connects as the operator user with redis-cli in a separate container", () => {
    const result = runVedetteSync(
      cluster.dir,
      "connect-master",
      "--runtime",
      "docker",
      "--",
      "ACL",
      "WHOAMI",
    );
    expect([result.code, result.out.trim()], result.err).toEqual([0, "operator"]);
  });

  it("fails over, rejoins the old master and takes a backup", async () => {
    const result = runCli("test-failover", "--yes");
    expect(result.code, result.out + result.err).toBe(0);
    await cluster.waitForConvergence();
    const backup = runCli("backup");
    expect(backup.code, backup.err).toBe(0);
  });

  it("rotates passwords and renews certificates without errors for a writing client", async () => {
    const oldAccess = cluster.ctx.access;
    const writer = new TrackingWriter(cluster, "shop:").start();
    await writer.waitForWrite();
    const failures = writer.failureCount;
    for (const command of [
      ["rotate", "password"],
      ["certs", "renew"],
    ]) {
      const result = runCli(...command);
      expect(result.code, result.err).toBe(0);
    }
    await writer.waitForWrite();
    await writer.stop();
    expect(writer.failureCount).toBe(failures);
    cluster = reopenCluster();
    await cluster.waitForConvergence();
    for (const node of listAllNodes(cluster.topology)) {
      expect(await tryNodeCommand(node, { ...cluster.ctx.access, password: oldAccess.password })).toMatch(
        /WRONGPASS/,
      );
      await waitFor(`the container of ${node.id} to be healthy`, () => isHealthy(node.id), {
        timeoutMs: 60_000,
        intervalMs: 200,
      });
    }
    for (const { owner, notAfter: end, servedUntil } of await buildCertificateReports(cluster.ctx))
      if (owner !== "ca" && owner !== "client") expect([owner, servedUntil]).toEqual([owner, end]);
    const failover = runCli("test-failover", "--yes");
    expect(failover.code, failover.out + failover.err).toBe(0);
    await cluster.waitForConvergence();
  });

  it("exposes no secret in docker inspect, logs, process arguments or files that other users can read", async () => {
    const secrets = listClusterSecrets(cluster);
    const containsSecret = (text: string) => secrets.some((secret) => text.includes(secret));
    for (const { id } of listAllNodes(cluster.topology)) {
      const name = `${cluster.topology.name}-${id}`;
      for (const command of ["inspect", "logs", "top"])
        expect(containsSecret(await dockerEnv.engine().docker(command, name)), `${command} ${id}`).toBe(
          false,
        );
    }
    // The files that containers mount are world-readable, so only the owner may enter the state directory.
    expect(statSync(cluster.topology.stateDir).mode & 0o077).toBe(0);
    for (const name of readdirSync(cluster.dir))
      if (statSync(join(cluster.dir, name)).isFile())
        expect(containsSecret(readFileSync(join(cluster.dir, name), "utf8")), name).toBe(false);
  });

  it("enables ACL users and then TLS on an open cluster without losing writes", async () => {
    await importAuxServiceImages(dockerEnv.engine());
    const proxyPort = await reserveTestPorts(1);
    const unsecured = await startDockerCluster(
      `${SMALL_CLUSTER_YAML}${NO_AUTH_YAML}proxy: { writePort: ${proxyPort}, readPort: off }\n`,
    );
    try {
      const editConfig = (from: string, to: string) => {
        const file = join(unsecured.dir, "vedette.yaml");
        writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
      };
      await unsecured.waitForConvergence();
      let secured = unsecured;
      for (const [from, to] of [
        ["auth: off", "auth: acl"],
        ["auth: acl", "auth: acl, tls: on"],
      ] as const) {
        const writers = [
          new TrackingWriter(secured, `${to}:`),
          new ProxiedWriter(secured, `proxy ${to}:`, proxyPort),
        ];
        onTestFinished(async () => void (await Promise.all(writers.map((writer) => writer.stop()))));
        for (const writer of writers) await writer.start().waitForWrite();
        editConfig(from, to);
        expect(await runVedetteInProcess(unsecured.dir, "up")).toMatchObject({
          code: 2,
          err: expect.stringMatching(/nothing was changed[^]*restart --all-at-once/),
        });
        for (const command of [["status"], ["backup"], ["restart", "--all-at-once", "--yes"]]) {
          const { code, out, err } = await runVedetteInProcess(unsecured.dir, ...command);
          expect(code, out + err).toBe(0);
        }
        for (const writer of writers) await writer.stop();
        secured = LiveCluster.open(unsecured.dir, "docker");
        await secured.waitForConvergence();
        for (const writer of writers) expect(await writer.findLostWrites(true, secured)).toEqual([]);
      }
      for (const node of listAllNodes(secured.topology)) {
        expect(await tryNodeCommand(node, { ...NO_CREDENTIALS, tls: secured.ctx.access.tls })).toMatch(
          /NOAUTH/,
        );
        expect(await tryNodeCommand(node, secured.ctx.access)).toBe("PONG");
      }
      const proxied = new ProxiedWriter(secured, "secured:", proxyPort).start();
      onTestFinished(() => proxied.stop());
      await proxied.waitForWrite();
      // Restart the container through Docker alone, without Vedette.
      const master = await secured.getMaster();
      await dockerEnv.engine().docker("restart", `${secured.topology.name}-${master}`);
      await secured.waitForConvergence();
    } finally {
      await unsecured.destroy();
    }
  });

  it("starts from the output of `vedette render` and fails over with Sentinel alone", async () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-compose-"));
    const port = await reserveTestPorts(10);
    writeFileSync(
      join(dir, "vedette.yaml"),
      `name: sealed${port}
runtime: docker
monitoring: off
docker: { subnet: ${allocateTestSubnet()} }
redis: { port: ${port} }
sentinel: { port: ${port + 5}, downAfter: 1500ms, failoverTimeout: 5s }
${SECURITY}
`,
    );
    const runCompose = (...args: string[]) => dockerEnv.engine().compose(dir, ...args);
    try {
      const rendered = runVedetteSync(dir, "render");
      expect(rendered.code, rendered.err).toBe(0);
      const cluster = LiveCluster.open(dir, "docker");
      const secrets = listClusterSecrets(cluster);
      const text = execFileSync("cat", ["docker-compose.yml"], { cwd: dir, encoding: "utf8" });
      expect(secrets.some((secret) => text.includes(secret))).toBe(false);
      await runCompose("up", "-d");
      await cluster.speedUpSentinels();
      await cluster.waitForConvergence();
      const oldMaster = await cluster.getMaster();
      await dockerEnv.engine().docker("kill", `${cluster.topology.name}-${oldMaster}`);
      await cluster.waitFor(
        "a new master",
        ({ master }) => ![undefined, null, oldMaster].includes(master?.node),
      );
      await dockerEnv.engine().docker("start", `${cluster.topology.name}-${oldMaster}`);
      await cluster.speedUpSentinels();
      const { nodes } = await cluster.waitForConvergence();
      expect(nodes.find(({ node }) => node === oldMaster)).toMatchObject({ role: "replica", link: "up" });
    } finally {
      await runCompose("down", "--volumes");
      rmSync(dir, { recursive: true, force: true });
    }
  });
});
