import { until } from "../../src/clock.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { Prober } from "./prober.ts";
import { Writer } from "./writer.ts";

/**
 * Kills the master under a writing client and starts it again while a Sentinel fails over, `rounds` times. Throws when two
 * nodes take writes, when the old master is the one that stays, and when a confirmed write is lost. Returns how many
 * writes were confirmed.
 */
export async function returnInFailover(cluster: LiveCluster, rounds: number): Promise<number> {
  const writer = new Writer(cluster).start();
  try {
    for (let round = 0; round < rounds; round++) await oneRound(cluster, writer, round);
  } finally {
    await writer.stop();
  }
  await expectKept(writer, "at the end");
  return writer.confirmed.length;
}

async function oneRound(cluster: LiveCluster, writer: Writer, round: number): Promise<void> {
  const doing = `round ${round}`;
  await cluster.hurry();
  await cluster.settled();
  // So many that a loss would show, however busy the machine is.
  const enough = writer.confirmed.length + 11;
  if (!(await until(async () => writer.confirmed.length >= enough, { deadlineMs: 30_000 })))
    throw new Error(`${doing}: writes are not confirmed`);
  const old = await cluster.master();
  const prober = new Prober(cluster).start();
  try {
    await cluster.kill(old);
    const asked = cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    await Promise.allSettled([asked, cluster.start(old)]);
    if ((await asked) !== "OK") throw new Error(`${doing}: Sentinel did not take the request`);
    await cluster.movedFrom(old);
    await cluster.settled();
  } finally {
    await prober.stop();
  }
  const second = prober.secondMasters();
  if (second.length > 0) throw new Error(`${doing}: ${second.join()} took writes beside the master`);
  if (prober.taken.at(-1)?.node === old) throw new Error(`${doing}: ${old} took the last write`);
  await expectKept(writer, doing);
}

async function expectKept(writer: Writer, doing: string): Promise<void> {
  const lost = await writer.lost();
  if (lost.length > 0)
    throw new Error(`${doing}: ${lost.length} confirmed writes are lost, first ${lost[0]}`);
}
