import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  issueCertificate,
  createCertificateAuthority,
} from "../../../src/certificates/certificate-authority.ts";
import { readText } from "../../../src/state/state-files.ts";
import { buildCertificateReports } from "../../../src/features/security/certificate-operations.ts";
import type { AclUserReport } from "../../../src/features/security/acl-report.ts";
import { connect } from "../../../src/redis/connection.ts";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { getConsolePassword } from "../../../src/runtimes/control-plane/secrets/aux-service-secrets.ts";
import { CONSOLE_ID } from "../../../src/config/settings/console-settings.ts";
import { listAllNodes, getConnectTarget, type ClusterNode } from "../../../src/config/topology.ts";
import { ACL_USERS } from "../../../src/config/acl-users.ts";
import { waitForHealthSuccess, runVedetteInProcess } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster, LONG_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import {
  tryNodeCommand,
  sendPlaintextProbe,
  listClusterSecrets,
} from "../../support/attacks/access-probes.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { reloadNodeCertificate } from "../../../src/engine/actions/node-settings.ts";

const DAY_MS = 86_400_000;
const now = Date.now();

describe("cluster with ACL users and TLS", () => {
  let cluster: LiveCluster;
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const listNodes = () => listAllNodes(cluster.topology);
  const getAccess = () => cluster.ctx.access;

  beforeAll(async () => {
    const consoleYaml = `console: { bind: 0.0.0.0, port: ${await reserveTestPorts(1)} }`;
    // The oversized-reply test blocks the master for more than 5 s on a busy host. A long `downAfter`
    // prevents a failover.
    const created = await LiveCluster.create(
      `${LONG_DOWN_AFTER_YAML}security: { auth: acl, tls: on, clientCertificates: required }\n${consoleYaml}`,
    );
    cluster = created;
    const up = await run("up");
    expect(up.code, up.err).toBe(0);
    cluster = LiveCluster.open(created.dir);
    await cluster.waitForConvergence();
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  async function forEachNode(action: (node: ClusterNode) => Promise<void>): Promise<void> {
    await Promise.all(listNodes().map(action));
  }

  it("serves the console to other hosts only over TLS, and requires the printed login link or password", async () => {
    const ca = readFileSync(join(cluster.topology.stateDir, "tls", "ca.crt"));
    const httpsGet = (url: string, cookie = "") =>
      new Promise<{ code?: number; cookie: string }>((resolve, reject) => {
        get(url, { ca, headers: { cookie } }, (response) => {
          const setCookie = response.resume().headers["set-cookie"]?.[0] ?? "";
          resolve({
            ...(response.statusCode && { code: response.statusCode }),
            cookie: setCookie.split(";")[0] ?? "",
          });
        }).on("error", reject);
      });
    const { out, err } = await run("console");
    const url = out.trim();
    expect(url).toMatch(/^https:/);
    expect(await httpsGet(`${url}/liveness`)).toMatchObject({ code: 200 });
    expect(await httpsGet(`${url}/wall`)).toMatchObject({ code: 302 });
    const login = await httpsGet(/https:\S+\/share\/\S+/.exec(err)?.[0] ?? "");
    expect(await httpsGet(`${url}/wall`, login.cookie)).toMatchObject({ code: 200 });
    await expect(fetch(url.replace("https", "http"))).rejects.toThrow();
  });

  describe("authentication", () => {
    it("rejects plaintext connections", async () => {
      await forEachNode(async (node) => {
        expect(await sendPlaintextProbe(node)).not.toMatch(/PONG|redis_version|NOAUTH/);
        expect(await tryNodeCommand(node, NO_CREDENTIALS)).toMatch(/refused/);
      });
    });

    it("rejects missing or wrong credentials", async () => {
      const { tls, username } = getAccess();
      await forEachNode(async (node) => {
        expect(await tryNodeCommand(node, { tls })).toMatch(/NOAUTH/);
        expect(await tryNodeCommand(node, { tls, password: "x" })).toMatch(/WRONGPASS/);
        expect(await tryNodeCommand(node, { tls, username, password: "x" })).toMatch(/WRONGPASS/);
        expect(await tryNodeCommand(node, { tls, username: "nobody", password: "x" })).toMatch(/WRONGPASS/);
        expect(await tryNodeCommand(node, getAccess())).toBe("PONG");
      });
    });

    it("rejects a client certificate that is missing, expired or signed by another CA", async () => {
      const { tls } = getAccess();
      const [ca, key] = ["ca.crt", "ca.key"].map((name) =>
        readFileSync(join(cluster.topology.stateDir, "tls", name), "utf8"),
      );
      const clusterCa = { cert: ca ?? "", key: key ?? "" };
      const otherCa = await createCertificateAuthority({
        name: "another CA",
        notBefore: now,
        notAfter: now + DAY_MS,
      });
      const certRequest = { name: "client", hosts: [], notBefore: now, notAfter: now + DAY_MS };
      const foreignCert = await issueCertificate(otherCa, certRequest);
      const expiredCert = await issueCertificate(clusterCa, {
        ...certRequest,
        notBefore: now - 3 * DAY_MS,
        notAfter: now - DAY_MS,
      });
      await forEachNode(async (node) => {
        for (const pair of [{}, foreignCert, expiredCert])
          expect(
            await tryNodeCommand(node, { ...getAccess(), tls: { ca: clusterCa.cert, ...pair } }),
          ).toMatch(/refused/);
        expect(await tryNodeCommand(node, { ...getAccess(), tls: { ...tls, ca: otherCa.cert } })).toMatch(
          /refused.*(unable to verify|self.signed|certificate)/i,
        );
      });
    });
  });

  describe("application user", () => {
    const getAppAccess = () => cluster.ctx.getAccess("application");

    it("allows typical application commands", async () => {
      const master = listNodes().find(({ id }) => id === "redis-master") as ClusterNode;
      for (const [command, reply] of [
        [["SET", "k", "v"], "OK"],
        [["GET", "k"], "v"],
        [["WAIT", "2", "0"], "2"],
        [["PUBLISH", "news", "x"], "0"],
        [["EVAL", "return redis.call('GET', KEYS[1])", "1", "k"], "v"],
        [["ROLE"], /^master/],
        [["INFO", "server"], /redis_version/],
        [["CLIENT", "SETNAME", "web"], "OK"],
      ] as [[string, ...string[]], string | RegExp][])
        expect(await tryNodeCommand(master, getAppAccess(), command)).toMatch(reply);
      for (const sentinel of cluster.topology.sentinel.nodes) {
        const { name } = cluster.topology;
        expect(
          await tryNodeCommand(sentinel, getAppAccess(), ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name]),
        ).toContain(String(master.port));
      }
    });

    it("closes the connection when a reply would exhaust the memory", async () => {
      const master = listNodes().find(({ id }) => id === "redis-master") as ClusterNode;
      await tryNodeCommand(master, getAppAccess(), ["SADD", "few", "a", "b"]);
      expect(
        await tryNodeCommand(master, getAppAccess(), ["SRANDMEMBER", "few", "-4000000000000000000"]),
      ).toMatch(/refused/);
      // Redis closes the connection shortly after the output buffer limit is reached, so poll until the
      // memory is freed.
      const isMemoryFreed = async () =>
        /^used_memory:\d{1,7}\r$/m.test(await tryNodeCommand(master, getAccess(), ["INFO", "memory"]));
      await waitFor("the master to free the memory", isMemoryFreed, {
        timeoutMs: 20_000,
        describeState: () => tryNodeCommand(master, getAccess(), ["INFO", "memory"]),
      });
    });

    // `acl-permissions.test.ts` checks the permissions of every command. This test also checks that these commands
    // have no effect, and covers cases that depend on the arguments.
    it.each([
      ["FLUSHALL"],
      ["CONFIG", "GET", "masterauth"],
      ["SHUTDOWN", "NOSAVE"],
      ["REPLICAOF", "127.0.0.1", "1"],
      ["ACL", "SETUSER", "default", "on", "nopass"],
      ["SCRIPT", "DEBUG", "SYNC"],
      ["EVAL", "return redis.call('FLUSHALL')", "0"],
      ["PUBLISH", "__sentinel__:hello", "127.0.0.1,1,x,99,mymaster,127.0.0.1,1,99"],
    ] as [string, ...string[]][])("denies %s %s", async (...command) => {
      const observeSentinels = () =>
        cluster.waitFor("all Sentinels respond", ({ sentinels }) => sentinels.every(({ up }) => up));
      const before = await observeSentinels();
      for (const node of listNodes())
        expect(
          await tryNodeCommand(node, getAppAccess(), command),
          `${node.id} ${command.join(" ")}`,
        ).toMatch(
          /refused: .*(NOPERM|no permissions|not allowed|can't run|unknown command|unknown subcommand)/i,
        );
      const after = await observeSentinels();
      expect([after.master, after.epoch]).toEqual([before.master, before.epoch]);
    });

    // Sentinels allow these subscriptions, because they publish only events and client libraries subscribe to
    // their own patterns.
    it.each([
      ["SUBSCRIBE", "__sentinel__:hello"],
      ["PSUBSCRIBE", "*"],
    ] as [string, ...string[]][])("denies %s %s on a data node", async (...command) => {
      for (const node of cluster.topology.redis.nodes)
        expect(await tryNodeCommand(node, getAppAccess(), command)).toMatch(/refused: .*NOPERM/);
    });

    it.each([
      ["SENTINEL", "FAILOVER", "NAME"],
      ["SENTINEL", "RESET", "*"],
      ["SENTINEL", "REMOVE", "NAME"],
      ["SENTINEL", "SET", "NAME", "quorum", "9"],
      ["SENTINEL", "CONFIG", "GET", "sentinel-pass"],
      ["SENTINEL", "MONITOR", "x", "127.0.0.1", "1", "1"],
      ["SENTINEL", "SIMULATE-FAILURE", "crash-after-election"],
    ] as [string, ...string[]][])("denies %s %s on a Sentinel", async (...command) => {
      const argv = command.map((arg) => (arg === "NAME" ? cluster.topology.name : arg));
      for (const sentinel of cluster.topology.sentinel.nodes)
        expect(await tryNodeCommand(sentinel, getAppAccess(), argv as [string, ...string[]])).toMatch(
          /NOPERM/,
        );
    });
  });

  it("reports each user's effective permissions with vedette acl", async () => {
    const result = await run("acl", "--json");
    expect(result.code, result.err).toBe(0);
    const { users } = JSON.parse(result.out) as { users: AclUserReport[] };
    const allowedCommands = Object.fromEntries(
      users.map(({ user, permissions }) => [
        user,
        permissions?.filter(({ allowed }) => allowed).map(({ command }) => command),
      ]),
    );
    expect(Object.keys(allowedCommands).toSorted()).toEqual([...ACL_USERS].toSorted());
    expect(allowedCommands["operator"]?.length).toBe(users[0]?.permissions?.length);
    expect(allowedCommands["application"]).toEqual(["GET key", "SET key value", "DEL key", "PUBLISH news x"]);
    expect(allowedCommands["replication"]).toEqual(["PSYNC ? -1"]);
    expect(allowedCommands["sentinel"]).toEqual(["PUBLISH __sentinel__:hello x"]);
    expect(allowedCommands["exporter"]).toEqual([]);
    expect(allowedCommands["backup"]).toEqual(["GET key"]);
  });

  it("does not let the backup user promote a replica or pose as one", async () => {
    const node = listNodes().find(({ id }) => id === "redis-slave-1") as ClusterNode;
    const backup = cluster.ctx.getAccess("backup");
    const replId = /master_replid:(\w+)/.exec(String(await cluster.call(node.id, "INFO")))?.[1];
    for (const command of [`PSYNC ${replId} 1 FAILOVER`, "SYNC", "REPLCONF ACK 1", "CONFIG GET masterauth"])
      expect(await tryNodeCommand(node, backup, command.split(" ") as [string, ...string[]])).toMatch(
        /NOPERM/,
      );
    expect(await cluster.call(node.id, "INFO", "replication")).toContain("role:slave");
  });

  it("preserves writes from transactions and scripts across a restart, which a plain `user default off` would lose", async () => {
    const master = await cluster.getMaster();
    const node = listNodes().find(({ id }) => id === master) as ClusterNode;
    const app = cluster.ctx.getAccess("application");
    expect(
      await tryNodeCommand(node, app, ["EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "by-script"]),
    ).toBe("OK");
    const redis = await connect({ ...getConnectTarget(node), ...app, timeoutMs: 2_000 });
    await redis.callPipelined([["MULTI"], ["SET", "by-multi", "1"], ["EXEC"]]);
    redis.close();
    expect((await run("restart", "--all-at-once", "--yes")).code).toBe(0);
    const existingCount = await cluster.call(await cluster.getMaster(), "EXISTS", "by-script", "by-multi");
    expect(existingCount).toBe(2);
  });

  it("fails over, rejoins the old master and backs up without any ACL denial", async () => {
    for (const node of listNodes()) await cluster.call(node.id, "ACL", "LOG", "RESET");
    const before = await cluster.getMaster();
    const result = await run("test-failover", "--yes");
    expect(result.code, result.out + result.err).toBe(0);
    expect((await cluster.waitForConvergence()).master?.node).not.toBe(before);
    const backup = await run("backup");
    expect(backup.code, backup.err).toBe(0);
    for (const node of listNodes())
      expect([node.id, await cluster.call(node.id, "ACL", "LOG")]).toEqual([node.id, []]);
  });

  it("does not leak secrets in process arguments, logs, command output or files that other users can read", async () => {
    const secrets = [...listClusterSecrets(cluster), getConsolePassword(cluster.topology.stateDir)];
    // The private keys are one per node, plus those of the client, the console and the CA.
    expect(secrets.length).toBe(ACL_USERS.length + listNodes().length + 3 + 1);
    const containsSecret = (text: string) => secrets.some((secret) => text.includes(secret));
    for (const args of ["status", "config show", "health", "history", "acl", "certs show", "validate"]) {
      const { out, err } = await run(...args.split(" "), "--json");
      expect(containsSecret(out + err), args).toBe(false);
    }
    for (const entry of readdirSync(cluster.dir, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const file = join(entry.parentPath, entry.name);
      // A temporary file may have been renamed since the listing.
      if (!containsSecret(readText(file) ?? "")) continue;
      expect(statSync(file).mode & 0o077, file).toBe(0);
      expect(file).not.toMatch(/\.log$|history|\/plans\/|\/backups\//);
    }
    for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
      const line = readCommandLine(pid);
      expect(containsSecret(line), line).toBe(false);
    }
  });

  describe("certificates", () => {
    it("renews certificates without errors for a writing client", async () => {
      const before = await buildCertificateReports(cluster.ctx);
      const writer = new TrackingWriter(cluster).start();
      await writer.waitForWrite();
      const failures = writer.failureCount;
      const result = await run("certs", "renew");
      expect(result.code, result.err).toBe(0);
      await writer.waitForWrite();
      await writer.stop();
      expect(writer.failureCount).toBe(failures);
      const after = await buildCertificateReports(LiveCluster.open(cluster.dir).ctx);
      for (const [index, { owner, notAfter, servedUntil }] of after.entries()) {
        // These certificates do not belong to a node.
        if (owner === "ca" || owner === "client" || owner === CONSOLE_ID) continue;
        expect([owner, servedUntil]).toEqual([owner, notAfter]);
        expect(notAfter).toBeGreaterThanOrEqual(before[index]?.notAfter ?? Infinity);
      }
      expect((await run("certs", "show")).code).toBe(0);
      expect(await writer.findLostWrites(true)).toEqual([]);
    });

    it("reports an expiring certificate, which the supervisor renews without errors for a writing client", async () => {
      // While the supervisor is paused, the expiry is only reported and the operator must renew the
      // certificate manually.
      expect((await run("pause", "--for", "10m")).code).toBe(0);
      // Use a replica, because the test kills this node's client connections and must not disconnect the
      // writer.
      const replica =
        (await cluster.waitForConvergence()).nodes.find(({ role }) => role === "replica")?.node ?? "";
      const { stateDir } = cluster.topology;
      const getTlsPath = (name: string) => join(stateDir, "tls", name);
      const ca = {
        cert: readFileSync(getTlsPath("ca.crt"), "utf8"),
        key: readFileSync(getTlsPath("ca.key"), "utf8"),
      };
      const expiringRequest = {
        name: "x",
        hosts: ["127.0.0.1"],
        notBefore: now - 300 * DAY_MS,
        notAfter: now + 5 * DAY_MS,
      };
      const pair = await issueCertificate(ca, expiringRequest);
      writeFileSync(getTlsPath(`${replica}.key`), pair.key);
      writeFileSync(getTlsPath(`${replica}.crt`), pair.cert);
      await reloadNodeCertificate(cluster.ctx, replica);
      const listExpiringNodes = async () =>
        (
          JSON.parse((await run("status", "--json")).out) as { findings: { code: string; node: string }[] }
        ).findings
          .filter(({ code }) => code === "CERTIFICATE_EXPIRES")
          .map(({ node }) => node);
      expect(await listExpiringNodes()).toEqual([replica]);
      expect((await run("certs", "show")).code).toBe(1);
      expect((await run("health")).code).toBe(1);
      const writer = new TrackingWriter(cluster).start();
      await writer.waitForWrite();
      const failures = writer.failureCount;
      expect((await run("resume")).code).toBe(0);
      // The supervisor's open connections still show the previous certificate, so force it to reconnect.
      await cluster.call(replica, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
      await waitFor("the certificates to be renewed", async () => (await run("certs", "show")).code === 0, {
        timeoutMs: 60_000,
        intervalMs: 500,
        describeState: () => run("certs", "show"),
      });
      // Wait for the last step of the renewal, in which the supervisor also reloads the certificates.
      await waitFor("the renewal to end", async () => (await cluster.observe()).operation === null, {
        timeoutMs: 60_000,
        describeState: async () => (await cluster.observe()).operation,
      });
      await writer.waitForWrite();
      await writer.stop();
      expect(writer.failureCount).toBe(failures);
      expect(await listExpiringNodes()).toEqual([]);
      await waitForHealthSuccess(cluster.dir);
    });

    it("regenerates an expired or corrupt certificate on `up`", async () => {
      const replica =
        (await cluster.waitForConvergence()).nodes.find(({ role }) => role === "replica")?.node ?? "";
      const file = join(cluster.topology.stateDir, "tls", `${replica}.crt`);
      expect((await run("stop", replica)).code).toBe(0);
      const before = await buildCertificateReports(cluster.ctx);
      expect(await run("certs", "renew")).toMatchObject({
        code: 1,
        err: expect.stringMatching(new RegExp(`${replica} is not responding[^]*vedette up`)),
      });
      expect(await buildCertificateReports(cluster.ctx)).toEqual(before);
      writeFileSync(file, "half a certif");
      const up = await run("up");
      expect(up.code, up.err).toBe(0);
      await cluster.waitForConvergence();
      expect((await run("certs", "show")).code).toBe(0);
    });
  });
});

function readCommandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return ""; // The process has exited.
  }
}
