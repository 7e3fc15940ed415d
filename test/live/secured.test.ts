import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { issue, makeAuthority } from "../../src/certificates/authority.ts";
import { until } from "../../src/clock.ts";
import { certificateReports } from "../../src/operations/security/certificates.ts";
import type { UserReport } from "../../src/operations/security/acl.ts";
import { connect } from "../../src/redis/client.ts";
import { OPEN } from "../../src/redis/access.ts";
import { consolePassword } from "../../src/runtimes/state/companion-files.ts";
import { CONSOLE } from "../../src/topology/console.ts";
import { allNodes, dial, type ClusterNode } from "../../src/topology/model.ts";
import { USERS } from "../../src/topology/users.ts";
import { becomesHealthy, vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster, LONG_DOWN_AFTER } from "../kit/live-cluster.ts";
import { answerTo, plainTextTo, secretsOf } from "../kit/secured.ts";
import { Writer } from "../kit/writer.ts";

const DAY_MS = 86_400_000;
const now = Date.now();

describe("a cluster with users and TLS", () => {
  let cluster: LiveCluster;
  const run = (...args: string[]) => vedetteInline(cluster.dir, ...args);
  const all = () => allNodes(cluster.topology);
  const access = () => cluster.ctx.access;

  beforeAll(async () => {
    const page = `console: { bind: 0.0.0.0, port: ${await freePorts(1)} }`;
    // The test with the oversized reply blocks the master, for more than 5 s on a busy machine. That must not start a failover.
    const made = await LiveCluster.create(
      `${LONG_DOWN_AFTER}security: { auth: acl, tls: on, clientCertificates: required }\n${page}`,
    );
    cluster = made;
    const up = await run("up");
    expect(up.code, up.err).toBe(0);
    cluster = LiveCluster.open(made.dir);
    await cluster.settled();
  }, 60_000);

  afterAll(async () => cluster?.destroy());

  async function each(what: (node: ClusterNode) => Promise<void>): Promise<void> {
    await Promise.all(all().map(what));
  }

  it("shows its console to other machines over TLS, and only by the link or the password that it prints", async () => {
    const ca = readFileSync(join(cluster.topology.stateDir, "tls", "ca.crt"));
    const asked = (url: string, cookie = "") =>
      new Promise<{ code?: number; cookie: string }>((resolve, reject) => {
        get(url, { ca, headers: { cookie } }, (answer) => {
          const set = answer.resume().headers["set-cookie"]?.[0] ?? "";
          resolve({ ...(answer.statusCode && { code: answer.statusCode }), cookie: set.split(";")[0] ?? "" });
        }).on("error", reject);
      });
    const { out, err } = await run("console");
    const url = out.trim();
    expect(url).toMatch(/^https:/);
    expect(await asked(`${url}/liveness`)).toMatchObject({ code: 200 });
    expect(await asked(`${url}/wall`)).toMatchObject({ code: 302 });
    const entered = await asked(/https:\S+\/look\/\S+/.exec(err)?.[0] ?? "");
    expect(await asked(`${url}/wall`, entered.cookie)).toMatchObject({ code: 200 });
    await expect(fetch(url.replace("https", "http"))).rejects.toThrow();
  });

  describe("lets nobody in", () => {
    it("who speaks plain text", async () => {
      await each(async (node) => {
        expect(await plainTextTo(node)).not.toMatch(/PONG|redis_version|NOAUTH/);
        expect(await answerTo(node, OPEN)).toMatch(/refused/);
      });
    });

    it("who does not say who he is, or says it wrongly", async () => {
      const { tls, username } = access();
      await each(async (node) => {
        expect(await answerTo(node, { tls })).toMatch(/NOAUTH/);
        expect(await answerTo(node, { tls, password: "x" })).toMatch(/WRONGPASS/);
        expect(await answerTo(node, { tls, username, password: "x" })).toMatch(/WRONGPASS/);
        expect(await answerTo(node, { tls, username: "nobody", password: "x" })).toMatch(/WRONGPASS/);
        expect(await answerTo(node, access())).toBe("PONG");
      });
    });

    it("who shows no certificate, one of another authority, or one that has run out", async () => {
      const { tls } = access();
      const [ca, key] = ["ca.crt", "ca.key"].map((name) =>
        readFileSync(join(cluster.topology.stateDir, "tls", name), "utf8"),
      );
      const own = { cert: ca ?? "", key: key ?? "" };
      const other = await makeAuthority({ name: "another CA", from: now, until: now + DAY_MS });
      const wish = { name: "client", hosts: [], from: now, until: now + DAY_MS };
      const foreign = await issue(other, wish);
      const late = await issue(own, { ...wish, from: now - 3 * DAY_MS, until: now - DAY_MS });
      await each(async (node) => {
        for (const pair of [{}, foreign, late])
          expect(await answerTo(node, { ...access(), tls: { ca: own.cert, ...pair } })).toMatch(/refused/);
        expect(await answerTo(node, { ...access(), tls: { ...tls, ca: other.cert } })).toMatch(
          /refused.*(unable to verify|self.signed|certificate)/i,
        );
      });
    });
  });

  describe("lets the application", () => {
    const app = () => cluster.ctx.accessOf("application");

    it("do what applications do", async () => {
      const master = all().find(({ id }) => id === "redis-master") as ClusterNode;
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
        expect(await answerTo(master, app(), command)).toMatch(reply);
      for (const sentinel of cluster.topology.sentinel.nodes) {
        const { name } = cluster.topology;
        expect(await answerTo(sentinel, app(), ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name])).toContain(
          String(master.port),
        );
      }
    });

    it("never an answer that fills the memory", async () => {
      const master = all().find(({ id }) => id === "redis-master") as ClusterNode;
      await answerTo(master, app(), ["SADD", "few", "a", "b"]);
      expect(await answerTo(master, app(), ["SRANDMEMBER", "few", "-4000000000000000000"])).toMatch(
        /refused/,
      );
      // Its connection ends a moment after its limit was reached.
      const closed = async () =>
        /^used_memory:\d{1,7}\r$/m.test(await answerTo(master, access(), ["INFO", "memory"]));
      expect(await until(closed, { deadlineMs: 20_000 })).toBe(true);
    });

    // rights.test.ts tries every command; these must have no effect either, and some depend on more than their names.
    it.each([
      ["FLUSHALL"],
      ["CONFIG", "GET", "masterauth"],
      ["SHUTDOWN", "NOSAVE"],
      ["REPLICAOF", "127.0.0.1", "1"],
      ["ACL", "SETUSER", "default", "on", "nopass"],
      ["SCRIPT", "DEBUG", "SYNC"],
      ["EVAL", "return redis.call('FLUSHALL')", "0"],
      ["PUBLISH", "__sentinel__:hello", "127.0.0.1,1,x,99,mymaster,127.0.0.1,1,99"],
    ] as [string, ...string[]][])("never %s %s", async (...command) => {
      const before = await cluster.look();
      for (const node of all())
        expect(await answerTo(node, app(), command), `${node.id} ${command.join(" ")}`).toMatch(
          /refused: .*(NOPERM|not allowed|can't run|unknown command|unknown subcommand)/i,
        );
      const after = await cluster.look();
      expect([after.master, after.epoch]).toEqual([before.master, before.epoch]);
    });

    // At Sentinels it may: they tell nothing else than events, and clients subscribe to patterns of their own.
    it.each([
      ["SUBSCRIBE", "__sentinel__:hello"],
      ["PSUBSCRIBE", "*"],
    ] as [string, ...string[]][])("never %s %s at a data node", async (...command) => {
      for (const node of cluster.topology.redis.nodes)
        expect(await answerTo(node, app(), command)).toMatch(/refused: .*NOPERM/);
    });

    it.each([
      ["SENTINEL", "FAILOVER", "NAME"],
      ["SENTINEL", "RESET", "*"],
      ["SENTINEL", "REMOVE", "NAME"],
      ["SENTINEL", "SET", "NAME", "quorum", "9"],
      ["SENTINEL", "CONFIG", "GET", "sentinel-pass"],
      ["SENTINEL", "MONITOR", "x", "127.0.0.1", "1", "1"],
      ["SENTINEL", "SIMULATE-FAILURE", "crash-after-election"],
    ] as [string, ...string[]][])("never %s %s of a Sentinel", async (...command) => {
      const words = command.map((word) => (word === "NAME" ? cluster.topology.name : word));
      for (const sentinel of cluster.topology.sentinel.nodes)
        expect(await answerTo(sentinel, app(), words as [string, ...string[]])).toMatch(/NOPERM/);
    });
  });

  it("shows who may do what, as the nodes have it", async () => {
    const said = await run("acl", "--json");
    expect(said.code, said.err).toBe(0);
    const { users } = JSON.parse(said.out) as { users: UserReport[] };
    const may = Object.fromEntries(
      users.map(({ user, permissions }) => [
        user,
        permissions?.filter(({ allowed }) => allowed).map(({ command }) => command),
      ]),
    );
    expect(Object.keys(may).toSorted()).toEqual([...USERS].toSorted());
    expect(may["operator"]?.length).toBe(users[0]?.permissions?.length);
    expect(may["application"]).toEqual(["GET key", "SET key value", "DEL key", "PUBLISH news x"]);
    expect(may["replication"]).toEqual(["PSYNC ? -1"]);
    expect(may["sentinel"]).toEqual(["PUBLISH __sentinel__:hello x"]);
    expect(may["exporter"]).toEqual([]);
    expect(may["backup"]).toEqual(["GET key", "KEYS *", "PSYNC ? -1"]);
  });

  it("lets who makes backups copy all data, and never pass for a replica", async () => {
    const node = all().find(({ id }) => id === "redis-slave-1") as ClusterNode;
    const backup = cluster.ctx.accessOf("backup");
    // One REPLCONF takes many pairs, so what is allowed for its first word is allowed for all.
    for (const words of ["listening-port 1", "capa eof listening-port 1", "rdb-only 1 listening-port 1"])
      expect(await answerTo(node, backup, ["REPLCONF", ...words.split(" ")])).toMatch(/NOPERM/);
    expect(await answerTo(node, backup, ["CONFIG", "GET", "masterauth"])).toMatch(/NOPERM/);
    const file = join(cluster.dir, "copy.rdb");
    const { ca, cert, key } = cluster.ctx.secrets.tls?.files ?? { ca: "", cert: "", key: "" };
    const way = ["--tls", "--cacert", ca, "--cert", cert, "--key", key, "--user", backup.username ?? ""];
    execFileSync("redis-cli", ["-h", node.host, "-p", String(node.port), ...way, "--rdb", file], {
      env: { ...process.env, REDISCLI_AUTH: backup.password ?? "" },
      stdio: "ignore",
    });
    expect(readFileSync(file, "latin1").startsWith("REDIS")).toBe(true);
  });

  it("keeps transactions and scripts through a restart, which a plain `user default off` would lose", async () => {
    const master = await cluster.master();
    const node = all().find(({ id }) => id === master) as ClusterNode;
    const app = cluster.ctx.accessOf("application");
    expect(
      await answerTo(node, app, ["EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "by-script"]),
    ).toBe("OK");
    const redis = await connect({ ...dial(node), ...app, deadlineMs: 2_000 });
    await redis.callAll([["MULTI"], ["SET", "by-multi", "1"], ["EXEC"]]);
    redis.close();
    expect((await run("restart", "--all-at-once", "--yes")).code).toBe(0);
    const there = await cluster.call(await cluster.master(), "EXISTS", "by-script", "by-multi");
    expect(there).toBe(2);
  });

  it("fails over, takes the old master back and backs up, and nobody of its own is refused anything", async () => {
    for (const node of all()) await cluster.call(node.id, "ACL", "LOG", "RESET");
    const before = await cluster.master();
    const done = await run("test-failover", "--yes");
    expect(done.code, done.out + done.err).toBe(0);
    expect((await cluster.settled()).master?.node).not.toBe(before);
    const made = await run("backup");
    expect(made.code, made.err).toBe(0);
    for (const node of all())
      expect([node.id, await cluster.call(node.id, "ACL", "LOG")]).toEqual([node.id, []]);
  });

  it("tells no secret: in no argument list, log, answer, or file that others may read", async () => {
    const secrets = [...secretsOf(cluster), consolePassword(cluster.topology.stateDir)];
    // Keys: of each node, the client, the console and the authority.
    expect(secrets.length).toBe(USERS.length + all().length + 3 + 1);
    const holds = (text: string) => secrets.some((secret) => text.includes(secret));
    for (const args of [
      "status",
      "config show",
      "health",
      "history",
      "ps",
      "acl",
      "certs show",
      "validate",
    ]) {
      const { out, err } = await run(...args.split(" "), "--json");
      expect(holds(out + err), args).toBe(false);
    }
    for (const entry of readdirSync(cluster.dir, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const file = join(entry.parentPath, entry.name);
      if (!holds(readFileSync(file, "latin1"))) continue;
      expect(statSync(file).mode & 0o077, file).toBe(0);
      expect(file).not.toMatch(/\.log$|history|\/plans\/|\/backups\//);
    }
    for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
      const line = commandOf(pid);
      expect(holds(line), line).toBe(false);
    }
  });

  describe("has certificates", () => {
    it("that are renewed while a client writes, which sees no error", async () => {
      const before = await certificateReports(cluster.ctx);
      const writer = new Writer(cluster).start();
      await writer.wroteAgain();
      const failures = writer.failed;
      const done = await run("certs", "renew");
      expect(done.code, done.err).toBe(0);
      await writer.wroteAgain();
      await writer.stop();
      expect(writer.failed).toBe(failures);
      const after = await certificateReports(LiveCluster.open(cluster.dir).ctx);
      for (const [at, { who, until, shownUntil }] of after.entries()) {
        if (who === "authority" || who === "client" || who === CONSOLE) continue; // none of them is a node
        expect([who, shownUntil]).toEqual([who, until]);
        expect(until).toBeGreaterThanOrEqual(before[at]?.until ?? Infinity);
      }
      expect((await run("certs", "show")).code).toBe(0);
      expect(await writer.lost(true)).toEqual([]);
    });

    it("that tell when they run out, and are renewed by the steward while a client writes", async () => {
      // An operator who pauses the steward is told, and has to do it himself.
      expect((await run("pause", "--for", "10m")).code).toBe(0);
      // Whose connections are ended must not be the writer's master.
      const replica = (await cluster.settled()).nodes.find(({ role }) => role === "replica")?.node ?? "";
      const { stateDir } = cluster.topology;
      const file = (name: string) => join(stateDir, "tls", name);
      const ca = { cert: readFileSync(file("ca.crt"), "utf8"), key: readFileSync(file("ca.key"), "utf8") };
      const old = { name: "x", hosts: ["127.0.0.1"], from: now - 300 * DAY_MS, until: now + 5 * DAY_MS };
      const pair = await issue(ca, old);
      writeFileSync(file(`${replica}.key`), pair.key);
      writeFileSync(file(`${replica}.crt`), pair.cert);
      await cluster.call(replica, "CONFIG", "SET", "tls-cert-file", file(`${replica}.crt`));
      const codes = async () =>
        (
          JSON.parse((await run("status", "--json")).out) as { findings: { code: string; node: string }[] }
        ).findings
          .filter(({ code }) => code === "CERTIFICATE_EXPIRES")
          .map(({ node }) => node);
      expect(await codes()).toEqual([replica]);
      expect((await run("certs", "show")).code).toBe(1);
      expect((await run("health")).code).toBe(1);
      const writer = new Writer(cluster).start();
      await writer.wroteAgain();
      const failures = writer.failed;
      expect((await run("resume")).code).toBe(0);
      // The steward keeps its connections, which have seen the former one.
      await cluster.call(replica, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes");
      expect(
        await until(async () => (await run("certs", "show")).code === 0, {
          deadlineMs: 60_000,
          everyMs: 500,
        }),
      ).toBe(true);
      // Its last step is a steward that has read them, too.
      await until(async () => (await cluster.look()).operation === null, { deadlineMs: 60_000 });
      await writer.wroteAgain();
      await writer.stop();
      expect(writer.failed).toBe(failures);
      expect(await codes()).toEqual([]);
      await becomesHealthy(cluster.dir);
    });

    it("that `up` makes anew where one has run out or is damaged", async () => {
      const replica = (await cluster.settled()).nodes.find(({ role }) => role === "replica")?.node ?? "";
      const file = join(cluster.topology.stateDir, "tls", `${replica}.crt`);
      expect((await run("stop", replica)).code).toBe(0);
      const before = await certificateReports(cluster.ctx);
      expect(await run("certs", "renew")).toMatchObject({
        code: 1,
        err: expect.stringMatching(new RegExp(`${replica} does not answer[^]*vedette up`)),
      });
      expect(await certificateReports(cluster.ctx)).toEqual(before);
      writeFileSync(file, "half a certif");
      const up = await run("up");
      expect(up.code, up.err).toBe(0);
      await cluster.settled();
      expect((await run("certs", "show")).code).toBe(0);
    });
  });
});

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return ""; // it has ended
  }
}
