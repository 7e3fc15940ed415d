import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { diagnosesOf } from "../../src/operations/doctor.ts";
import { vedette } from "../kit/cli.ts";
import { importStewardImage } from "../kit/docker-image.ts";
import { dockerPlace, freeSubnet, hindrance } from "../kit/docker-place.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { shared } from "../kit/shared-cluster.ts";
import { seldom } from "../kit/seldom.ts";

// The rendered Compose file by itself, as somebody uses it who has Docker and nothing of ours: no steward, no Node.js.
describe.skipIf(hindrance !== null)(`the Compose file alone (${hindrance ?? "Docker"})`, () => {
  const place = dockerPlace();
  const rendered = shared(
    async () => {
      const made = await render();
      const own = LiveCluster.open(made, "docker");
      await place.engine().compose(made, "up", "-d");
      return own;
    },
    async (own) => {
      await own.runtime.stopSteward(5_000);
      await place.engine().compose(own.dir, "--profile", "steward", "down", "--volumes");
      rmSync(own.dir, { recursive: true, force: true });
    },
  );
  let dir: string;
  let cluster: LiveCluster;

  beforeEach(async () => {
    cluster = rendered();
    dir = cluster.dir;
    await settled();
  });

  async function render(): Promise<string> {
    const made = mkdtempSync(join(tmpdir(), "vedette-compose-"));
    const port = await freePorts(10);
    writeFileSync(
      join(made, "vedette.yaml"),
      `name: plain${port}
runtime: docker
docker: { subnet: ${freeSubnet()} }
redis: { port: ${port}, replicas: 2, config: { appendfsync: always } }
sentinel: { port: ${port + 5}, downAfter: 3s, failoverTimeout: 5s }
monitoring: off
`,
    );
    expect(vedette(made, "render").code).toBe(0);
    return made;
  }

  /** Without a steward the Sentinels look every 10 s; for a test they look more often. */
  const settled = async () => {
    await cluster.hurry();
    const snapshot = await cluster.settled();
    // One master that all agree on, whatever was done to it.
    expect(snapshot.nodes.filter(({ role }) => role === "master")).toHaveLength(1);
    return snapshot;
  };
  const compose = (...args: string[]) => place.engine().compose(dir, ...args);
  const docker = (...args: string[]) => place.engine().docker(...args);
  const nameOf = (node: string) => `${cluster.topology.name}-${node}`;
  const failedOver = async (from: string) => (await cluster.movedFrom(from)).master?.node ?? "";
  /** Another master than the first one, and the first one as its replica. */
  const promoted = async () => {
    const master = await cluster.master();
    if (master !== "redis-master") return master;
    await docker("kill", nameOf(master));
    const next = await failedOver(master);
    await docker("start", nameOf(master));
    await settled();
    return next;
  };
  const has = async (key: string) => (await cluster.call(await cluster.master(), "EXISTS", key)) === 1;

  it("is taken by docker-compose's own check", async () => {
    await expect(compose("config", "--quiet")).resolves.toBeDefined();
  });

  seldom("tells of a health check that cannot fail, until it is taken out", async () => {
    const blind = async () =>
      (await diagnosesOf(cluster.ctx, { apartMs: 200 })).filter(({ code }) => code === "HEALTH_CHECK_BLIND");
    expect(await blind()).toEqual([]);
    const override = join(dir, "docker-compose.override.yml");
    const test = `redis-cli -p ${cluster.topology.redis.nodes[1]?.port} ping`;
    writeFileSync(override, `services: { redis-slave-1: { healthcheck: { test: "${test}" } } }\n`);
    await compose("up", "-d");
    await settled();
    const [found, ...others] = await blind();
    expect([found?.node, others]).toEqual(["redis-slave-1", []]);
    expect(found?.message).toContain(test);
    rmSync(override);
    await compose("up", "-d");
    await settled();
    expect(await blind()).toEqual([]);
  });

  it("fails over by Sentinel alone when the master's container is killed, which comes back as a replica", async () => {
    await cluster.write("killed", "1");
    const master = await promoted();
    const snapshot = await cluster.look();
    expect(snapshot.master?.node).toBe(master);
    expect(snapshot.nodes[0]).toMatchObject({ node: "redis-master", role: "replica", link: "up" });
    expect(await has("killed")).toBe(true);
  });

  it("keeps the promoted master and all writes over docker-compose down and up", async () => {
    const master = await promoted();
    await cluster.write("down-and-up", "1");
    await compose("down");
    expect(await docker("ps", "-aq")).toBe("");
    await compose("up", "-d");
    const snapshot = await settled();
    expect(snapshot.master?.node).toBe(master);
    expect(await has("down-and-up")).toBe(true);
  });

  seldom(
    "keeps master and writes over docker restart of the master, quick enough for nobody to notice",
    async () => {
      const master = await cluster.master();
      await cluster.write("restarted", "1");
      await docker("restart", nameOf(master));
      await settled();
      expect(await has("restarted")).toBe(true);
    },
  );

  seldom("lets the engine bring back a master whose process has crashed, with all writes", async () => {
    const master = await cluster.master();
    await cluster.write("crashed", "1");
    const pid = await docker("inspect", "-f", "{{.State.Pid}}", nameOf(master));
    process.kill(Number(pid), "SIGKILL");
    const again = async () => {
      const now = await docker("inspect", "-f", "{{.State.Pid}}", nameOf(master));
      return now !== "0" && now !== pid;
    };
    expect(await until(again, { deadlineMs: 20_000, everyMs: 50 })).not.toBeNull();
    await settled();
    expect(await has("crashed")).toBe(true);
  });

  seldom("keeps master and writes when the machine goes down and comes back", async () => {
    const master = await promoted();
    await cluster.write("rebooted", "1");
    await place.engine().reboot();
    expect((await settled()).master?.node).toBe(master);
    expect(await has("rebooted")).toBe(true);
  });

  seldom("never lets a node with an empty volume be master, nor empty the others", async () => {
    const old = await cluster.master();
    await cluster.write("kept", "1");
    await docker("rm", "-f", nameOf(old));
    await docker("volume", "rm", `${nameOf(old)}-data`);
    await compose("up", "-d");
    const snapshot = await settled();
    expect(snapshot.master?.node).not.toBe(old);
    expect(await has("kept")).toBe(true);
  });

  seldom("is told by the engine as unhealthy while a node waits, and the log says for what", async () => {
    const replica = cluster.redis().find((node) => node !== "redis-master") ?? "";
    await compose("stop", ...cluster.sentinels());
    await docker("restart", nameOf(replica));
    const waits = async () =>
      /waits: only 0 of 3 Sentinels answer/.test(await docker("logs", "--tail", "5", nameOf(replica)));
    expect(await until(waits, { deadlineMs: 20_000, everyMs: 100 })).not.toBeNull();
    await compose("start", ...cluster.sentinels());
  });

  seldom(
    "has a steward for those who want one, which watches and records without Docker's socket",
    async () => {
      await importStewardImage(place.engine(), "vedette-steward:local");
      await compose("--profile", "steward", "up", "-d", "steward");
      const name = nameOf("redis-steward");
      const log = async () => docker("logs", name);
      const says = (what: RegExp) =>
        until(async () => what.test(await log()), { deadlineMs: 30_000, everyMs: 100 });
      expect(await says(/watches only: .* fast failover is off/)).not.toBeNull();
      expect(await says(/steward started/)).not.toBeNull();
      expect(await docker("inspect", "-f", "{{json .Mounts}}", name)).not.toContain("docker.sock");
      expect(await docker("exec", name, "id", "-u")).toBe("1000");
      const old = await cluster.master();
      await docker("kill", nameOf(old));
      const master = await failedOver(old);
      expect(
        await says(new RegExp(`failover ${old} -> ${master} .*the Sentinels moved the master`)),
      ).not.toBeNull();
      const kept = await docker("exec", name, "cat", `/state/${cluster.topology.name}/history.jsonl`);
      expect(kept).toContain('"kind":"failover"');
      await docker("start", nameOf(old));
      await settled();
      await compose("--profile", "steward", "rm", "--stop", "--force", "steward");
    },
  );

  seldom("is looked at by Vedette, which leaves what is not its own alone", async () => {
    expect(vedette(dir, "status").out).toMatch(/quorum ok \(3 of 3 Sentinels answer/);
    const up = vedette(dir, "up");
    expect(up.code).toBe(1);
    expect(up.err).toMatch(/container plain\d+-redis-master already, made by Compose in/);
    expect(up.err).toMatch(/docker compose down/);
  });

  seldom("hands its volumes over to vedette up", async () => {
    const master = await cluster.master();
    await cluster.write("handed-over", "1");
    await compose("down");
    const up = vedette(dir, "up");
    expect(up.err + up.out).toMatch(/is up after/);
    expect(await cluster.master()).toBe(master);
    expect(await has("handed-over")).toBe(true);
    expect(vedette(dir, "clean", "--yes").code).toBe(0);
  });
});
