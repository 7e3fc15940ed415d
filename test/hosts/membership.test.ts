import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { toSentinelStatusJson } from "../../src/cluster/status/status-json.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { measureWritesOnHosts } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  HOST_NAMES,
  restoreHosts,
  runScriptOnHost,
  SPARE_HOST,
} from "../support/hosts/test-hosts.ts";

const [first = "", second = "", third = ""] = HOST_NAMES;
const spare = SPARE_HOST ?? "";

describe.runIf(CAN_INJECT_FAULTS && SPARE_HOST !== undefined)("membership and rolling operations", () => {
  const cluster = new HostsCluster();
  const stateDir = `/var/lib/vedette/${cluster.name}`;

  beforeAll(() => cluster.create());
  afterAll(async () => {
    await restoreHosts([...HOST_NAMES, spare]);
    await cluster.destroy();
  });

  const setHosts = (...hosts: (string | object)[]) => cluster.configure(JSON.stringify({ hosts }));
  const readAgentKey = (host: string) => runScriptOnHost(host, `cat /etc/vedette/${cluster.name}/agent.key`);
  const readOnEachHost = (script: string) =>
    Promise.all(cluster.hosts.map((host) => runScriptOnHost(host, script)));

  async function ensureMasterOn(host: string): Promise<void> {
    if ((await cluster.getMasterHost()) !== host)
      await cluster.vedette("switchover", "--to", cluster.getNode(host), "--yes");
  }

  /** Runs a command while a client on the first host writes, and expects that no acknowledged write is lost. */
  async function runWithoutLoss(...args: string[]): Promise<void> {
    const { lost } = await measureWritesOnHosts(cluster, () => cluster.vedette(...args, "--yes"), [first]);
    expect(lost).toEqual([]);
  }

  /** Expects that each Sentinel knows exactly the nodes in the workstation's file. */
  async function expectNoStaleEntries(): Promise<void> {
    const { sentinels } = JSON.parse(await cluster.vedette("sentinel-status", "--json")) as ReturnType<
      typeof toSentinelStatusJson
    >;
    expect(sentinels).toHaveLength(cluster.hosts.length);
    for (const { master, replicas, peers } of sentinels) {
      expect(peers.map(({ up }) => up)).toEqual(cluster.hosts.slice(1).map(() => true));
      expect([master, ...replicas].map((entry) => entry?.node ?? "").toSorted()).toEqual(
        listAllNodes(cluster.topology)
          .flatMap(({ id, kind }) => (kind === "redis" ? id : []))
          .toSorted(),
      );
    }
  }

  it("reboots every host without losing a write, but not while a replica is down", async () => {
    await ensureMasterOn(first);
    const readBootIds = () => readOnEachHost("cat /proc/sys/kernel/random/boot_id");
    const before = await readBootIds();
    await cluster.vedette("stop", cluster.getNode(third));
    expect((await cluster.run("restart", "--reboot", "--yes")).code).toBe(1);
    expect(await readBootIds()).toEqual(before);

    await cluster.vedette("up");
    const { lost } = await measureWritesOnHosts(cluster, () =>
      cluster.vedette("restart", "--reboot", "--yes"),
    );
    expect(lost).toEqual([]);
    expect((await readBootIds()).filter((id) => before.includes(id))).toEqual([]);
    expect((await cluster.vedette("history")).match(/rolling reboot: \w+/g)).toEqual([
      "rolling reboot: done",
    ]);
  });

  it("replaces a dead host, and keeps it out when it returns", async () => {
    await ensureMasterOn(first);
    await controlHost("stop", third);
    setHosts(first, second, spare);
    await cluster.vedette("up", "--yes");
    await expectNoStaleEntries();

    await controlHost("start", third);
    await runScriptOnHost(
      third,
      `timeout 60 sh -c 'until [ -s ${stateDir}.servers/run/${cluster.getNode(third)}.wait ]; do sleep 1; done'`,
    );
    await runWithoutLoss("switchover");
    await expectNoStaleEntries();

    await controlHost("wipe", third);
    await ensureMasterOn(first);
    setHosts(first, second, third);
    await cluster.vedette("up", "--yes", ...(await cluster.allowUndo()));
    await expectNoStaleEntries();
  });

  it("turns a data host into a witness and back", async () => {
    await ensureMasterOn(first);
    setHosts(first, second, { ssh: third, witness: true });
    expect((await cluster.run("up", "--yes")).err).toContain("from fenced to async");
    await runWithoutLoss("up", "--accept", "durability");
    await expectNoStaleEntries();
    await cluster.vedetteOn(third, "switchover", "--yes");
    setHosts(first, second, third);
    await cluster.vedette("up", ...(await cluster.allowUndo()));
    await expectNoStaleEntries();
  });

  it("upgrades to a directory only if every host has it, and rolls back", async () => {
    const dir = "/opt/redis-test";
    // A copy with another patch version stands in for a new release.
    const version = /v=(\S+)/.exec(await runScriptOnHost(first, "redis-server --version"))?.[1] ?? "";
    const next = version.replace(/\d$/, (digit) => String((Number(digit) + 1) % 10));
    const install = `mkdir -p ${dir}; cp /usr/bin/redis-cli ${dir}
      LC_ALL=C sed 's/${version.replaceAll(".", "[.]")}/${next}/g' /usr/bin/redis-server >${dir}/redis-server
      chmod 755 ${dir}/*`;
    const listServers = () =>
      readOnEachHost(`readlink /proc/$(cut -d' ' -f1 ${stateDir}.servers/run/redis-sentinel-*.pid)/exe`);
    await runScriptOnHost(third, `rm -rf ${dir}`);
    for (const host of [first, second]) await runScriptOnHost(host, install);
    expect((await cluster.run("upgrade", "--target", dir, "--yes")).err).toContain(`(on host ${third})`);
    expect(cluster.topology.binaries).toBeNull();

    await runScriptOnHost(third, install);
    await runWithoutLoss("upgrade", "--target", dir);
    expect(cluster.topology.binaries).toBe(dir);
    expect(await listServers()).toEqual(cluster.hosts.map(() => `${dir}/redis-server`));

    await runWithoutLoss("upgrade", "--rollback");
    expect(cluster.topology.binaries).toBeNull();
    expect(await listServers()).toEqual(cluster.hosts.map(() => expect.stringMatching(/^\/usr\/bin\//)));
  });

  it("applies a setting that needs a restart to every node", async () => {
    cluster.configure("redis: { config: { tcp-backlog: 600 } }");
    await runWithoutLoss("restart");
    for (const { id } of cluster.topology.redis.nodes)
      expect(await cluster.vedette("connect", id, "--", "CONFIG", "GET", "tcp-backlog")).toContain("600");
    cluster.configure();
    await cluster.vedette("restart", "--all-at-once", "--yes", ...(await cluster.allowUndo()));
  });

  it("rebuilds a wiped host under the same name and address", async () => {
    await ensureMasterOn(first);
    const { lost } = await measureWritesOnHosts(cluster, async () => {
      await controlHost("wipe", third);
      await cluster.vedette("up");
    }, [first]);
    expect(lost).toEqual([]);
    await expectNoStaleEntries();
  });

  it("adds a host, refuses to remove it while it has the master, and then uninstalls it", async () => {
    setHosts(first, second, third, spare);
    await cluster.vedette("up", ...(await cluster.allowUndo()));
    await expectNoStaleEntries();
    await ensureMasterOn(spare);
    const oldKey = await readAgentKey(spare);

    setHosts(first, second, third);
    expect((await cluster.run("up", "--yes")).err).toContain(`hosts.${spare}.ssh, changed in revision`);
    const undo = await cluster.allowUndo();
    const refusal = await cluster.run("up", "--yes", ...undo);
    expect(refusal.err).toContain(`${cluster.getNode(spare)} is the master; nothing was changed`);
    await cluster.vedette("switchover", "--to", cluster.getNode(first), "--yes");
    expect((await cluster.run("up", ...undo)).err).toContain("cannot ask for confirmation");
    await runWithoutLoss("up", ...undo);

    await expectNoStaleEntries();
    expect(await readAgentKey(first)).not.toBe(oldKey);
    const leftovers = await runScriptOnHost(spare, `find ${stateDir}* /etc/systemd/system -type f`);
    expect(leftovers).toContain("/data/appendonlydir/");
    expect(leftovers).not.toMatch(/secrets\/|\.key$|(?:redis|sentinel)\.conf|vedette-.*\.service/m);
  });
});
