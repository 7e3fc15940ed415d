/** @module-tag extended */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { until } from "../../src/clock.ts";
import { askAddresses } from "../../src/operations/inspect/addresses.ts";
import { networkName } from "../../src/topology/docker.ts";
import { vedette, vedetteAs, vedetteInline } from "../kit/cli.ts";
import { dockerCluster, dockerPlace, hindrance, SMALL } from "../kit/docker-place.ts";
import { filtering } from "../kit/firewall.ts";
import { freePorts, LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { OldServer } from "../kit/old-server.ts";
import { answerTo } from "../kit/secured.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { ENGINE_IMAGES } from "../../src/topology/images.ts";

describe.skipIf(hindrance !== null)(`addresses of containers (${hindrance ?? "Docker"})`, () => {
  const place = dockerPlace();

  describe("in a network of their own", () => {
    const shared = sharedCluster(() => dockerCluster(OPEN_DOORS));
    let cluster: LiveCluster;
    beforeEach(async () => {
      cluster = shared();
      await cluster.settled();
    });

    /** A script run by a client in the network that knows nothing but a Sentinel: a container of the same image. */
    const inside = async (script: string) => {
      const sentinel = cluster.topology.sentinel.nodes[0];
      const args = ["run", "--rm", "--network", networkName(cluster.topology.name), "--entrypoint", "sh"];
      args.push("-e", `S=-h ${sentinel.host} -p ${sentinel.port}`, "-e", `NAME=${cluster.topology.name}`);
      return place.engine().docker(...args, ENGINE_IMAGES.redis, "-c", script);
    };
    const FOLLOW = "set -- $(redis-cli $S sentinel get-master-addr-by-name $NAME) && redis-cli -h $1 -p $2";
    const onHost = () =>
      new Redis({
        sentinels: cluster.topology.sentinel.nodes.map(({ reach }) => reach),
        name: cluster.topology.name,
        sentinelRetryStrategy: () => 50,
        maxRetriesPerRequest: null,
      });

    it("let a client in the network and one on this machine follow a failover by what Sentinel tells", async () => {
      const client = onHost();
      client.on("error", () => {}); // a connection that breaks in a failover is what is expected
      try {
        await client.set("host", "before");
        expect(await inside(`${FOLLOW} set inside before`)).toBe("OK");
        const old = await cluster.master();
        await place.engine().docker("kill", `${cluster.topology.name}-${old}`);
        await cluster.movedFrom(old);
        await client.set("host", "after");
        // A Sentinel may still name the old one: then this client gets nowhere.
        const writes = async () => (await inside(`${FOLLOW} set inside after`).catch(() => "")) === "OK";
        expect(await until(writes, { deadlineMs: 20_000, everyMs: 200 })).not.toBeNull();
        expect(await client.mget("host", "inside")).toEqual(["after", "after"]);
        await cluster.settled();
      } finally {
        client.disconnect();
      }
    });

    it("are what `vedette addresses` tells, each tried from here", async () => {
      const told = vedette(cluster.dir, "addresses");
      expect(told.code).toBe(0);
      expect(told.out).toMatch(/A client on this machine reaches every address/);
      const book = await askAddresses(cluster.ctx);
      expect(book.addresses).toHaveLength(6);
      expect(book.addresses.every(({ node, answeredMs }) => node !== null && answeredMs !== null)).toBe(true);
    });

    it("ADDRESS_UNREACHABLE, when who looks gets to a node through its published port alone", async () => {
      // Only who is in this group is kept away from the nodes' own network.
      const group = 4242;
      const replica = cluster.topology.redis.nodes[1];
      const rule = `OUTPUT -p tcp -d ${replica?.host} --dport ${replica?.port} -m owner --gid-owner ${group}`;
      const graver = () => {
        const { out } = vedetteAs(group, cluster.dir, "doctor", "--json");
        const { findings } = JSON.parse(out) as {
          findings: { code: string; severity: string; node: string; action: string }[];
        };
        return findings.filter(({ severity }) => severity !== "info");
      };
      const found = () => graver().filter(({ code }) => code === "ADDRESS_UNREACHABLE");
      expect(graver()).toEqual([]);
      await filtering(`${rule} -j REJECT --reject-with tcp-reset`, async () => {
        const [told, ...others] = found();
        expect([told?.node, others]).toEqual(["redis-slave-1", []]);
        expect(told?.action).toContain("vedette addresses");
        expect(vedetteAs(group, cluster.dir, "addresses").out).toContain("natMap");
      });
      expect(found()).toEqual([]);
    });

    it("are named by `vedette addresses` when a client here could not get there", async () => {
      const master = await cluster.master();
      const replica = cluster.redis().find((node) => node !== master) ?? "";
      expect(vedette(cluster.dir, "stop", replica).code).toBe(0);
      const failed = vedette(cluster.dir, "addresses", "--json");
      expect(failed.code).toBe(1);
      const { addresses } = JSON.parse(failed.out) as { addresses: { node: string; error: string | null }[] };
      expect(addresses.find(({ node }) => node === replica)?.error).toMatch(/refused|timed out|unreachable/i);
      expect(vedette(cluster.dir, "start", replica).code).toBe(0);
    });
  });

  seldom(
    "are there again after `docker network prune`, which deletes the network of a stopped cluster",
    async () => {
      const cluster = await dockerCluster(SMALL);
      try {
        await cluster.write("kept", "1");
        expect((await vedetteInline(cluster.dir, "down")).code).toBe(0);
        await place.engine().docker("network", "rm", networkName(cluster.topology.name));
        const { code, err } = await vedetteInline(cluster.dir, "up");
        expect(code, err).toBe(0);
        expect(await cluster.call(await cluster.master(), "GET", "kept")).toBe("1");
      } finally {
        await cluster.destroy();
      }
    },
  );

  seldom("refuse a live change of bind or ports, which restart --all-at-once then applies", async () => {
    const before = await dockerCluster(`${SMALL}security: { auth: password }\n`);
    onTestFinished(() => before.destroy());
    await before.settled();
    await before.write("kept", "1");
    const file = join(before.dir, "vedette.yaml");
    const original = readFileSync(file, "utf8");
    const base = await freePorts(10);
    const moved = original.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`);
    const bind = "bind: [127.0.0.1, 127.0.0.2]\n";
    const listPids = async () => (await before.runtime.inspect()).map(({ pid }) => pid);
    const pids = await listPids();
    for (const edited of [original + bind, moved]) {
      writeFileSync(file, edited);
      expect(await vedetteInline(before.dir, "up", "--finish")).toMatchObject({
        code: 2,
        err: expect.stringMatching(/nothing was touched[^]*restart --all-at-once/),
      });
    }
    expect(await listPids()).toEqual(pids);

    writeFileSync(file, moved + bind);
    const { code, err } = await vedetteInline(before.dir, "restart", "--all-at-once", "--yes");
    expect(code, err).toBe(0);
    const now = LiveCluster.open(before.dir, "docker");
    expect((await now.settled()).nodes.map(({ port }) => port)).toEqual([base, base + 1]);
    const added = { host: "127.0.0.2", port: base };
    expect(await answerTo({ ...added, reach: added }, now.ctx.access, ["GET", "kept"])).toBe("1");
  });

  seldom(
    "may be those of the machine itself, where a node that waits says its password to nobody",
    async () => {
      const host = `runtime: docker\ndocker: { network: host }\n${SMALL}security: { auth: password }\n`;
      const cluster = await LiveCluster.started(host, { steward: true }, "docker");
      const docker = (...args: string[]) => place.engine().docker(...args);
      const heard: string[] = [];
      const thief = createServer((socket) =>
        socket.on("data", (said) => {
          heard.push(String(said));
          socket.destroy();
        }),
      );
      try {
        const old = await cluster.master();
        const name = (id: string) => `${cluster.topology.name}-${id}`;
        await docker("kill", name(old));
        expect((await cluster.movedFrom(old)).master?.host).toBe("127.0.0.1");
        await cluster.settled();
        const replica = cluster.topology.redis.nodes.find(({ id }) => id === old);
        const health = await docker("inspect", "-f", "{{index .Config.Healthcheck.Test 1}}", name(old));
        expect(await docker("exec", name(old), "sh", "-c", `${health} && echo healthy`)).toContain("healthy");
        await cluster.ctx.runtime.stopSteward(10_000);
        for (const { id } of cluster.topology.sentinel.nodes) await docker("stop", name(id));
        await docker("restart", name(old));
        await once(thief.listen(replica?.port, "127.0.0.1"), "listening");
        const answer = await docker("exec", name(old), "sh", "-c", `${health} || echo ill`);
        expect(answer).toContain("ill");
        expect(heard).toEqual([]);
      } finally {
        thief.close();
        await cluster.destroy();
      }
    },
  );

  const lan = Object.values(networkInterfaces())
    .flat()
    .find((each) => each?.family === "IPv4" && !each.internal && !each.address.startsWith("172."))?.address;

  (lan === undefined ? it.skip : seldom)(
    "a server of the machine is adopted, also by a node that dies meanwhile",
    async () => {
      // Other machines can reach it.
      const password = randomUUID();
      vi.stubEnv("REDISCLI_AUTH", password);
      onTestFinished(() => void vi.unstubAllEnvs());
      const old = await OldServer.start(password, ["--bind", "127.0.0.1", lan ?? ""]);
      onTestFinished(() => old.stop());
      const cluster = await dockerCluster(`security: { auth: acl }\n${SMALL}`);
      onTestFinished(() => cluster.destroy());
      const type = async (...args: string[]) => {
        const done = await vedetteInline(cluster.dir, ...args, "--yes");
        expect(done.code, done.err).toBe(0);
      };
      await cluster.settled();
      await type("adopt", `${lan}:${old.port}`);
      await cluster.kill("redis-slave-1");
      await old.call("SET", "from", "before");
      await cluster.start("redis-slave-1");
      await cluster.settled();
      await type("switchover", "--to", "redis-slave-1");
      expect(await cluster.call("redis-slave-1", "GET", "from")).toBe("before");
    },
  );

  (lan === undefined ? it.skip : seldom)(
    "may be one that other machines see, which every node then announces",
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "vedette-lan-"));
      writeFileSync(join(dir, "secret"), "a-password", { mode: 0o600 });
      const cluster = await dockerCluster(
        `bind: [127.0.0.1, ${lan}]\nannounce: ${lan}\nsecurity: { passwordFile: ${dir}/secret }\n${SMALL}`,
      );
      try {
        const snapshot = await cluster.settled();
        expect(snapshot.nodes.every(({ host }) => host === lan)).toBe(true);
        expect(snapshot.nodes.filter(({ follows }) => follows?.host === lan)).toHaveLength(1);
        const { addresses } = await askAddresses(cluster.ctx);
        expect(addresses.every(({ host, answeredMs }) => host === lan && answeredMs !== null)).toBe(true);
      } finally {
        await cluster.destroy();
        rmSync(dir, { recursive: true, force: true });
      }
    },
  );
});
