import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { systemClock } from "../../src/base/clock.ts";
import { getBackupDir } from "../../src/config/topology.ts";
import { LOCK_TTL_MS } from "../../src/runtimes/hosts/agent-locks.ts";
import type { LostWrites } from "../../src/state/lost-writes-store.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  HAS_HOSTS,
  runOnHost,
  runScriptOnHost,
  SPARE_HOST,
  spawnOnHost,
} from "../support/hosts/test-hosts.ts";
import { prepareEncryptedArchive, undoBadWrites } from "../support/undo/undo-scenario.ts";
import { waitFor } from "../support/wait-timeout.ts";

function waitUntil<T>(description: string, check: () => Promise<T | false | null>): Promise<T> {
  return waitFor(description, check, { timeoutMs: 180_000, intervalMs: 2_000 });
}

const queryMaster = (cluster: HostsCluster, ...command: string[]) =>
  cluster.vedetteOn(cluster.firstHost, "connect-master", "--", ...command);

describe.runIf(CAN_INJECT_FAULTS)("backups, lost writes and secrets", () => {
  const cluster = new HostsCluster();
  const createBackup = async (host: string) =>
    (JSON.parse(await cluster.vedetteOn(host, "backup", "--json")) as { id: string }).id;

  /** Runs a command on a host, and cuts that host's power as soon as a state record has reached a phase. */
  async function cutPowerDuring(host: string, args: string[], record: string, phase: string): Promise<void> {
    const file = `${cluster.topology.stateDir}/${record}.json`;
    const command = `/usr/local/bin/vedette-${cluster.name} ${args.join(" ")}`;
    // Freeze the command, because it would advance before the power is off.
    await runScriptOnHost(
      host,
      `${command} >/dev/null 2>&1 & until grep -qs '"phase": "${phase}"' ${file}; do kill -0 $!; sleep 0.01; done; kill -STOP $!`,
    );
    await controlHost("stop", host);
    await controlHost("start", host);
    await runOnHost(host, "systemctl", "is-system-running", "--wait");
    await systemClock.sleep(LOCK_TTL_MS); // allow-sleep: the locks of the command must expire
  }

  beforeAll(() => cluster.create());
  beforeEach(() => cluster.waitUntilHealthy());
  afterAll(() => cluster.destroy());

  it("reports the writes that an isolated master accepted, and replays them once", async () => {
    const { stateDir } = cluster.topology;
    const isolated = await cluster.getMasterHost();
    const other = cluster.hosts.find((host) => host !== isolated)!;
    const address = cluster.topology.redis.nodes.find(({ hostName }) => hostName === isolated)!.host;
    const cli = `redis-cli -h ${address} --tls --cacert ${stateDir}/tls/ca.crt --user app`;
    const client = spawnOnHost(isolated, ["sh", "-c", `REDISCLI_AUTH=$(cat ${stateDir}/secrets/app) ${cli}`]);
    const replies = createInterface({ input: client.stdout });
    const send = async (command: string) => {
      client.stdin.write(`${command}\n`);
      return String(await once(replies, "line"));
    };
    expect(await send("PING")).toBe("PONG");
    await controlHost("cut", isolated);
    expect([await send("INCR isolated"), await send("INCR isolated")]).toEqual(["1", "2"]);
    client.stdin.end();
    await waitUntil(
      "a failover",
      async () => (await cluster.getMasterHost(other).catch(() => isolated)) !== isolated,
    );
    await controlHost("heal", isolated);

    const reports = await waitUntil("a report", async () => {
      const { out } = await cluster.runOn(isolated, "lost-writes", "--json");
      const { lostWrites = [] } = JSON.parse(out || "{}") as { lostWrites?: LostWrites[] };
      return lostWrites.length > 0 && lostWrites;
    });
    expect(reports).toMatchObject([{ node: cluster.getNode(isolated), commands: 2 }]);
    await cluster.vedette("lost-writes", "--export", "lost.resp");
    expect(readFileSync(join(cluster.dir, "lost.resp"), "utf8").match(/incr/gi)).toHaveLength(2);
    expect(await cluster.vedetteOn(isolated, "lost-writes", reports[0]!.id, "--apply", "--yes")).toContain(
      "2 writes replayed",
    );
    expect(await cluster.vedetteOn(other, "lost-writes", "--apply", "--yes")).toContain(
      "no writes were replayed",
    );
    expect(await queryMaster(cluster, "GET", "isolated")).toBe("2");
  });

  it("copies keys from the safety copy of another host's node, and deletes the copy", async () => {
    type Copy = { id: string; node: string };
    const listCopies = async () =>
      (
        JSON.parse(await cluster.vedetteOn(cluster.firstHost, "backup", "list", "--json")) as {
          safetyCopies: Copy[];
        }
      ).safetyCopies;
    const { id: node, hostName = "", dataDir } = cluster.topology.redis.nodes.at(-1)!;
    const copyDir = `${dataDir}/held/copies/${Math.floor(Date.now() / 1000) + 60}`;
    await queryMaster(cluster, "SET", "copied key", "value");
    await createBackup(cluster.firstHost);
    await runScriptOnHost(
      hostName,
      `mkdir -p ${copyDir} && zcat $(ls ${getBackupDir(cluster.topology)}/*.rdb.gz | tail -1) >${copyDir}/dump.rdb &&
        printf '%s\\n' '- 0 0 replica exited' 'no 0 0' >${copyDir}.label && chown -R --reference ${dataDir} ${dataDir}/held/copies`,
    );
    await queryMaster(cluster, "DEL", "copied key");
    const { id } = (await listCopies()).find((copy) => copy.node === node)!;
    await cluster.vedette("restore", id, "--keys", "copied *", "--yes");
    expect(await queryMaster(cluster, "GET", "copied key")).toBe("value");
    await cluster.vedette("backup", "delete", id, "--yes");
    expect((await listCopies()).map((copy) => copy.id)).not.toContain(id);
  });

  it("starts no node on a host that loses power during a restore, and resumes on another host", async () => {
    const [first = "", second = ""] = cluster.hosts;
    await queryMaster(cluster, "SET", "order", "backed-up");
    const id = await createBackup(second);
    await queryMaster(cluster, "SET", "order", "later");
    await cutPowerDuring(first, ["restore", id, "--yes"], "restore", "install");
    expect(await runScriptOnHost(first, `ls ${cluster.topology.stateDir}.launch`)).not.toMatch(
      /^redis.*\.launch$/m,
    );
    await cluster.vedetteOn(second, "restore", "--resume");
    expect(await queryMaster(cluster, "GET", "order")).toBe("backed-up");
    await cluster.vedette("restore", "--rollback", "--yes");
    expect(await queryMaster(cluster, "GET", "order")).toBe("later");
  });

  it("completes a password rotation on another host after a power cut", async () => {
    const readPassword = (host: string) =>
      runScriptOnHost(host, `cat ${cluster.topology.stateDir}/secrets/operator`);
    const master = await cluster.getMasterHost();
    const replica = cluster.hosts.find((host) => host !== master)!;
    const before = await readPassword(master);
    await cutPowerDuring(replica, ["rotate", "password"], "rotation", "use");
    await waitUntil(
      "the rotation",
      async () => (await cluster.runOn(master, "rotate", "--commit")).code === 0,
    );
    const after = new Set(await Promise.all(cluster.hosts.map(readPassword)));
    expect([after.size, after.has(before)]).toEqual([1, false]);
    await controlHost("reboot", master);
    await cluster.waitUntilHealthy();
    expect(await cluster.getMasterHost()).not.toBe(master);
  });

  it("continues scheduled backups and the archive while the master's host is off", async () => {
    cluster.configure(
      'backup: { schedule: "0 2 1 1 *", jitter: 1s, pointInTime: true, archiveInterval: 10s }',
    );
    await cluster.vedette("up", "--yes");
    const lost = await cluster.getMasterHost();
    const other = cluster.hosts.find((host) => host !== lost)!;
    await controlHost("stop", lost);
    await waitUntil(
      "a failover",
      async () => (await cluster.getMasterHost(other).catch(() => lost)) !== lost,
    );
    await cluster.vedetteOn(other, "connect-master", "--", "SET", "archived", "yes");
    await cluster.vedetteOn(other, "backup", "--scheduled");
    const time = new Date().toISOString().replace(/\.\d+Z$/, "Z");
    const inspect = async () => {
      const { code, out } = await cluster.runOn(
        other,
        "restore",
        "--to-time",
        time,
        "--inspect",
        "--",
        "GET",
        "archived",
      );
      return code === 0 && out.trim();
    };
    expect(await waitUntil("the archive covers the write", inspect)).toBe("yes");
    await controlHost("start", lost);
  });

  it("undoes writes from the workstation, and takes the undo back on every host", async () => {
    const deploy = async (yaml: string) => {
      cluster.configure(yaml);
      await cluster.vedette("up", "--yes", ...(await cluster.allowUndo()));
    };
    await deploy(await prepareEncryptedArchive(cluster.dir));
    onTestFinished(() => deploy(""));
    const id = await undoBadWrites(cluster.dir);
    for (const host of cluster.hosts) {
      await queryMaster(cluster, "SET", "price:1", "good");
      expect(await cluster.vedetteOn(host, "backup", "list")).toContain(id);
      await cluster.vedetteOn(host, "restore", id, "--keys", "*", "--overwrite", "--yes");
      expect(await queryMaster(cluster, "GET", "price:1"), host).toBe("bad");
    }
    await cluster.vedetteOn(cluster.hosts.at(-1)!, "backup", "delete", id, "--yes");
    for (const host of cluster.hosts) {
      expect(await cluster.vedetteOn(host, "backup", "list")).not.toContain(`\n${id} `);
      expect(await runScriptOnHost(host, `find ${cluster.topology.stateDir} -name '${id}.*.aof'`)).toBe("");
    }
  });

  it("restores a backup from the workstation into a new cluster", async () => {
    await queryMaster(cluster, "SET", "order", "survivor");
    const id = await createBackup(cluster.firstHost);
    const dir = getBackupDir(cluster.topology);
    const encoded = await runScriptOnHost(cluster.hosts[2]!, `base64 ${dir}/${id}.rdb.gz`);
    writeFileSync(join(cluster.dir, "dump.rdb.gz"), Buffer.from(encoded, "base64"));
    await cluster.create();
    expect(await queryMaster(cluster, "DBSIZE")).toBe("0");
    await cluster.vedette("restore", "./dump.rdb.gz", "--yes");
    await cluster.vedette("restore", "--commit", "--yes");
    expect(await queryMaster(cluster, "GET", "order")).toBe("survivor");
    await Promise.all(cluster.hosts.map((host) => runScriptOnHost(host, `rm -r ${dir}`)));
  });
});

