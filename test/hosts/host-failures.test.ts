import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { shellQuote } from "../../src/base/shell-quote.ts";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { cutPower, fillDisk, partition, wipeHost } from "../support/hosts/host-faults.ts";
import { HostWriters, measureWritesOnHosts, type HostWriteReport } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  restoreHosts,
  runScriptOnHost,
} from "../support/hosts/test-hosts.ts";
import { waitFor } from "../support/wait-timeout.ts";

// Every test has a client on each host, and ends with a healthy cluster.

/** Longer than `downAfter`, so that the Sentinels would have failed over. */
const LONG_FAULT_MS = 12_000;
const DAMAGE_SCRIPT = "/var/lib/vedette-test-damage.sh";

let cluster: HostsCluster;
let masterHost: string;
let replicaHosts: [string, string];

/** Creates a cluster for the tests of the enclosing `describe`, and finds its master before each test. */
function useCluster(yaml: string): void {
  beforeAll(() => (cluster = new HostsCluster()).create(yaml));
  afterAll(() => cluster.destroy());
  beforeEach(async () => {
    await restoreHosts();
    await cluster.waitUntilHealthy();
    await cluster.collectLostWrites(); // a report about the previous test's fault must not count for this one
    masterHost = await cluster.getMasterHost();
    replicaHosts = cluster.hosts.filter((host) => host !== masterHost) as [string, string];
  });
}

/** Writes during a fault. Expects that no confirmed write is lost, and that every other lost write is reported. */
async function expectSafeWrites(fault: (writers: HostWriters) => Promise<unknown>): Promise<HostWriteReport> {
  const earlierReports = cluster.lostWrites.length;
  const report = await measureWritesOnHosts(cluster, fault);
  expect(report.confirmedLost).toEqual([]);
  const isReported = await cluster.hasReportedLostWrites(report.lost.length, earlierReports);
  expect(isReported, `${report.lost.length} lost writes are reported`).toBe(true);
  return report;
}

/** Returns a function that waits until the clients write to a master other than their current one. */
function untilFailover(writers: HostWriters): () => Promise<void> {
  const { master } = writers;
  return () => writers.waitForFailover(master);
}

