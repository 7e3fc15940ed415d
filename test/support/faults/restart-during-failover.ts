import type { LiveCluster } from "../live-cluster.ts";
import { WriteProber } from "../load/write-prober.ts";
import { TrackingWriter } from "../load/tracking-writer.ts";
import { waitFor } from "../wait-timeout.ts";

/**
 * Kills the master while a client writes, and restarts it during the Sentinel failover. Repeats this `rounds`
 * times.
 * @returns the number of confirmed writes
 * @throws if two nodes accept writes, the old master remains master, or a confirmed write is lost
 */
export async function restartMasterDuringFailover(cluster: LiveCluster, rounds: number): Promise<number> {
  const writer = new TrackingWriter(cluster).start();
  try {
    for (let round = 0; round < rounds; round++) await runRound(cluster, writer, round);
  } finally {
    await writer.stop();
  }
  await expectNoLostWrites(writer, "at the end");
  return writer.confirmed.length;
}

async function runRound(cluster: LiveCluster, writer: TrackingWriter, round: number): Promise<void> {
  const label = `round ${round}`;
  await cluster.speedUpSentinels();
  await cluster.waitForConvergence();
  // Wait for enough confirmed writes to detect a loss, even on a busy host.
  const targetCount = writer.confirmed.length + 11;
  await waitFor(`confirmed writes (${label})`, async () => writer.confirmed.length >= targetCount, {
    timeoutMs: 30_000,
    describeState: () => `${writer.confirmed.length} of ${targetCount}`,
  });
  const oldMaster = await cluster.getMaster();
  const prober = new WriteProber(cluster).start();
  try {
    await cluster.kill(oldMaster);
    const failoverRequest = cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    await Promise.allSettled([failoverRequest, cluster.start(oldMaster)]);
    if ((await failoverRequest) !== "OK")
      throw new Error(`${label}: Sentinel did not accept the failover request`);
    await cluster.waitForNewMaster(oldMaster);
    await cluster.waitForConvergence();
  } finally {
    await prober.stop();
  }
  const staleMasters = prober.findStaleMasters();
  if (staleMasters.length > 0)
    throw new Error(`${label}: ${staleMasters.join()} accepted writes as a stale master`);
  if (prober.accepted.at(-1)?.node === oldMaster)
    throw new Error(`${label}: ${oldMaster} accepted the last write`);
  await expectNoLostWrites(writer, label);
}

async function expectNoLostWrites(writer: TrackingWriter, label: string): Promise<void> {
  const lost = await writer.findLostWrites();
  if (lost.length > 0)
    throw new Error(`${label}: ${lost.length} confirmed writes were lost, starting with ${lost[0]}`);
}
