import { describe, expect, it, onTestFinished } from "vitest";
import type { toSentinelStatusJson } from "../../src/cluster/status/status-json.ts";
import { VALKEY_9 } from "../support/servers/current-servers.ts";
import { signalDataNode } from "../support/hosts/host-faults.ts";
import { COPIED_SERVER_BINARIES, copyServerToHost } from "../support/hosts/host-servers.ts";
import { measureWritesOnHosts } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { CAN_INJECT_FAULTS, controlHost, HOST_NAMES, SPARE_HOST } from "../support/hosts/test-hosts.ts";

const SETTLED = { timeout: 60_000, interval: 1_000 };

describe.runIf(CAN_INJECT_FAULTS && SPARE_HOST !== undefined)("Valkey 9 on hosts", () => {
  it("settles after the master stalls just after a host was removed", { timeout: 1_200_000 }, async () => {
    const cluster = new HostsCluster();
    const spare = SPARE_HOST ?? "";
    const allHosts = [...HOST_NAMES, spare];
    const describeHosts = (hosts: readonly string[]) =>
      JSON.stringify({ hosts, engine: "valkey", binaries: COPIED_SERVER_BINARIES });
    // A removed host keeps its data, which the next new cluster would refuse to discard.
    await controlHost("wipe", spare);
    onTestFinished(() => controlHost("wipe", spare), 240_000);
    for (const host of allHosts) await copyServerToHost(VALKEY_9, host);
    onTestFinished(() => cluster.destroy(), 240_000);
    await cluster.create(describeHosts(allHosts));

    cluster.configure(describeHosts(HOST_NAMES));
    const { confirmedLost } = await measureWritesOnHosts(cluster, async (writers) => {
      await cluster.vedette("up", "--yes");
      const [stalledHost, stalledAddress] = [await cluster.getMasterHost(), writers.master];
      await signalDataNode(cluster, stalledHost, "STOP");
      try {
        await writers.waitForFailover(stalledAddress);
      } finally {
        await signalDataNode(cluster, stalledHost, "CONT");
      }
      const view = {
        replicas: [
          { priority: 100, linkUp: true },
          { priority: 100, linkUp: true },
        ],
        peers: [true, true],
      };
      await expect.poll(() => readSentinelViews(cluster), SETTLED).toEqual([view, view, view]);
    });
    expect(confirmedLost).toEqual([]);
  });
});

/** Returns what each Sentinel knows about the replicas, and whether it reaches each other Sentinel. */
async function readSentinelViews(cluster: HostsCluster) {
  const { out } = await cluster.runOn(cluster.firstHost, "sentinel-status", "--json");
  const { sentinels } = JSON.parse(out) as ReturnType<typeof toSentinelStatusJson>;
  return sentinels.map(({ replicas, peers }) => ({
    replicas: replicas.map(({ priority, linkUp }) => ({ priority, linkUp })),
    peers: peers.map(({ up }) => up),
  }));
}
