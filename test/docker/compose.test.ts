import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { runVedetteSync } from "../support/cli.ts";
import { importSupervisorImage } from "../support/docker/docker-image.ts";
import { setUpDockerEngine, allocateTestSubnet } from "../support/docker/docker-setup.ts";
import { reserveTestPorts, LiveCluster } from "../support/live-cluster.ts";
import { useSharedFixture } from "../support/shared-cluster.ts";
import { waitFor } from "../support/wait-timeout.ts";

// Tests the rendered Compose file the way a user with only Docker runs it, without the supervisor or Node.js.
describe("standalone Compose file", () => {
  const dockerEnv = setUpDockerEngine();
  const getComposeCluster = useSharedFixture(
    async () => {
      const projectDir = await renderComposeProject();
      const composeCluster = LiveCluster.open(projectDir, "docker");
      await dockerEnv.engine().compose(projectDir, "up", "-d");
      return composeCluster;
    },
    async (composeCluster) => {
      await composeCluster.runtime.supervisor.stop(5_000);
      await dockerEnv.engine().compose(composeCluster.dir, "--profile", "supervisor", "down", "--volumes");
      rmSync(composeCluster.dir, { recursive: true, force: true });
    },
  );
  let dir: string;
  let cluster: LiveCluster;

  beforeEach(async () => {
    cluster = getComposeCluster();
    dir = cluster.dir;
    await waitUntilSettled();
  });

  async function renderComposeProject(): Promise<string> {
    const projectDir = mkdtempSync(join(tmpdir(), "vedette-compose-"));
    const port = await reserveTestPorts(10);
    writeFileSync(
      join(projectDir, "vedette.yaml"),
      `name: plain${port}
runtime: docker
docker: { subnet: ${allocateTestSubnet()} }
redis: { port: ${port}, replicas: 2, config: { appendfsync: always } }
sentinel: { port: ${port + 5}, downAfter: 3s, failoverTimeout: 5s }
monitoring: off
`,
    );
    expect(runVedetteSync(projectDir, "render").code).toBe(0);
    return projectDir;
  }

  /**
   * Waits until the cluster is healthy. Without a supervisor the Sentinels poll only every 10 s, so this
   * shortens their period first.
   */
  const waitUntilSettled = async () => {
    await cluster.speedUpSentinels();
    const snapshot = await cluster.waitForConvergence();
    // There must be exactly one master, regardless of the preceding fault.
    expect(snapshot.nodes.filter(({ role }) => role === "master")).toHaveLength(1);
    return snapshot;
  };
  const compose = (...args: string[]) => dockerEnv.engine().compose(dir, ...args);
  const docker = (...args: string[]) => dockerEnv.engine().docker(...args);
  const getContainerName = (node: string) => `${cluster.topology.name}-${node}`;
  const waitForNewMaster = async (from: string) => (await cluster.waitForNewMaster(from)).master?.node ?? "";
  /**
   * Ensures that a failover has happened and that the initial master is a replica. Returns the current
   * master.
   */
  const ensureFailedOver = async () => {
    const master = await cluster.getMaster();
    if (master !== "redis-master") return master;
    await docker("kill", getContainerName(master));
    const next = await waitForNewMaster(master);
    await docker("start", getContainerName(master));
    await waitUntilSettled();
    return next;
  };
  const hasKey = async (key: string) => (await cluster.call(await cluster.getMaster(), "EXISTS", key)) === 1;

  it("passes `docker compose config`", async () => {
    await expect(compose("config", "--quiet")).resolves.toBeDefined();
  });

  it("fails over with Sentinel alone when the master's container is killed, and restarts it as a replica", async () => {
    await cluster.writeReplicated("killed", "1");
    const master = await ensureFailedOver();
    const snapshot = await cluster.observe();
    expect(snapshot.master?.node).toBe(master);
    expect(snapshot.nodes[0]).toMatchObject({ node: "redis-master", role: "replica", link: "up" });
    expect(await hasKey("killed")).toBe(true);
  });

  it("keeps the promoted master and all writes across `docker compose down` and `up`", async () => {
    const master = await ensureFailedOver();
    await cluster.writeReplicated("down-and-up", "1");
    await compose("down");
    expect(await docker("ps", "-aq")).toBe("");
    await compose("up", "-d");
    const snapshot = await waitUntilSettled();
    expect(snapshot.master?.node).toBe(master);
    expect(await hasKey("down-and-up")).toBe(true);
  });

  it("keeps all writes across a quick `docker restart` of the master", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("restarted", "1");
    await docker("restart", getContainerName(master));
    await waitUntilSettled();
    expect(await hasKey("restarted")).toBe(true);
  });

  it("keeps all writes when Docker restarts a crashed master", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("crashed", "1");
    const pid = await docker("inspect", "-f", "{{.State.Pid}}", getContainerName(master));
    process.kill(Number(pid), "SIGKILL");
    const hasRestarted = async () => {
      const currentPid = await docker("inspect", "-f", "{{.State.Pid}}", getContainerName(master));
      return currentPid !== "0" && currentPid !== pid;
    };
    await waitFor("Docker to restart the master's container", hasRestarted, {
      timeoutMs: 20_000,
      intervalMs: 50,
    });
    await waitUntilSettled();
    expect(await hasKey("crashed")).toBe(true);
  });

  it("keeps the master and all writes across a host reboot", async () => {
    const master = await ensureFailedOver();
    await cluster.writeReplicated("rebooted", "1");
    await dockerEnv.engine().reboot();
    expect((await waitUntilSettled()).master?.node).toBe(master);
    expect(await hasKey("rebooted")).toBe(true);
  });

  it("never lets a node with an empty volume become master and wipe its replicas", async () => {
    const oldMaster = await cluster.getMaster();
    await cluster.writeReplicated("kept", "1");
    await docker("rm", "-f", getContainerName(oldMaster));
    await docker("volume", "rm", `${getContainerName(oldMaster)}-data`);
    await compose("up", "-d");
    const snapshot = await waitUntilSettled();
    expect(snapshot.master?.node).not.toBe(oldMaster);
    expect(await hasKey("kept")).toBe(true);
  });

  it("logs the reason when a node waits for the Sentinels", async () => {
    const replica = cluster.listDataNodeIds().find((node) => node !== "redis-master") ?? "";
    await compose("stop", ...cluster.listSentinelIds());
    await docker("restart", getContainerName(replica));
    const isWaitLogged = async () =>
      /\[waiting\] only 0 of 3 Sentinels are responding/.test(
        await docker("logs", "--tail", "5", getContainerName(replica)),
      );
    await waitFor("the replica to log that it waits for the Sentinels", isWaitLogged, {
      timeoutMs: 20_000,
      intervalMs: 100,
      describeState: () => docker("logs", "--tail", "5", getContainerName(replica)),
    });
    await compose("start", ...cluster.listSentinelIds());
  });

  it("offers an optional supervisor that observes and records failovers without the Docker socket", async () => {
    await importSupervisorImage(dockerEnv.engine(), "vedette-supervisor:local");
    await compose("--profile", "supervisor", "up", "-d", "supervisor");
    const name = getContainerName("redis-supervisor");
    const readLog = async () => docker("logs", name);
    const waitForLog = (pattern: RegExp) =>
      waitFor(`${pattern} in the supervisor's log`, async () => pattern.test(await readLog()), {
        timeoutMs: 30_000,
        intervalMs: 100,
        describeState: readLog,
      });
    await waitForLog(/watch-only mode: .* fast failover is off/);
    await waitForLog(/supervisor started/);
    expect(await docker("inspect", "-f", "{{json .Mounts}}", name)).not.toContain("docker.sock");
    expect(await docker("exec", name, "id", "-u")).toBe("1000");
    const oldMaster = await cluster.getMaster();
    await docker("kill", getContainerName(oldMaster));
    const master = await waitForNewMaster(oldMaster);
    await waitForLog(new RegExp(`failover ${oldMaster} -> ${master} .*the Sentinels promoted a new master`));
    const history = await docker("exec", name, "cat", `/state/${cluster.topology.name}/history.jsonl`);
    expect(history).toContain('"kind":"failover"');
    await docker("start", getContainerName(oldMaster));
    await waitUntilSettled();
    await compose("--profile", "supervisor", "rm", "--stop", "--force", "supervisor");
  });

  it("allows `vedette status` but refuses `vedette up` on containers that it did not create", async () => {
    expect(runVedetteSync(dir, "status").out).toMatch(/quorum ok \(3 of 3 Sentinels reachable/);
    const up = runVedetteSync(dir, "up");
    expect(up.code).toBe(1);
    expect(up.err).toMatch(/already in use by container plain\d+-redis-master, created by Compose in/);
    expect(up.err).toMatch(/docker compose down/);
  });

  it("lets `vedette up` take over the volumes after `docker compose down`", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("handed-over", "1");
    await compose("down");
    const up = runVedetteSync(dir, "up");
    expect(up.err + up.out).toMatch(/is up after/);
    expect(await cluster.getMaster()).toBe(master);
    expect(await hasKey("handed-over")).toBe(true);
    expect(runVedetteSync(dir, "clean", "--yes").code).toBe(0);
  });
});