describe.runIf(CAN_INJECT_FAULTS)("host failures with the default durability", () => {
  useCluster("");

  it("loses no confirmed write when the master's host loses power and returns before down-after", async () => {
    const earlierReports = cluster.lostWrites.length;
    await expectSafeWrites(() => cutPower([masterHost]));
    expect(await cluster.getMasterHost()).not.toBe(masterHost);
    expect(await cluster.hasReportedLostWrites(Infinity, earlierReports)).toBe(true);
  });

  it("loses no confirmed write when the master's host stays off until after the failover", async () => {
    const earlierReports = cluster.lostWrites.length;
    await expectSafeWrites((writers) => cutPower([masterHost], untilFailover(writers)));
    expect(await cluster.hasReportedLostWrites(Infinity, earlierReports)).toBe(true);
  });

  it("switches over, and neither loses nor reports a write, when the master's host reboots", async () => {
    const earlierReports = cluster.lostWrites.length;
    const { lost } = await expectSafeWrites(() => controlHost("reboot", masterHost));
    expect(lost).toEqual([]);
    expect(await cluster.getMasterHost()).not.toBe(masterHost);
    const log = `${cluster.topology.stateDir}.servers/log/${cluster.getNode(masterHost)}.log`;
    expect(await runScriptOnHost(masterHost, `cat ${log}`)).toContain("switchover completed");
    await cluster.collectLostWrites();
    expect(cluster.lostWrites.slice(earlierReports)).toEqual([]);
  });

  it("loses no write when all hosts reboot at the same time", async () => {
    const rebootAll = () => Promise.all(cluster.hosts.map((host) => controlHost("reboot", host)));
    expect((await expectSafeWrites(rebootAll)).lost).toEqual([]);
  });

  it("keeps the master and every write when only one replica's host cannot reach it", async () => {
    const { lost } = await expectSafeWrites((writers) =>
      partition([masterHost, replicaHosts[0]], () =>
        delay(LONG_FAULT_MS).then(() => writers.waitForWrites()),
      ),
    );
    expect(lost).toEqual([]);
    expect(await cluster.getMasterHost()).toBe(masterHost);
  });

  it("promotes the replica with the confirmed writes when the master fails in a one-sided partition", async () => {
    await expectSafeWrites((writers) =>
      partition([masterHost, replicaHosts[0]], async () => {
        await writers.waitForWrites();
        await cutPower([masterHost], untilFailover(writers));
      }),
    );
    expect(await cluster.getMasterHost()).toBe(replicaHosts[1]);
  });

  it("reports that writes may be lost when all hosts lose power", async () => {
    const earlierReports = cluster.lostWrites.length;
    await measureWritesOnHosts(cluster, () => cutPower(cluster.hosts));
    expect(await cluster.hasReportedLostWrites(Infinity, earlierReports)).toBe(true);
    expect(cluster.lostWrites.at(-1)?.cause).toContain("lost power");
  });

  it("fails over when the master's disk is full, and recovers when space is freed", async () => {
    await expectSafeWrites((writers) => fillDisk(masterHost, untilFailover(writers)));
  });

  it("keeps accepting writes while a replica's disk is full, and recovers when space is freed", async () => {
    const { lost } = await expectSafeWrites((writers) =>
      fillDisk(replicaHosts[0], () => delay(LONG_FAULT_MS).then(() => writers.waitForWrites())),
    );
    expect(lost).toEqual([]);
  });

  it("loses no write when two operators request a switchover at the same time", async () => {
    const { lost } = await expectSafeWrites(async () => {
      const results = await Promise.all(
        replicaHosts.map((host) => cluster.runOn(host, "switchover", "--yes")),
      );
      expect(results.map(({ code }) => code)).toContain(0);
    });
    expect(lost).toEqual([]);
  });

  it("loses no write when the master's host reboots during a switchover from another host", async () => {
    const { lost } = await expectSafeWrites(() =>
      Promise.all([
        cluster.runOn(replicaHosts[0], "switchover", "--yes"),
        waitForOperation().then(() => controlHost("reboot", masterHost)),
      ]),
    );
    expect(lost).toEqual([]);
  });

  it.each([["switchover"], ["restart"], ["backup"], ["up"]])(
    "loses no write when the workstation disconnects during `%s`, and runs the command again",
    async (command) => {
      if (command === "up") cluster.configure("redis: { config: { maxmemory: 300mb } }");
      const { lost } = await expectSafeWrites(async () => {
        const args = [resolve("dist/vedette.js"), command, "--yes"];
        const child = spawn(process.execPath, args, {
          cwd: cluster.dir,
          detached: true,
          stdio: ["ignore", "ignore", "pipe"],
        });
        const errors = text(child.stderr);
        const exited = once(child, "exit");
        const hasExited = await Promise.race([exited.then(() => true), waitForOperation().then(() => false)]);
        if (hasExited)
          throw new Error(
            `${command} exited with ${child.exitCode} before its lock was seen:\n${await errors}`,
          );
        process.kill(-child.pid!, "SIGKILL"); // includes its ssh processes
        expect(await exited).toEqual([null, "SIGKILL"]);
        const runAgain = async () => (await cluster.run(command, "--yes")).code === 0;
        await waitFor(`a second ${command}`, runAgain, { timeoutMs: 180_000, intervalMs: 2_000 });
      });
      expect(lost).toEqual([]);
    },
  );
});

/** Waits until a command holds a lock on the master's host. */
async function waitForOperation(): Promise<void> {
  const locks = `${cluster.topology.stateDir}/run/locks`;
  const isHeld = `grep -rqs --exclude-dir=supervisor --exclude-dir=records "released.: *false" ${locks}`;
  await runScriptOnHost(masterHost, `timeout 120 sh -c 'until ${isHeld}; do sleep 0.02; done'`);
}

/** Cuts the power of all hosts, and runs `work` while only the master's host is still off. */
async function cutPowerWithMasterLast(work: () => Promise<void>): Promise<void> {
  await Promise.all([controlHost("stop", masterHost), cutPower(replicaHosts)]);
  await work();
  await controlHost("start", masterHost);
}

/**
 * Cuts the power of all hosts. During the next boot, before the data node starts, the given hosts run `script` with `$aof`
 * set to their last incremental AOF file. `beforeCut` runs just before the power fails.
 */
