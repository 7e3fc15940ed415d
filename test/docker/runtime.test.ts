import { execFileSync } from "node:child_process";
import { copyFileSync, cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { evaluateFindings } from "../../src/cluster/evaluate-findings.ts";
import { readLostWrites } from "../../src/state/lost-writes-store.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { readHistoryFile } from "../../src/state/history-file.ts";
import { switchover } from "../../src/features/failover/switchover/switchover.ts";
import { runDrillScenario } from "../support/fixtures/drill-helpers.ts";
import { runVedetteSync, runVedetteInProcess } from "../support/cli.ts";
import { startDockerCluster, setUpDockerEngine, allocateTestSubnet } from "../support/docker/docker-setup.ts";
import { logIn, withConsole } from "../support/attacks/console-attacks.ts";
import { LiveCluster, LONG_DOWN_AFTER_YAML, reserveTestPorts } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { TrackingWriter } from "../support/load/tracking-writer.ts";
import { listOpenIncidents } from "../../src/cluster/incident.ts";
import { listSafetyCopies } from "../../src/data/copies/stored-copies.ts";
import { prepareEncryptedArchive, undoBadWrites } from "../support/undo/undo-scenario.ts";
import { waitFor } from "../support/wait-timeout.ts";
import { withBackupLine } from "../support/recovery/backup-yaml.ts";

describe("Docker runtime", () => {
  const dockerEnv = setUpDockerEngine();
  // Use a long down-after: on a busy host the supervisor can take 5 s to detect a container exit, and it
  // leaves the failover to Sentinel when down-after is about to expire.
  const getCluster = useSharedCluster(() => startDockerCluster(LONG_DOWN_AFTER_YAML));
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = getCluster();
    await cluster.waitForConvergence();
  });

  const inspectContainer = (node: string, format: string) =>
    dockerEnv.engine().docker("inspect", "-f", format, `${cluster.topology.name}-${node}`);

  it("starts a healthy cluster in which each container has its own IP address", async () => {
    const snapshot = await cluster.observe();
    expect(snapshot.master?.node).toBe("redis-master");
    const prefix = cluster.topology.docker.subnet.replace(".0/24", "");
    expect(snapshot.nodes.map(({ host }) => host)).toEqual([10, 11, 12].map((n) => `${prefix}.${n}`));
    expect(
      snapshot.nodes.every(({ replicaOf }) => replicaOf === null || replicaOf.host === `${prefix}.10`),
    ).toBe(true);
  });

  it("runs containers as the server user, without capabilities, on a read-only file system", async () => {
    expect(
      await inspectContainer(
        "redis-master",
        "{{.HostConfig.ReadonlyRootfs}} {{.Config.User}} {{.HostConfig.CapDrop}}",
      ),
    ).toBe("true 999:999 [ALL]");
    const name = `${cluster.topology.name}-redis-master`;
    expect(await dockerEnv.engine().docker("exec", name, "id", "-u")).toBe("999");
    await expect(dockerEnv.engine().docker("exec", name, "touch", "/x")).rejects.toThrow(
      /Read-only file system/,
    );
  });

  it("publishes ports only on the loopback address", async () => {
    const ports = JSON.parse(
      await inspectContainer("redis-master", "{{json .HostConfig.PortBindings}}"),
    ) as Record<string, { HostIp: string }[]>;
    expect(
      Object.values(ports)
        .flat()
        .map(({ HostIp }) => HostIp),
    ).toEqual(["127.0.0.1"]);
  });

  // With ACL users there is no single password to change.
  if (process.env["TEST_SECURITY"] === undefined)
    it("fails the container health check when the server rejects clients", async () => {
      const getHealth = (node: string) => inspectContainer(node, "{{.State.Health.Status}}");
      const waitForHealth = (node: string, status: string) =>
        waitFor(`the container of ${node} to be ${status}`, async () => (await getHealth(node)) === status, {
          timeoutMs: 60_000,
          intervalMs: 200,
          describeState: () => getHealth(node),
        });
      await waitForHealth("redis-slave-2", "healthy");
      // Simulate a changed password: the server replies NOAUTH, but `redis-cli` still exits with 0.
      await cluster.call("redis-slave-2", "CONFIG", "SET", "requirepass", "another");
      await waitForHealth("redis-slave-2", "unhealthy");
      await dockerEnv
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

  it("promotes another node on a switchover request without losing an acknowledged write", async () => {
    const oldMaster = await cluster.getMaster();
    const writer = new TrackingWriter(cluster).start();
    onTestFinished(() => writer.stop());
    await writer.waitForWrite();
    const result = await switchover(
      cluster.ctx,
      { to: null, reason: null, by: "test" },
      new AbortController().signal,
    );
    expect(result.promoted).not.toBe(oldMaster);
    await writer.waitForWrite();
    await writer.stop();
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  it("fails over immediately when the master's container is killed", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("before", "the crash");
    const result = await runDrillScenario(cluster, "kill");
    // Do not assert `lost: 0`: the container's network goes down with it, so writes in flight to the replicas
    // are lost.
    expect(result).toMatchObject({ before: { master }, promoted: [expect.any(String)], missing: [] });
    expect(await cluster.call(await cluster.getMaster(), "GET", "before")).toBe("the crash");
    expect((await runVedetteInProcess(cluster.dir, "history")).out).toMatch(
      /master process died; failover started immediately/,
    );
  });

  it("fails over immediately after a server crash, even though Docker restarts the container right away", async () => {
    const countFastFailovers = () =>
      readHistoryFile(cluster.runtime.paths.history).filter(({ cause }) =>
        cause?.includes("failover started immediately"),
      ).length;
    const before = countFastFailovers();
    for (let turn = 0; turn < 2; turn++) {
      const oldMaster = await cluster.getMaster();
      await cluster.writeReplicated(`crash-${turn}`, "1");
      process.kill(Number(await inspectContainer(oldMaster, "{{.State.Pid}}")), "SIGKILL");
      const after = await cluster.waitForNewMaster(oldMaster);
      const finalSnapshot = await cluster.waitForConvergence();
      expect(finalSnapshot.master?.node).toBe(after.master?.node);
      expect(finalSnapshot.nodes.find(({ node }) => node === oldMaster)?.role).toBe("replica");
      expect(await cluster.call(finalSnapshot.master?.node ?? "", "GET", `crash-${turn}`)).toBe("1");
    }
    expect(countFastFailovers(), cluster.collectLogs()).toBe(before + 2);
    expect((await runVedetteInProcess(cluster.dir, "history")).out).toMatch(/node-down .* killed by SIGKILL/);
  });

  it("recovers unreplicated writes after the master crashes or hangs", async () => {
    for (const fault of ["kill", "hang"] as const) {
      await cluster.waitForConvergence();
      const oldMaster = await cluster.getMaster();
      // nothing listens on this port
      for (const id of cluster.listDataNodeIds())
        if (id !== oldMaster) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1");
      await cluster.call(oldMaster, "SET", fault, "alone");
      await cluster.runtime.control.injectFault(oldMaster, fault);
      await cluster.waitForNewMaster(oldMaster);
      if (fault === "hang") await cluster.runtime.control.injectFault(oldMaster, "continue");
      const findLostWrites = async () =>
        (await readLostWrites(cluster.runtime.store)).find(({ node }) => node === oldMaster);
      expect(
        await waitFor(`the lost writes of ${oldMaster}`, findLostWrites, {
          timeoutMs: 60_000,
          describeState: () => readLostWrites(cluster.runtime.store),
        }),
      ).toMatchObject({
        commands: 1,
        incompleteReason: null,
      });
      const findIncident = async () =>
        listOpenIncidents(await cluster.observe()).find(({ node }) => node === oldMaster);
      const { id, safetyCopy = "" } = await waitFor(`an incident for ${oldMaster}`, findIncident, {
        timeoutMs: 30_000,
        describeState: async () => listOpenIncidents(await cluster.observe()),
      });
      if (fault === "kill") await runSuccessfully("lost-writes", "--apply", "--yes");
      else await runSuccessfully("restore", safetyCopy, "--keys", fault, "--yes");
      expect(await cluster.call(await cluster.getMaster(), "GET", fault)).toBe("alone");
      await runSuccessfully("acknowledge", id, "--reason", "recovered", "--delete", "--yes");
      expect(await listSafetyCopies(cluster.runtime.data, oldMaster)).not.toContainEqual(
        expect.objectContaining({ id: safetyCopy }),
      );
    }
  });

  it("runs every read-only command successfully against containers", async () => {
    for (const args of [
      ["status"],
      ["health"],
      ["sentinel-status"],
      ["connect-info"],
      ["info"],
      ["logs", "-n", "3"],
    ]) {
      // Retry: on a busy host, a late reply from a node can cause a finding for one observation.
      const tryCommand = async () => {
        const result = await runVedetteInProcess(cluster.dir, ...args);
        return result.code === 0 ? result : null;
      };
      // allow-poll: after a timeout, one more run provides the output for the assertion
      const outcome =
        (await pollUntil(tryCommand, { timeoutMs: 20_000 })) ??
        (await runVedetteInProcess(cluster.dir, ...args));
      expect(outcome, outcome.out).toMatchObject({ code: 0, err: "" });
    }
    expect((await runVedetteInProcess(cluster.dir, "logs", "-n", "400")).out).toMatch(
      /redis-slave-1 .* S \*/,
    );
  });

  it("shows a container's log in the console, and runs a job from there", async () => {
    await withConsole(cluster, await reserveTestPorts(1), async ({ url }) => {
      const headers = { cookie: await logIn(cluster, url), origin: url };
      const getPage = async (path: string) => (await fetch(new URL(path, url), { headers })).text();
      const options = { timeout: 60_000, interval: 500 };
      await expect.poll(() => getPage("/nodes/redis-sentinel-1"), options).toContain("+monitor master");
      const token = /name="token" value="([^"]+)"/.exec(await getPage("/job/resume"))?.[1] ?? "";
      const body = new URLSearchParams({ token, confirmed: "", sure: cluster.topology.name });
      const job = await fetch(`${url}/job/resume`, { method: "POST", body, headers });
      await expect.poll(() => getPage(job.url), options).toContain("Was not paused");
    });
  });

  const runSuccessfully = async (...args: string[]) => {
    const result = await runVedetteInProcess(cluster.dir, ...args);
    expect(result.code, result.err).toBe(0);
    return result;
  };

  const readTestKey = async () => {
    await cluster.waitForConvergence();
    return cluster.call(await cluster.getMaster(), "GET", "kept");
  };

  it("takes a backup from a replica and verifies it with the image's server", async () => {
    await cluster.writeReplicated("kept", "1");
    expect((await runSuccessfully("backup")).out).toMatch(/verified: loaded in/);
  });

  it("inspects a backup, restores it, and rolls back the restore", async () => {
    await cluster.writeReplicated("kept", "1");
    await runSuccessfully("backup");
    await cluster.writeReplicated("kept", "2");
    expect(
      runVedetteSync(cluster.dir, "restore", "latest", "--inspect", "--", "GET", "kept").out.trim(),
    ).toBe("1");
    await runSuccessfully("restore", "latest", "--keys", "kept", "--overwrite", "--yes");
    expect(await readTestKey()).toBe("1");
    await cluster.writeReplicated("kept", "2");
    await runSuccessfully("restore", "latest", "--yes");
    expect(await readTestKey()).toBe("1");
    await cluster.writeReplicated("after the restore", "1");
    const rollback = await runVedetteInProcess(cluster.dir, "restore", "--rollback", "--yes", "--json");
    expect(await readTestKey(), rollback.err).toBe("2");
    await runSuccessfully(
      "restore",
      JSON.parse(rollback.out).safetyCopies[0].id,
      "--keys",
      "after*",
      "--yes",
    );
    expect(await cluster.call(await cluster.getMaster(), "GETDEL", "after the restore")).toBe("1");
    expect((await cluster.runtime.data.getDiskUsage("redis-master")).asideLocations).toEqual([]);
  });

  /**
   * Corrupts a node's append-only file and restarts its container. Waits until the supervisor gives up on the
   * node, then returns the `NODE_CRASH_LOOP` finding.
   */
  const corruptAof = async (testCluster: LiveCluster, node: string) => {
    const name = `${testCluster.topology.name}-${node}`;
    const corruptScript = "cd /data/appendonlydir && printf nonsense >> $(ls | grep incr)";
    await dockerEnv.engine().docker("exec", name, "sh", "-c", corruptScript);
    await dockerEnv.engine().docker("kill", name);
    await dockerEnv.engine().docker("start", name);
    const hasGivenUp = (snapshot: Snapshot) =>
      snapshot.nodes.some((status) => status.node === node && status.isInBackoff);
    const snapshot = await testCluster.waitFor(`${node} is given up`, hasGivenUp);
    expect(await dockerEnv.engine().docker("inspect", "-f", "{{.State.Status}}", name)).toBe("exited");
    return evaluateFindings(testCluster.topology, snapshot).find(({ code }) => code === "NODE_CRASH_LOOP");
  };

  it("reinitializes a replica with a corrupt AOF and keeps its old data until the sync completes", async () => {
    const replica = cluster.listDataNodeIds().find((node) => node !== "redis-master") ?? "";
    const target = (await cluster.getMaster()) === replica ? "redis-master" : replica;
    const finding = await corruptAof(cluster, target);
    expect(finding?.message).toContain("Bad file format reading the append only file");
    expect(finding?.action).toBe(`vedette reinit ${target}`);
    const result = await runVedetteInProcess(cluster.dir, "reinit", target, "--yes");
    expect(result.err).toMatch(/moved the previous data of \S+ to aside-\d+ in volume/);
    expect(result.code).toBe(0);
    expect((await cluster.runtime.data.getDiskUsage(target)).asideLocations).toEqual([]);
  });

  it("repairs a corrupt AOF on a single-node cluster with the command that the finding suggests", async () => {
    const singleNode = await startDockerCluster(
      "redis: { port: BASE, replicas: 0 }\nsentinel: { port: SENTINELS, count: 1 }\n",
    );
    try {
      await singleNode.writeReplicated("kept", "1");
      const finding = await corruptAof(singleNode, "redis-master");
      const [, command = ""] =
        /^(docker run .*manifest'), .* then run vedette start/.exec(finding?.action ?? "") ?? [];
      execFileSync("sh", ["-c", command.replace(" -it ", " -i ")], { input: "y\n" }); // tests have no TTY
      expect((await runVedetteInProcess(singleNode.dir, "start", "redis-master")).code).toBe(0);
      await singleNode.waitForConvergence();
      expect(await singleNode.call("redis-master", "GET", "kept")).toBe("1");
    } finally {
      await singleNode.destroy();
    }
  });

  it("restarts a replica, and stops and starts a Sentinel, without changing the master", async () => {
    expect((await runVedetteInProcess(cluster.dir, "restart", "redis-slave-2")).code).toBe(0);
    await cluster.waitForConvergence();
    const master = await cluster.getMaster();
    expect((await runVedetteInProcess(cluster.dir, "stop", "redis-sentinel-3")).code).toBe(0);
    expect(await inspectContainer("redis-sentinel-3", "{{.State.Status}}")).toBe("exited");
    expect((await runVedetteInProcess(cluster.dir, "start", "redis-sentinel-3")).code).toBe(0);
    expect(await cluster.getMaster()).toBe(master);
  });

  it("applies Redis settings live, and container limits at the next restart", async () => {
    const file = join(cluster.dir, "vedette.yaml");
    const changed = readFileSync(file, "utf8")
      .replace("docker: {", "resources: { memory: 900mb }\ndocker: {")
      .replace("replicas: 2", "replicas: 2, config: { maxmemory: 300mb }");
    writeFileSync(file, changed);
    const startedAt = await inspectContainer("redis-slave-1", "{{.State.StartedAt}}");
    expect((await runVedetteInProcess(cluster.dir, "up")).code).toBe(0);
    expect(await cluster.call("redis-slave-1", "CONFIG", "GET", "maxmemory")).toEqual([
      "maxmemory",
      "314572800",
    ]);
    expect(await inspectContainer("redis-slave-1", "{{.State.StartedAt}}")).toBe(startedAt);
    expect((await runVedetteInProcess(cluster.dir, "restart", "redis-slave-1")).code).toBe(0);
    expect(await inspectContainer("redis-slave-1", "{{.HostConfig.Memory}}")).toBe(String(900 * 1024 * 1024));
  });

  it("undoes writes from an encrypted archive, and takes the undo back", async () => {
    const file = join(cluster.dir, "vedette.yaml");
    const original = readFileSync(file, "utf8");
    writeFileSync(file, withBackupLine(original, await prepareEncryptedArchive(cluster.dir)));
    onTestFinished(async () => {
      writeFileSync(file, original);
      await runSuccessfully("up", "--yes");
    });
    await runSuccessfully("up", "--yes");
    const id = await undoBadWrites(cluster.dir);
    await runSuccessfully("restore", id, "--keys", "*", "--overwrite", "--yes");
    expect(await cluster.call(await cluster.getMaster(), "GET", "price:1")).toBe("bad");
    await runSuccessfully("backup", "delete", id, "--yes");
    expect((await runSuccessfully("backup", "list")).out).not.toContain(`\n${id} `);
  });

  it("refuses to stop or delete the containers from another directory with the same configuration", async () => {
    const otherDir = mkdtempSync(join(tmpdir(), "vedette-elsewhere-"));
    copyFileSync(join(cluster.dir, "vedette.yaml"), join(otherDir, "vedette.yaml"));
    const ownerMessage = `of cluster ${cluster.topology.name} in ${cluster.dir}`;
    await cluster.writeReplicated("kept", "1");
    const running = await dockerEnv.engine().docker("ps", "-q");
    for (const command of ["up", "down", "clean --yes", "flush-all --yes", "switchover"]) {
      const refused = await runVedetteInProcess(otherDir, ...command.split(" "));
      expect(refused.err, command).toContain(ownerMessage);
      expect(refused.code, command).toBe(1);
    }
    expect((await runVedetteInProcess(otherDir, "status")).out).toContain(ownerMessage);
    // The runtime itself refuses, so a supervisor is blocked too. Otherwise Compose would take over the
    // containers and recreate them.
    const otherRuntime = LiveCluster.open(otherDir, "docker").runtime;
    await expect(otherRuntime.config.prepare("redis-slave-1", null)).rejects.toThrow(ownerMessage);
    // A full copy of the directory has the same cluster identity, but still does not own the Docker
    // resources.
    cpSync(cluster.dir, otherDir, { recursive: true });
    expect((await runVedetteInProcess(otherDir, "down")).err).toContain(ownerMessage);
    expect((await runVedetteInProcess(otherDir, "clean", "--yes")).err).not.toMatch(
      /volume|container|network/,
    );
    expect(await dockerEnv.engine().docker("ps", "-q")).toBe(running);
    expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
    rmSync(otherDir, { recursive: true });
  });

  it("rejects the local runtime for a cluster that was started with Docker", async () => {
    const result = await runVedetteInProcess(cluster.dir, "up", "--runtime", "local");
    expect(result.code).toBe(2);
    expect(result.err).toMatch(/was started with runtime docker, which has its data/);
    expect(runVedetteSync(cluster.dir, "up", "--runtime", "podman").err).toMatch(
      /valid values are local, docker, kubernetes/,
    );
  });

  it("keeps master and data across down and up with a new directory and subnet, and deletes everything on clean", async () => {
    const { name } = cluster.topology;
    const docker = dockerEnv.engine();
    const master = await cluster.getMaster();
    await cluster.writeReplicated("moved", "1");
    const movedDir = `${cluster.dir}-moved`;
    renameSync(cluster.dir, movedDir);
    expect((await runVedetteInProcess(movedDir, "down")).out).toMatch(/stopped in [\d.]+ s/);
    expect(await docker.docker("ps", "-q")).toBe("");
    const file = join(movedDir, "vedette.yaml");
    const subnet = allocateTestSubnet();
    writeFileSync(file, readFileSync(file, "utf8").replace(cluster.topology.docker.subnet, subnet));
    const up = await runVedetteInProcess(movedDir, "up");
    expect(up.code, up.err).toBe(0);
    expect(up.out).toMatch(new RegExp(`master +${master} +${subnet.replace("0/24", "")}`));
    expect(await cluster.call(master, "GET", "moved")).toBe("1");
    const result = await runVedetteInProcess(movedDir, "clean", "--yes");
    expect(result.err + result.out).toMatch(new RegExp(`deleted volume ${name}-redis-master-data`));
    expect(result.code).toBe(0);
    rmSync(movedDir, { recursive: true });
    expect(await docker.docker("ps", "-aq")).toBe("");
    expect(await docker.docker("volume", "ls", "-q")).toBe("");
    expect(await docker.docker("network", "ls", "--format", "{{.Name}}")).not.toContain(name);
  });
});
