import { execFileSync } from "node:child_process";
import { copyFileSync, cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { findings } from "../../src/cluster/findings.ts";
import { readLostWrites } from "../../src/runtimes/lost-writes.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { testFailover } from "../../src/operations/drill/test-failover.ts";
import { switchover } from "../../src/operations/switchover.ts";
import { vedette, vedetteInline } from "../kit/cli.ts";
import { dockerCluster, dockerPlace, freeSubnet, hindrance } from "../kit/docker-place.ts";
import { LiveCluster, LONG_DOWN_AFTER } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { seldom } from "../kit/seldom.ts";

describe.skipIf(hindrance !== null)(`containers (${hindrance ?? "Docker"})`, () => {
  const place = dockerPlace();
  // On a busy host the supervisor can need 5 s to see a container exit, and it defers to Sentinel when down-after is near.
  const shared = sharedCluster(() => dockerCluster(LONG_DOWN_AFTER));
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = shared();
    await cluster.settled();
  });

  const state = (node: string, what: string) =>
    place.engine().docker("inspect", "-f", what, `${cluster.topology.name}-${node}`);

  it("come up as a settled cluster, each at an address of its own", async () => {
    const snapshot = await cluster.look();
    expect(snapshot.master?.node).toBe("redis-master");
    const prefix = cluster.topology.docker.subnet.replace(".0/24", "");
    expect(snapshot.nodes.map(({ host }) => host)).toEqual([10, 11, 12].map((n) => `${prefix}.${n}`));
    expect(snapshot.nodes.every(({ follows }) => follows === null || follows.host === `${prefix}.10`)).toBe(
      true,
    );
  });

  it("run as the server's user, without privileges, on a file system that they cannot write to", async () => {
    expect(
      await state("redis-master", "{{.HostConfig.ReadonlyRootfs}} {{.Config.User}} {{.HostConfig.CapDrop}}"),
    ).toBe("true 999:999 [ALL]");
    const name = `${cluster.topology.name}-redis-master`;
    expect(await place.engine().docker("exec", name, "id", "-u")).toBe("999");
    await expect(place.engine().docker("exec", name, "touch", "/x")).rejects.toThrow(/Read-only file system/);
  });

  it("are published on the loopback address alone", async () => {
    const ports = JSON.parse(await state("redis-master", "{{json .HostConfig.PortBindings}}")) as Record<
      string,
      { HostIp: string }[]
    >;
    expect(
      Object.values(ports)
        .flat()
        .map(({ HostIp }) => HostIp),
    ).toEqual(["127.0.0.1"]);
  });

  // With users there is no one password to change.
  if (process.env["TEST_SECURITY"] === undefined)
    seldom("have health checks that fail when the server is not there for clients", async () => {
      const health = (node: string) => state(node, "{{.State.Health.Status}}");
      const becomes = (node: string, status: string) =>
        until(async () => (await health(node)) === status, { deadlineMs: 60_000, everyMs: 200 });
      expect(await becomes("redis-slave-2", "healthy")).not.toBeNull();
      // As a container whose password was changed: the server answers NOAUTH, and redis-cli exits with 0.
      await cluster.call("redis-slave-2", "CONFIG", "SET", "requirepass", "another");
      expect(await becomes("redis-slave-2", "unhealthy")).not.toBeNull();
      await place
        .engine()
        .docker(
          "exec",
          "-e",
          "REDISCLI_AUTH=another",
          `${cluster.topology.name}-redis-slave-2`,
          "redis-cli",
          "-p",
          String(cluster.topology.redis.nodes[2]?.port),
          "CONFIG",
          "SET",
          "requirepass",
          "",
        );
    });

  it("move their master on request without losing a write", async () => {
    const before = await cluster.master();
    const moved = await switchover(
      cluster.ctx,
      { to: null, reason: null, by: "test" },
      new AbortController().signal,
    );
    expect(moved.promoted).not.toBe(before);
  });

  it("fail over at once when the master's container dies, for that is certain", async () => {
    const master = await cluster.master();
    await cluster.write("before", "its death");
    const test = await testFailover(
      cluster.ctx,
      { master, fault: "kill" },
      () => {},
      new AbortController().signal,
    );
    // Not `lost: 0`: a container takes its network with it, and with that what was on its way to the replicas.
    expect(test).toMatchObject({ ok: true, before: master });
    expect(await cluster.call(await cluster.master(), "GET", "before")).toBe("its death");
    expect((await vedetteInline(cluster.dir, "history")).out).toMatch(
      /master process died; failover started immediately/,
    );
  });

  it("fail over at once when the server crashes, though the engine starts its container again at once", async () => {
    const asked = () =>
      readHistory(cluster.runtime.paths.history).filter(({ cause }) =>
        cause?.includes("failover started immediately"),
      ).length;
    const before = asked();
    for (let turn = 0; turn < 2; turn++) {
      const old = await cluster.master();
      await cluster.write(`crash-${turn}`, "1");
      process.kill(Number(await state(old, "{{.State.Pid}}")), "SIGKILL");
      const after = await cluster.movedFrom(old);
      const end = await cluster.settled();
      expect(end.master?.node).toBe(after.master?.node);
      expect(end.nodes.find(({ node }) => node === old)?.role).toBe("replica");
      expect(await cluster.call(end.master?.node ?? "", "GET", `crash-${turn}`)).toBe("1");
    }
    expect(asked(), cluster.logs()).toBe(before + 2);
    expect((await vedetteInline(cluster.dir, "history")).out).toMatch(/node-down .* ended by SIGKILL/);
  });

  seldom("keep the writes that a master had taken alone when its server crashed, or hung", async () => {
    for (const fault of ["kill", "hang"] as const) {
      await cluster.settled();
      const old = await cluster.master();
      for (const id of cluster.redis()) if (id !== old) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1"); // nobody is there
      await cluster.call(old, "SET", fault, "alone");
      await cluster.runtime.fault(old, fault);
      await cluster.movedFrom(old);
      if (fault === "hang") await cluster.runtime.fault(old, "continue");
      const kept = async () => (await readLostWrites(cluster.runtime.store)).find(({ node }) => node === old);
      expect(await until(kept, { deadlineMs: 60_000 })).toMatchObject({ commands: 1, missing: null });
      await well("lost-writes", "--apply", "--yes");
      expect(await cluster.call(await cluster.master(), "GET", fault)).toBe("alone");
    }
  });

  it("are told by every command as processes are", async () => {
    for (const args of [
      ["status"],
      ["health"],
      ["ps"],
      ["sentinel-status"],
      ["addresses"],
      ["info"],
      ["logs", "-n", "3"],
    ]) {
      // So is a node that answers a busy machine too late, for one look.
      const fine = async () => {
        const done = await vedetteInline(cluster.dir, ...args);
        if (done.code === 0) return done;
        // What the crashes of other tests have dropped is a finding, and the steward may come to it only now.
        await well("lost-writes", "--forget", "--yes");
        return null;
      };
      const told = (await until(fine, { deadlineMs: 20_000 })) ?? (await vedetteInline(cluster.dir, ...args));
      expect(told, told.out).toMatchObject({ code: 0, err: "" });
    }
    expect((await vedetteInline(cluster.dir, "logs", "-n", "400")).out).toMatch(/redis-slave-1 .* S \*/);
    const ps = (await vedetteInline(cluster.dir, "ps")).out;
    expect(ps.match(/running/g)).toHaveLength(7);
    expect(ps).toMatch(/redis-master .* \d+\.?\d* MiB/); // the server's memory, not that of Docker's init before it
  });

  const well = async (...args: string[]) => {
    const done = await vedetteInline(cluster.dir, ...args);
    expect(done.code, done.err).toBe(0);
    return done;
  };

  const kept = async () => {
    await cluster.settled();
    return cluster.call(await cluster.master(), "GET", "kept");
  };

  it("back up from a replica, and prove it with the image's own server", async () => {
    await cluster.write("kept", "1");
    expect((await well("backup")).out).toMatch(/good: loaded in/);
  });

  seldom("get a backup back, look into one, and undo a restore", async () => {
    await cluster.write("kept", "1");
    await well("backup");
    await cluster.write("kept", "2");
    expect(vedette(cluster.dir, "restore", "latest", "--look", "--", "GET", "kept").out.trim()).toBe("1");
    await well("restore", "latest", "--yes");
    expect(await kept()).toBe("1");
    await well("restore", "--rollback", "--yes");
    expect(await kept()).toBe("2");
    expect((await cluster.runtime.data.room("redis-master")).aside).toEqual([]);
  });

  /** Ends a node whose append-only file ends in nonsense then; returns its finding once the steward has given it up. */
  const damaged = async (on: LiveCluster, node: string) => {
    const name = `${on.topology.name}-${node}`;
    const spoil = "cd /data/appendonlydir && printf nonsense >> $(ls | grep incr)";
    await place.engine().docker("exec", name, "sh", "-c", spoil);
    await place.engine().docker("kill", name);
    await place.engine().docker("start", name);
    const gaveUp = (snapshot: Snapshot) => snapshot.nodes.some((each) => each.node === node && each.gaveUp);
    const seen = await on.eventually(`${node} is given up`, gaveUp);
    expect(await place.engine().docker("inspect", "-f", "{{.State.Status}}", name)).toBe("exited");
    return findings(on.topology, seen).find(({ code }) => code === "NODE_GAVE_UP");
  };

  seldom(
    "rebuild a replica that cannot read its data from its master, keeping the old until the new is there",
    async () => {
      const replica = cluster.redis().find((node) => node !== "redis-master") ?? "";
      const target = (await cluster.master()) === replica ? "redis-master" : replica;
      const finding = await damaged(cluster, target);
      expect(finding?.message).toContain("Bad file format reading the append only file");
      expect(finding?.action).toBe(`vedette reinit ${target}`);
      const done = await vedetteInline(cluster.dir, "reinit", target, "--yes");
      expect(done.err).toMatch(/is in aside-\d+ of volume/);
      expect(done.code).toBe(0);
      expect((await cluster.runtime.data.room(target)).aside).toEqual([]);
    },
  );

  seldom("mend the data of a node that has no other to copy from, as its finding says", async () => {
    const alone = await dockerCluster(
      "redis: { port: BASE, replicas: 0 }\nsentinel: { port: SENTINELS, count: 1 }\n",
    );
    try {
      await alone.write("kept", "1");
      const finding = await damaged(alone, "redis-master");
      const [, command = ""] =
        /^(docker run .*manifest'), .* then vedette start/.exec(finding?.action ?? "") ?? [];
      execFileSync("sh", ["-c", command.replace(" -it ", " -i ")], { input: "y\n" }); // no terminal here
      expect((await vedetteInline(alone.dir, "start", "redis-master")).code).toBe(0);
      await alone.settled();
      expect(await alone.call("redis-master", "GET", "kept")).toBe("1");
    } finally {
      await alone.destroy();
    }
  });

  seldom("restart one by one and come back in sync", async () => {
    expect((await vedetteInline(cluster.dir, "restart", "redis-slave-2")).code).toBe(0);
    await cluster.settled();
    const master = await cluster.master();
    expect((await vedetteInline(cluster.dir, "stop", "redis-sentinel-3")).code).toBe(0);
    expect(await state("redis-sentinel-3", "{{.State.Status}}")).toBe("exited");
    expect((await vedetteInline(cluster.dir, "start", "redis-sentinel-3")).code).toBe(0);
    expect(await cluster.master()).toBe(master);
  });

  seldom(
    "take over what a running Redis can change, and the container's own limits at its next start",
    async () => {
      const file = join(cluster.dir, "vedette.yaml");
      const changed = readFileSync(file, "utf8")
        .replace("docker: {", "docker: { memory: 900mb,")
        .replace("replicas: 2", "replicas: 2, config: { maxmemory: 300mb }");
      writeFileSync(file, changed);
      const started = await state("redis-slave-1", "{{.State.StartedAt}}");
      expect((await vedetteInline(cluster.dir, "up")).code).toBe(0);
      expect(await cluster.call("redis-slave-1", "CONFIG", "GET", "maxmemory")).toEqual([
        "maxmemory",
        "314572800",
      ]);
      expect(await state("redis-slave-1", "{{.State.StartedAt}}")).toBe(started);
      expect((await vedetteInline(cluster.dir, "restart", "redis-slave-1")).code).toBe(0);
      expect(await state("redis-slave-1", "{{.HostConfig.Memory}}")).toBe(String(900 * 1024 * 1024));
    },
  );

  seldom(
    "belong to their directory: the same topology in another one can neither stop nor delete them",
    async () => {
      const elsewhere = mkdtempSync(join(tmpdir(), "vedette-elsewhere-"));
      copyFileSync(join(cluster.dir, "vedette.yaml"), join(elsewhere, "vedette.yaml"));
      const here = `of cluster ${cluster.topology.name} in ${cluster.dir}`;
      await cluster.write("kept", "1");
      const running = await place.engine().docker("ps", "-q");
      for (const command of ["up", "down", "clean --yes", "flush-all --yes", "switchover"]) {
        const refused = await vedetteInline(elsewhere, ...command.split(" "));
        expect(refused.err, command).toContain(here);
        expect(refused.code, command).toBe(1);
      }
      expect((await vedetteInline(elsewhere, "status")).out).toContain(here);
      // Every caller is refused, a steward included: Compose would take them for its own, and make them anew.
      const other = LiveCluster.open(elsewhere, "docker").runtime;
      await expect(other.prepare("redis-slave-1", null)).rejects.toThrow(here);
      // A copy has the identity, too, but not what was made with it.
      cpSync(cluster.dir, elsewhere, { recursive: true });
      expect((await vedetteInline(elsewhere, "down")).err).toContain(here);
      expect((await vedetteInline(elsewhere, "clean", "--yes")).err).not.toMatch(/volume|container|network/);
      expect(await place.engine().docker("ps", "-q")).toBe(running);
      expect(await cluster.call(await cluster.master(), "GET", "kept")).toBe("1");
      rmSync(elsewhere, { recursive: true });
    },
  );

  it("refuse to be mixed with processes of this machine", async () => {
    const mixed = await vedetteInline(cluster.dir, "up", "--runtime", "local");
    expect(mixed.code).toBe(2);
    expect(mixed.err).toMatch(/was started with docker, and its data is there/);
    expect(vedette(cluster.dir, "up", "--runtime", "podman").err).toMatch(
      /there are local, docker, kubernetes/,
    );
  });

  seldom(
    "go down and come up with the same master and data, also in another directory and subnet, and are gone after clean",
    async () => {
      const { name } = cluster.topology;
      const docker = place.engine();
      const master = await cluster.master();
      await cluster.write("moved", "1");
      const moved = `${cluster.dir}-moved`;
      renameSync(cluster.dir, moved);
      expect((await vedetteInline(moved, "down")).out).toMatch(/is down/);
      expect(await docker.docker("ps", "-q")).toBe("");
      const file = join(moved, "vedette.yaml");
      const subnet = freeSubnet();
      writeFileSync(file, readFileSync(file, "utf8").replace(cluster.topology.docker.subnet, subnet));
      const up = await vedetteInline(moved, "up");
      expect(up.code, up.err).toBe(0);
      expect(up.out).toMatch(new RegExp(`master +${master} +${subnet.replace("0/24", "")}`));
      expect(await cluster.call(master, "GET", "moved")).toBe("1");
      const done = await vedetteInline(moved, "clean", "--yes");
      expect(done.err + done.out).toMatch(new RegExp(`deleted volume ${name}-redis-master-data`));
      expect(done.code).toBe(0);
      rmSync(moved, { recursive: true });
      expect(await docker.docker("ps", "-aq")).toBe("");
      expect(await docker.docker("volume", "ls", "-q")).toBe("");
      expect(await docker.docker("network", "ls", "--format", "{{.Name}}")).not.toContain(name);
    },
  );
});
