import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { partition } from "../support/hosts/host-faults.ts";
import { measureWritesOnHosts, type HostWrite } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { CAN_INJECT_FAULTS, runScriptOnHost } from "../support/hosts/test-hosts.ts";

// Every host has a client. The tests compare their times, so the hosts' clocks must agree.

describe.runIf(CAN_INJECT_FAULTS)("the isolation fence", () => {
  const cluster = new HostsCluster();
  beforeAll(() => cluster.create());
  afterAll(() => cluster.destroy());

  /** Changes the detection speed of the running cluster, which restarts no node. */
  async function setDetection(detection: string): Promise<void> {
    cluster.configure(`failover: { detection: ${detection} }`);
    await cluster.vedette("up", "--yes");
    await cluster.waitUntilHealthy();
  }

  it.for(["standard", "fast"])(
    "stops a partitioned master before it is replaced, and reports its writes, with detection: %s",
    async (detection, { annotate }) => {
      await setDetection(detection);
      const masterHost = await cluster.getMasterHost();
      const earlierReports = cluster.lostWrites.length;
      let writes: HostWrite[] = [];
      let oldMaster: string | undefined;
      const { lost, confirmedLost } = await measureWritesOnHosts(cluster, (writers) => {
        ({ writes, master: oldMaster } = writers);
        return partition([masterHost], () => writers.waitForFailover(oldMaster));
      });
      const oldWrites = writes.filter(({ master }) => master === oldMaster);
      const cutAt = Math.max(...oldWrites.filter(({ confirmed }) => confirmed).map(({ at }) => at));
      const fencedAt = Math.max(...oldWrites.map(({ at }) => at));
      const replacedAt = Math.min(...writes.filter(({ master }) => master !== oldMaster).map(({ at }) => at));
      await annotate(
        `last old write after ${fencedAt - cutAt} ms, first new write after ${replacedAt - cutAt} ms`,
      );
      expect(fencedAt - cutAt).toBeLessThan(replacedAt - cutAt);
      expect(confirmedLost).toEqual([]);
      expect(lost.length).toBeGreaterThan(0);
      expect(await cluster.hasReportedLostWrites(lost.length, earlierReports)).toBe(true);
    },
  );

  it("does not fence the master while all Sentinels are stopped, with detection: fast", async () => {
    await setDetection("fast");
    const masterHost = await cluster.getMasterHost();
    const log = `${cluster.topology.stateDir}.servers/log/${cluster.getNode(masterHost)}.log`;
    const countFences = () => runScriptOnHost(masterHost, `grep -c 'master is isolated' ${log} || true`);
    const signalSentinels = (signal: string) => {
      const script = `systemctl kill --signal ${signal} ${getHostUnitName(cluster.name, "sentinel")}`;
      return Promise.all(cluster.hosts.map((host) => runScriptOnHost(host, script)));
    };
    const earlierFences = await countFences();
    onTestFinished(async () => void (await signalSentinels("CONT")));
    await signalSentinels("STOP");
    await delay(4 * cluster.topology.sentinel.downAfterMs);
    expect(await countFences()).toBe(earlierFences);
  });
});