async function cutPowerAndDamageAof(
  hosts: readonly string[],
  script: string,
  beforeCut?: () => Promise<void>,
): Promise<void> {
  for (const host of hosts) {
    const { dataDir } = cluster.topology.redis.nodes.find(({ hostName }) => hostName === host)!;
    // A power cut leaves the file's time unchanged. `status` compares it with that of the other nodes' files.
    const damage = `aof=$(ls -t ${dataDir}/appendonlydir/*.incr.aof | head -n 1); time=$(stat -c %y "$aof")
      ${script}; touch -d "$time" "$aof"; rm ${DAMAGE_SCRIPT}`;
    const unit = [
      `[Unit]\nConditionPathExists=${DAMAGE_SCRIPT}\nBefore=${getHostUnitName(cluster.name, "redis")}`,
      `[Service]\nType=oneshot\nExecStart=/bin/sh ${DAMAGE_SCRIPT}\n[Install]\nWantedBy=multi-user.target`,
    ].join("\n");
    await runScriptOnHost(
      host,
      `printf %s ${shellQuote(damage)} >${DAMAGE_SCRIPT}
       printf %s ${shellQuote(unit)} >/etc/systemd/system/test-damage-aof.service
       systemctl enable test-damage-aof.service && sync`,
    );
  }
  await beforeCut?.();
  await cutPower(cluster.hosts);
  for (const host of hosts)
    await runScriptOnHost(host, `timeout 120 sh -c 'while [ -e ${DAMAGE_SCRIPT} ]; do sleep 0.1; done'`);
}

describe.runIf(CAN_INJECT_FAULTS)("host failures with durability: confirmed", () => {
  useCluster("durability: confirmed");

  it("loses no confirmed write when the master's host loses power and returns before down-after", async () => {
    await expectSafeWrites(() => cutPower([masterHost]));
  });

  it("loses no confirmed write when all hosts lose power and the master's host returns first", async () => {
    await expectSafeWrites(() => cutPower([masterHost, ...replicaHosts]));
  });

  it("recovers without a command if a power cut leaves null bytes at the end of every AOF", async () => {
    await expectSafeWrites(() => cutPowerAndDamageAof(cluster.hosts, 'head -c 12 /dev/zero >>"$aof"'));
    expect(await cluster.getMasterHost()).toBe(masterHost);
  });

  it("continues with the command that status prints if a power cut damages the master's AOF", async () => {
    await expectSafeWrites(async (writers) => {
      // Only the second replica gets the last writes. Both replicas keep the same key count.
      await cutPowerAndDamageAof([masterHost], 'printf "damage\\r\\n" >>"$aof"', async () => {
        await controlHost("stop", replicaHosts[0]);
        await writers.waitForWrites();
      });
      const runAdvice = (description: string, pattern: RegExp) =>
        waitFor(
          description,
          async () => {
            const { out } = await cluster.runOn(replicaHosts[0], "status", "--json");
            const args = pattern.exec(out)?.[1]?.split(" ");
            return args !== undefined && cluster.run(...args, "--yes");
          },
          { timeoutMs: 120_000, intervalMs: 1_000 },
        );
      // This command exits with 1, because the damaged node is still down afterward.
      await runAdvice("advice to force a master", /"action": ?"vedette (up --force-master [\w-]+)"/);
      await runAdvice("advice to rebuild the damaged node", /"action": ?"vedette (reinit [\w-]+)"/);
    });
    expect(await cluster.getMasterHost()).not.toBe(masterHost);
  });

  it("waits for the master's host if it returns last, and says how to continue without it", async () => {
    await expectSafeWrites(async ({ writes }) => {
      await cutPowerWithMasterLast(async () => {
        const writeCount = writes.length;
        await delay(LONG_FAULT_MS);
        const { out } = await cluster.runOn(replicaHosts[0], "status");
        expect(out.replaceAll(/\s+/g, " ")).toContain(`--force-master NODE --exclude-host ${masterHost}`);
        expect(writes).toHaveLength(writeCount);
      });
    });
  });

  it("continues with a forced master if the master's host does not return", async () => {
    const writers = await HostWriters.start(cluster);
    onTestFinished(() => writers.stop());
    await cutPowerWithMasterLast(async () => {
      const node = cluster.getNode(replicaHosts[0]);
      await cluster.vedette("up", "--force-master", node, "--exclude-host", masterHost, "--yes");
      await writers.waitForWrites();
    });
    const isOutdated = async () =>
      (await cluster.runOn(replicaHosts[0], "health")).out.includes("HOST_OUTDATED");
    await waitFor("the excluded host to return", isOutdated, { timeoutMs: 120_000, intervalMs: 1_000 });
    await cluster.vedette("up", "--yes");
    await cluster.waitUntilHealthy();
    expect(await cluster.getMasterHost()).toBe(replicaHosts[0]);
  });

  it("loses no confirmed write when the master's host is wiped, and `up` rebuilds it", async () => {
    const { confirmedLost } = await measureWritesOnHosts(cluster, (writers) =>
      wipeHost(cluster, masterHost, untilFailover(writers)),
    );
    expect(confirmedLost).toEqual([]);
  });
});
