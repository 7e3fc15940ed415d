import { waitFor } from "../../support/wait-timeout.ts";
import type { Checker } from "../checker/checker.ts";
import { findMaster, openConnection, type Server } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "../checker/cluster-under-test.ts";
import { listRoleProblems } from "../checker/inspect-servers.ts";
import type { Violation } from "../checker/write-rules.ts";

/** The events of a failover, in Sentinel's order. After `+failover-state-wait-promotion`, the replica is being promoted. */
const SENTINEL_EVENTS = [
  "+sdown",
  "+odown",
  "+try-failover",
  "+elected-leader",
  "+selected-slave",
  "+failover-state-wait-promotion",
  "+promoted-slave",
  "+slave-reconf-sent",
  "+switch-master",
];

/** Enough clients that one of them writes within a millisecond of the master's return. */
const CLIENT_COUNT = 4;
const WAIT_OPTIONS = { timeoutMs: 120_000, intervalMs: 250 };

/** Makes the master unreachable for the Sentinels, and returns the function that ends this. */
export type Interruption = (master: Server) => Promise<() => Promise<unknown>>;

export interface EventRoundsOptions {
  cluster: ClusterUnderTest;
  checker: Checker;
  interrupt: Interruption;
  /** The number of replicas that confirm a write. */
  replicas: number;
  log: (line: string) => void;
}

/** Interrupts the master once for each of Sentinel's events, until that event. Returns the violated rules. */
export async function runEventRounds(options: EventRoundsOptions): Promise<Violation[]> {
  const { checker, replicas } = options;
  checker.allowLoss({ from: Date.now(), to: Infinity, safeReplicas: replicas });
  try {
    for (const event of SENTINEL_EVENTS) await runRound(options, event);
    const recovery = await checker.operator.recover();
    if (recovery.length > 0) return recovery;
    checker.clients.start();
    return await checker.check({ eventCount: SENTINEL_EVENTS.length });
  } finally {
    await checker.stop();
  }
}

async function runRound(options: EventRoundsOptions, event: string): Promise<void> {
  const { cluster, checker, interrupt, replicas, log } = options;
  const master = await findMaster(cluster);
  if (master === null) throw new Error("no Sentinel reports a master");
  const first = checker.clients.writes.length;
  const countConfirmed = () =>
    checker.clients.writes.slice(first).filter((write) => write.replicas >= replicas).length;
  for (let count = 0; count < CLIENT_COUNT; count++) checker.clients.startPatientClient(master, replicas);
  await waitFor("confirmed writes", async () => countConfirmed() > 10 * CLIENT_COUNT, WAIT_OPTIONS);

  const sentinels = await Promise.all(
    cluster.sentinels.map((sentinel) => openConnection(sentinel, cluster.getCredentials("operator"))),
  );
  try {
    // A leader omits its last events if the supervisor has propagated the promotion.
    const reached = new Promise<string>((resolve) => {
      for (const redis of sentinels)
        redis.on("message", (channel: string, message: string) => {
          if (message.includes(`${master.host} ${master.port}`)) resolve(channel);
        });
    });
    await Promise.all(sentinels.map((redis) => redis.subscribe(event, "+switch-master")));
    const end = await interrupt(master);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<null>(
      (resolve) => (timer = setTimeout(resolve, WAIT_OPTIONS.timeoutMs, null)),
    );
    const channel = await Promise.race([reached, timeout]).finally(() => clearTimeout(timer));
    await end();
    if (channel === null) throw new Error(`no Sentinel published ${event}`);
    log(`round ${event}: ${master.id} returned at ${channel}, after write ${checker.clients.writes.length}`);
  } finally {
    for (const redis of sentinels) redis.disconnect();
  }
  await waitFor("the end of the failover", () => isSettled(cluster), WAIT_OPTIONS);
  await checker.clients.stop();
}

/** Returns true if no failover is in progress, and every Sentinel could promote every replica. */
async function isSettled(cluster: ClusterUnderTest): Promise<boolean> {
  const views = cluster.sentinels.map(async (sentinel) => {
    const redis = await openConnection(sentinel, cluster.getCredentials("operator"));
    const query = (kind: string) => redis.call("SENTINEL", kind, cluster.name);
    const replies = await Promise.all([query("MASTER"), query("REPLICAS")]).finally(() => redis.disconnect());
    return !/_down|failover_in_progress|disconnected|link-status,err|slave-priority,0/.test(String(replies));
  });
  const isQuiet = (await Promise.all(views).catch(() => [false])).every(Boolean);
  return isQuiet && (await listRoleProblems(cluster)).length === 0;
}