describe.runIf(HAS_HOSTS && SPARE_HOST !== undefined)("adoption", () => {
  const cluster = new HostsCluster();
  const spare = SPARE_HOST ?? "";
  const queryOldServer = (command: string) =>
    runScriptOnHost(spare, `REDISCLI_AUTH=old-secret redis-cli -p 7000 ${command}`);

  /** Starts a master, a replica and a Sentinel on the spare host, and returns that host's address. */
  async function startOldDeployment(): Promise<string> {
    const [address = ""] = (await runScriptOnHost(spare, "hostname -I")).split(" ");
    const run = (unit: string) => `systemd-run --unit old-${unit} --collect --same-dir redis-server`;
    const options = "--requirepass old-secret --masterauth old-secret --maxmemory 64mb";
    await runScriptOnHost(
      spare,
      `command -v redis-server || { systemctl mask redis-server; apt-get install --yes redis-server; }
      cd "$(mktemp -d)"
      printf '%s\\n' 'port 7002' 'protected-mode no' 'requirepass old-secret' 'sentinel monitor ${cluster.name} ${address} 7000 1' 'sentinel auth-pass ${cluster.name} old-secret' >sentinel.conf
      ${run("master")} --port 7000 ${options}
      ${run("replica")} --port 7001 ${options} --replicaof ${address} 7000 --replica-priority 0 --dbfilename replica.rdb
      ${run("sentinel")} "$PWD/sentinel.conf" --sentinel`,
    );
    return address;
  }

  const stopOldDeployment = () =>
    runOnHost(spare, "systemctl", "stop", "old-sentinel", "old-replica", "old-master");

  beforeAll(() => cluster.create("security: { tls: off }\nprofile: store"));
  afterAll(async () => {
    await stopOldDeployment();
    await cluster.destroy();
  });

  it("adopts a server with a replica and a Sentinel, rolls back, and then migrates", async () => {
    const address = await startOldDeployment();
    await waitUntil("the old replica", async () =>
      (await queryOldServer("ROLE").catch(() => "")).includes("7001"),
    );
    await queryOldServer("SET order old");
    vi.stubEnv("REDISCLI_AUTH", "old-secret");
    onTestFinished(() => void vi.unstubAllEnvs());
    const adopt = [
      "adopt",
      `${address}:7000`,
      "--replicas",
      `${address}:7001`,
      "--sentinels",
      `${address}:7002`,
      "--yes",
    ];
    await cluster.vedette(...adopt);
    await cluster.vedette("adopt", "--rollback", "--yes");
    expect(await queryOldServer("ACL USERS")).toBe("default");

    await cluster.waitUntilHealthy();
    await cluster.vedette("flush-all", "--yes");
    await cluster.vedette(...adopt);
    await cluster.vedette("switchover", "--yes");
    await stopOldDeployment();
    await cluster.vedette("adopt", "--commit", "--yes");
    await cluster.waitUntilHealthy();
    expect(await queryMaster(cluster, "GET", "order")).toBe("old");
  });
});
