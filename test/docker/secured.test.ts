/** @module-tag extended */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { certificateReports } from "../../src/operations/security/certificates.ts";
import { OPEN } from "../../src/redis/access.ts";
import { connect } from "../../src/redis/client.ts";
import { allNodes } from "../../src/topology/model.ts";
import { ATTACKS } from "../kit/attacks.ts";
import { vedette } from "../kit/cli.ts";
import { importCompanionImages } from "../kit/docker-image.ts";
import { dockerCluster, dockerPlace, freeSubnet, hindrance, SMALL } from "../kit/docker-place.ts";
import { freePorts, LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { answerTo, plainTextTo, secretsOf } from "../kit/secured.ts";
import { seldom } from "../kit/seldom.ts";
import { GETS, THREATS } from "../kit/threats.ts";
import { ProxiedWriter, Writer } from "../kit/writer.ts";

const SECURITY =
  'security: { auth: acl, tls: on, clientCertificates: required, application: { keys: ["shop:*"] } }';

/** The attackers who can reach containers as they reach processes. */
const ATTACKERS = [
  "another machine",
  "another user of a node's machine",
  "an application that was broken into",
  "an exporter that was broken into",
] as const;

describe.skipIf(hindrance !== null)(`containers with users and TLS (${hindrance ?? "Docker"})`, () => {
  const place = dockerPlace();
  let cluster: LiveCluster;
  const run = (...args: string[]) => vedette(cluster.dir, ...args, "--runtime", "docker");
  const anew = () => LiveCluster.open(cluster.dir, "docker");

  beforeAll(async () => {
    if (hindrance !== null) return;
    cluster = await dockerCluster(SECURITY);
    await cluster.up({ steward: true });
    await cluster.settled();
  });
  afterAll(async () => cluster?.destroy());

  const healthy = async (node: string) =>
    (await place
      .engine()
      .docker("inspect", "-f", "{{.State.Health.Status}}", `${cluster.topology.name}-${node}`)) === "healthy";

  it("let nobody in who speaks plain text or does not say who he is, and are healthy", async () => {
    for (const node of allNodes(cluster.topology)) {
      expect(await plainTextTo(node)).not.toMatch(/PONG|redis_version|NOAUTH/);
      expect(await answerTo(node, OPEN)).toMatch(/refused/);
      expect(await answerTo(node, { ...OPEN, tls: cluster.ctx.access.tls })).toMatch(/NOAUTH/);
      expect(await answerTo(node, cluster.ctx.access)).toBe("PONG");
      expect(await until(() => healthy(node.id), { deadlineMs: 60_000, everyMs: 200 })).toBe(true);
    }
  });

  it.each(ATTACKERS)("give %s no more than processes do", async (attacker) => {
    await cluster.write("confidential", "what nobody may read");
    const gets = GETS[THREATS[attacker]["acl and tls"]];
    expect(await ATTACKS[attacker](cluster, "acl and tls")).toEqual(gets);
  });

  it("are connected to by redis-cli in a container of its own", () => {
    const said = vedette(cluster.dir, "connect-master", "--runtime", "docker", "--", "ACL", "WHOAMI");
    expect([said.code, said.out.trim()], said.err).toEqual([0, "operator"]);
  });

  seldom("fail over, take the old master back and back up", async () => {
    const done = run("test-failover", "--yes");
    expect(done.code, done.out + done.err).toBe(0);
    await cluster.settled();
    const made = run("backup");
    expect(made.code, made.err).toBe(0);
  });

  seldom("get new passwords and certificates while a client writes, which sees no error", async () => {
    const old = cluster.ctx.access;
    const writer = new Writer(cluster, "shop:").start();
    await writer.wroteAgain();
    const failures = writer.failed;
    for (const command of [
      ["rotate", "password"],
      ["certs", "renew"],
    ]) {
      const done = run(...command);
      expect(done.code, done.err).toBe(0);
    }
    await writer.wroteAgain();
    await writer.stop();
    expect(writer.failed).toBe(failures);
    cluster = anew();
    await cluster.settled();
    for (const node of allNodes(cluster.topology)) {
      expect(await answerTo(node, { ...cluster.ctx.access, password: old.password })).toMatch(/WRONGPASS/);
      expect(await until(() => healthy(node.id), { deadlineMs: 60_000, everyMs: 200 })).toBe(true);
    }
    for (const { who, until: end, shownUntil } of await certificateReports(cluster.ctx))
      if (who !== "authority" && who !== "client") expect([who, shownUntil]).toEqual([who, end]);
    const failover = run("test-failover", "--yes");
    expect(failover.code, failover.out + failover.err).toBe(0);
    await cluster.settled();
  });

  it("show no secret: not to docker inspect, nor in logs or argument lists, nor to others on this machine", async () => {
    const secrets = secretsOf(cluster);
    const holds = (text: string) => secrets.some((secret) => text.includes(secret));
    for (const { id } of allNodes(cluster.topology)) {
      const name = `${cluster.topology.name}-${id}`;
      for (const command of ["inspect", "logs", "top"])
        expect(holds(await place.engine().docker(command, name)), `${command} ${id}`).toBe(false);
    }
    // The files that containers mount are readable, below a directory that nobody else may enter.
    expect(statSync(cluster.topology.stateDir).mode & 0o077).toBe(0);
    for (const name of readdirSync(cluster.dir))
      if (statSync(join(cluster.dir, name)).isFile())
        expect(holds(readFileSync(join(cluster.dir, name), "utf8")), name).toBe(false);
  });

  seldom("get users and TLS in the place of none while a client writes", async () => {
    await importCompanionImages(place.engine());
    const proxy = await freePorts(1);
    const before = await dockerCluster(
      `${SMALL}${OPEN_DOORS}proxy: { writePort: ${proxy}, readPort: off }\n`,
    );
    try {
      const edit = (from: string, to: string) => {
        const file = join(before.dir, "vedette.yaml");
        writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
      };
      await before.settled();
      const started = async () =>
        Promise.all(
          [...allNodes(before.topology).map(({ id }) => id), "redis-proxy"].map((id) =>
            place
              .engine()
              .docker("inspect", "-f", "{{.Id}} {{.State.StartedAt}}", `${before.topology.name}-${id}`),
          ),
        );
      const at = await started();
      const writer = new Writer(before).start();
      const proxied = new ProxiedWriter(before, "p:", proxy).start();
      for (const each of [writer, proxied]) await each.wroteAgain();
      const stays = await connect({ ...OPEN, host: "127.0.0.1", port: proxy, deadlineMs: 3_000 });
      edit("auth: off", "auth: acl");
      const users = vedette(before.dir, "up");
      expect(users.code, users.err).toBe(0);
      // The proxy keeps the connection while the Sentinels restart. Only its 10 s drain timeout may close it, if `up` is slow.
      const reply = await stays.call("PING").catch(String);
      const log = spawnSync("docker", ["logs", `${before.topology.name}-redis-proxy`], { encoding: "utf8" });
      const proxyLog = log.stdout + log.stderr;
      expect(reply === "PONG" || proxyLog.includes("write hard-stopped"), proxyLog).toBe(true);
      stays.close();
      for (const each of [writer, proxied]) await each.wroteAgain();
      for (const each of [writer, proxied]) await each.stop();
      const withUsers = LiveCluster.open(before.dir, "docker");
      await withUsers.settled();
      for (const each of [writer, proxied]) expect(await each.lost(true, withUsers)).toEqual([]);

      edit("auth: acl", "auth: acl, tls: on");
      const refused = vedette(before.dir, "up");
      expect(refused).toMatchObject({
        code: 2,
        err: expect.stringMatching(/nothing was touched[^]*--finish/),
      });
      const finished = vedette(before.dir, "up", "--finish");
      expect(finished.code, finished.err).toBe(0);
      const closed = LiveCluster.open(before.dir, "docker");
      await closed.settled();
      for (const node of allNodes(closed.topology)) {
        expect(await answerTo(node, { ...OPEN, tls: closed.ctx.access.tls })).toMatch(/NOAUTH/);
        expect(await answerTo(node, closed.ctx.access)).toBe("PONG");
      }
      expect(await writer.lost(true, closed)).toEqual([]);
      expect(await started()).toEqual(at);
      // As the engine starts it, without anybody of ours.
      const master = await closed.master();
      await place.engine().docker("restart", `${closed.topology.name}-${master}`);
      await closed.settled();
    } finally {
      await before.destroy();
    }
  });

  seldom("come up from what `vedette render` writes, and fail over by Sentinel alone", async () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-compose-"));
    const port = await freePorts(10);
    writeFileSync(
      join(dir, "vedette.yaml"),
      `name: sealed${port}
runtime: docker
monitoring: off
docker: { subnet: ${freeSubnet()} }
redis: { port: ${port} }
sentinel: { port: ${port + 5}, downAfter: 1500ms, failoverTimeout: 5s }
${SECURITY}
`,
    );
    const compose = (...args: string[]) => place.engine().compose(dir, ...args);
    try {
      const rendered = vedette(dir, "render");
      expect(rendered.code, rendered.err).toBe(0);
      const cluster = LiveCluster.open(dir, "docker");
      const holds = secretsOf(cluster);
      const text = execFileSync("cat", ["docker-compose.yml"], { cwd: dir, encoding: "utf8" });
      expect(holds.some((secret) => text.includes(secret))).toBe(false);
      await compose("up", "-d");
      await cluster.hurry();
      await cluster.settled();
      const old = await cluster.master();
      await place.engine().docker("kill", `${cluster.topology.name}-${old}`);
      await cluster.eventually(
        "another master",
        ({ master }) => ![undefined, null, old].includes(master?.node),
      );
      await place.engine().docker("start", `${cluster.topology.name}-${old}`);
      await cluster.hurry();
      const { nodes } = await cluster.settled();
      expect(nodes.find(({ node }) => node === old)).toMatchObject({ role: "replica", link: "up" });
    } finally {
      await compose("down", "--volumes");
      rmSync(dir, { recursive: true, force: true });
    }
  });
});
