import { randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { probeAdvertisedAddresses } from "../../src/features/connect/advertised-addresses.ts";
import { getDockerNetworkName } from "../../src/config/settings/docker-settings.ts";
import { runVedetteSync, runVedetteAsGroup, runVedetteInProcess } from "../support/cli.ts";
import { startDockerCluster, setUpDockerEngine, SMALL_CLUSTER_YAML } from "../support/docker/docker-setup.ts";
import { withFirewallRule } from "../support/faults/firewall.ts";
import { ForeignListener } from "../support/faults/foreign-listener.ts";
import { reserveTestPorts, LiveCluster, NO_AUTH_YAML } from "../support/live-cluster.ts";
import { StandaloneServer } from "../support/servers/standalone-server.ts";
import { tryNodeCommand } from "../support/attacks/access-probes.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { ENGINE_IMAGES } from "../../src/config/settings/default-images.ts";
import { waitFor } from "../support/wait-timeout.ts";

describe("container addresses", () => {
  const dockerEnv = setUpDockerEngine();

  describe("in a dedicated Docker network", () => {
    const shared = useSharedCluster(() => startDockerCluster(NO_AUTH_YAML));
    let cluster: LiveCluster;
    beforeEach(async () => {
      cluster = shared();
      await cluster.waitForConvergence();
    });

    /**
     * Runs a script in a Redis container on the cluster's network, as a client that has only one Sentinel's
     * address.
     */
    const runInNetwork = async (script: string) => {
      const sentinel = cluster.topology.sentinel.nodes[0];
      const args = [
        "run",
        "--rm",
        "--network",
        getDockerNetworkName(cluster.topology.name),
        "--entrypoint",
        "sh",
      ];
      args.push("-e", `S=-h ${sentinel.host} -p ${sentinel.port}`, "-e", `NAME=${cluster.topology.name}`);
      return dockerEnv.engine().docker(...args, ENGINE_IMAGES.redis, "-c", script);
    };
    const CONNECT_TO_MASTER =
      "set -- $(redis-cli $S sentinel get-master-addr-by-name $NAME) && redis-cli -h $1 -p $2";
    const createHostClient = () =>
      new Redis({
        sentinels: cluster.topology.sentinel.nodes.map(({ connectAddress }) => connectAddress),
        name: cluster.topology.name,
        sentinelRetryStrategy: () => 50,
        maxRetriesPerRequest: null,
      });

    it("lets clients in the network and on the host find the new master through Sentinel after a failover", async () => {
      const client = createHostClient();
      client.on("error", () => {}); // Connection errors are expected during the failover.
      try {
        await client.set("host", "before");
        expect(await runInNetwork(`${CONNECT_TO_MASTER} set inside before`)).toBe("OK");
        const oldMaster = await cluster.getMaster();
        await dockerEnv.engine().docker("kill", `${cluster.topology.name}-${oldMaster}`);
        await cluster.waitForNewMaster(oldMaster);
        await client.set("host", "after");
        // The Sentinel may still report the old master, in which case the write fails and is retried.
        const tryWrite = async () =>
          (await runInNetwork(`${CONNECT_TO_MASTER} set inside after`).catch(() => "")) === "OK";
        await waitFor("a write from inside the Docker network", tryWrite, {
          timeoutMs: 20_000,
          intervalMs: 200,
        });
        expect(await client.mget("host", "inside")).toEqual(["after", "after"]);
        await cluster.waitForConvergence();
      } finally {
        client.disconnect();
      }
    });

    it("reaches every announced address from the host", async () => {
      const addressList = await probeAdvertisedAddresses(cluster.ctx);
      expect(addressList.addresses).toHaveLength(6);
      expect(addressList.addresses.every(({ error }) => error === null)).toBe(true);
    });

    it("reports ADDRESS_UNREACHABLE when a node is reachable only through its published port", async () => {
      // The firewall rule blocks the nodes' network only for processes in this group.
      const group = 4242;
      const replica = cluster.topology.redis.nodes[1];
      const rule = `OUTPUT -p tcp -d ${replica?.host} --dport ${replica?.port} -m owner --gid-owner ${group}`;
      const listWarningsAndErrors = () => {
        const { out } = runVedetteAsGroup(group, cluster.dir, "doctor", "--json");
        const { findings } = JSON.parse(out) as {
          findings: { code: string; severity: string; node: string; action: string }[];
        };
        return findings.filter(({ severity }) => severity !== "info");
      };
      const listUnreachable = () =>
        listWarningsAndErrors().filter(({ code }) => code === "ADDRESS_UNREACHABLE");
      expect(listWarningsAndErrors()).toEqual([]);
      await withFirewallRule(`${rule} -j REJECT --reject-with tcp-reset`, async () => {
        const [finding, ...others] = listUnreachable();
        expect([finding?.node, others]).toEqual(["redis-slave-1", []]);
        expect(finding?.action).toContain("vedette connect-info");
        expect(runVedetteAsGroup(group, cluster.dir, "connect-info", "--json").out).toContain("natMap");
      });
      expect(listUnreachable()).toEqual([]);
    });

    it("names an announced address that is unreachable from the host in connect-info", async () => {
      const master = await cluster.getMaster();
      const replica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
      expect(runVedetteSync(cluster.dir, "stop", replica).code).toBe(0);
      const { out } = runVedetteSync(cluster.dir, "connect-info", "--json");
      const node = cluster.topology.redis.nodes.find(({ id }) => id === replica);
      expect(JSON.parse(out)).toMatchObject({ unreachable: [`${node?.host}:${node?.port}`] });
      expect(runVedetteSync(cluster.dir, "start", replica).code).toBe(0);
    });
  });

  it("recreates the network after `docker network prune` has deleted it from a stopped cluster", async () => {
    const cluster = await startDockerCluster(SMALL_CLUSTER_YAML);
    try {
      await cluster.writeReplicated("kept", "1");
      expect((await runVedetteInProcess(cluster.dir, "down")).code).toBe(0);
      await dockerEnv.engine().docker("network", "rm", getDockerNetworkName(cluster.topology.name));
      const { code, err } = await runVedetteInProcess(cluster.dir, "up");
      expect(code, err).toBe(0);
      expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
    } finally {
      await cluster.destroy();
    }
  });

  it("refuses a live change of bind or ports, and applies it with restart --all-at-once", async () => {
    const before = await startDockerCluster(`${SMALL_CLUSTER_YAML}security: { auth: password }\n`);
    onTestFinished(() => before.destroy());
    await before.waitForConvergence();
    await before.writeReplicated("kept", "1");
    const file = join(before.dir, "vedette.yaml");
    const original = readFileSync(file, "utf8");
    const base = await reserveTestPorts(10);
    const moved = original.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`);
    const bind = "bind: [127.0.0.1, 127.0.0.2]\n";
    const listPids = async () => (await before.runtime.nodes.inspect()).map(({ pid }) => pid);
    const pids = await listPids();
    for (const edited of [original + bind, moved]) {
      writeFileSync(file, edited);
      expect(await runVedetteInProcess(before.dir, "up")).toMatchObject({
        code: 2,
        err: expect.stringMatching(/nothing was changed[^]*restart --all-at-once/),
      });
    }
    expect(await listPids()).toEqual(pids);

    writeFileSync(file, moved + bind);
    const { code, err } = await runVedetteInProcess(before.dir, "restart", "--all-at-once", "--yes");
    expect(code, err).toBe(0);
    const after = LiveCluster.open(before.dir, "docker");
    expect((await after.waitForConvergence()).nodes.map(({ port }) => port)).toEqual([base, base + 1]);
    const added = { host: "127.0.0.2", port: base };
    expect(await tryNodeCommand({ ...added, connectAddress: added }, after.ctx.access, ["GET", "kept"])).toBe(
      "1",
    );
  });

  it("supports host networking, and does not send the password to a foreign listener on a waiting node's port", async () => {
    const yaml = `runtime: docker\ndocker: { network: host }\n${SMALL_CLUSTER_YAML}security: { auth: password }\n`;
    const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true }, "docker");
    const docker = (...args: string[]) => dockerEnv.engine().docker(...args);
    try {
      const oldMaster = await cluster.getMaster();
      const getContainerName = (id: string) => `${cluster.topology.name}-${id}`;
      await docker("kill", getContainerName(oldMaster));
      expect((await cluster.waitForNewMaster(oldMaster)).master?.host).toBe("127.0.0.1");
      await cluster.waitForConvergence();
      const replica = cluster.topology.redis.nodes.find(({ id }) => id === oldMaster);
      const healthCheck = await docker(
        "inspect",
        "-f",
        "{{index .Config.Healthcheck.Test 1}}",
        getContainerName(oldMaster),
      );
      expect(
        await docker("exec", getContainerName(oldMaster), "sh", "-c", `${healthCheck} && echo healthy`),
      ).toContain("healthy");
      await cluster.ctx.runtime.supervisor.stop(10_000);
      for (const { id } of cluster.topology.sentinel.nodes) await docker("stop", getContainerName(id));
      await docker("restart", getContainerName(oldMaster));
      // The listener must belong to another user. Vedette trusts root, and the `lost-writes` command that
      // the supervisor started after the failover may still be running.
      const foreignListener = await ForeignListener.listen(replica?.port ?? 0);
      onTestFinished(() => foreignListener.stop());
      const output = await docker(
        "exec",
        getContainerName(oldMaster),
        "sh",
        "-c",
        `${healthCheck} || echo ill`,
      );
      expect(output).toContain("ill");
      expect(foreignListener.getReceivedText()).toEqual([]);
    } finally {
      await cluster.destroy();
    }
  });

  const lanAddress = Object.values(networkInterfaces())
    .flat()
    .find((each) => each?.family === "IPv4" && !each.internal && !each.address.startsWith("172."))?.address;

  it.skipIf(lanAddress === undefined)(
    "adopts a server on the host, even if a node crashes during the adoption",
    async () => {
      // Use a random password, because other hosts can reach this server.
      const password = randomUUID();
      vi.stubEnv("REDISCLI_AUTH", password);
      onTestFinished(() => void vi.unstubAllEnvs());
      const externalMaster = await StandaloneServer.start(password, [
        "--bind",
        "127.0.0.1",
        lanAddress ?? "",
      ]);
      onTestFinished(() => externalMaster.stop());
      const cluster = await startDockerCluster(`security: { auth: acl }\n${SMALL_CLUSTER_YAML}`);
      onTestFinished(() => cluster.destroy());
      const runConfirmed = async (...args: string[]) => {
        const result = await runVedetteInProcess(cluster.dir, ...args, "--yes");
        expect(result.code, result.err).toBe(0);
      };
      await cluster.waitForConvergence();
      await runConfirmed("adopt", `${lanAddress}:${externalMaster.port}`);
      await cluster.kill("redis-slave-1");
      await externalMaster.call("SET", "from", "before");
      await cluster.start("redis-slave-1");
      await cluster.waitForConvergence();
      await runConfirmed("switchover", "--to", "redis-slave-1");
      expect(await cluster.call("redis-slave-1", "GET", "from")).toBe("before");
    },
  );

  it.skipIf(lanAddress === undefined)(
    "announces an externally reachable address on every node when one is configured",
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "vedette-lan-"));
      writeFileSync(join(dir, "secret"), "a-password", { mode: 0o600 });
      const cluster = await startDockerCluster(
        `bind: [127.0.0.1, ${lanAddress}]\nsecurity: { auth: password, passwordFile: ${dir}/secret }\n${SMALL_CLUSTER_YAML}`,
      );
      try {
        const snapshot = await cluster.waitForConvergence();
        expect(snapshot.nodes.every(({ host }) => host === lanAddress)).toBe(true);
        expect(snapshot.nodes.filter(({ replicaOf }) => replicaOf?.host === lanAddress)).toHaveLength(1);
        const { addresses } = await probeAdvertisedAddresses(cluster.ctx);
        expect(addresses.every(({ host, error }) => host === lanAddress && error === null)).toBe(true);
      } finally {
        await cluster.destroy();
        rmSync(dir, { recursive: true, force: true });
      }
    },
  );
});
