import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../src/base/clock.ts";
import type { CurrentServer } from "../../support/servers/current-servers.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { Checker } from "../checker/checker.ts";
import { requireMaster, withServer, type Server } from "../../workload/cluster-access.ts";
import { getReceipt } from "../../workload/actions.ts";
import type { WorkloadShape } from "../../workload/application.ts";
import { isAcknowledged, type Write } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import { listRoleProblems } from "../checker/inspect-servers.ts";
import type { Violation } from "../checker/write-rules.ts";
import { printLine, type Trial, type TrialContext } from "../trial-results.ts";
import { getAllowedLoss, listErasures } from "./allowed-loss.ts";
import { HostsUnderTest } from "./hosts-under-test.ts";
import { EventInjector } from "./inject-events.ts";
import { checkOperationClaims, readOperationTraces } from "./operation-claims.ts";
import { createSchedule, type ScheduledEvent } from "./schedule.ts";

/**
 * With the cluster's `rdb-key-save-delay`, a save of these 6,000 keys takes about 2 s. A replica that is away for 10 s
 * has missed more than the backlog holds.
 */
const WORKLOAD: WorkloadShape = {
  fillBytes: 2 * 1024 * 1024,
  bytesPerSecond: 16 * 1024,
  clients: 2,
  cacheFlushMs: 25_000,
};
/** Longer than the supervisor takes to review a new safety copy. */
const QUIET_MS = 8_000;
/** The clients write for this long before the first event, so that the round has writes that it must not lose. */
const WARM_UP_MS = 3_000;
/** How long the cluster may recover by itself before the operator reads `status`. */
const SELF_RECOVERY_MS = 30_000;

/** Returns the trial of a seed. It ends at the first round with a violation. */
export function createOverlapTrial(seed: number, server: CurrentServer | null): Trial {
  const { variant, rounds } = createSchedule(seed);
  const { hostCount, durability, persistence } = variant;
  const run = async (context: TrialContext) => {
    const { log, artifactDir } = context;
    log(`to replay this trial, set FAULTS_SEED=${seed} FAULTS_ONLY='seed ${seed},' and the same TEST_SERVER`);
    const cluster = new HostsUnderTest(variant, server);
    const random = createSeededRandom(seed);
    const clients = new RecordingClients(cluster, WORKLOAD);
    const { writes } = clients;
    try {
      await cluster.create();
      await clients.fillServer(await requireMaster(cluster), cluster.dataNodes.length - 1);
      for (const [index, events] of rounds.entries()) {
        printLine(`  seed ${seed}, round ${index + 1}: ${events.map(({ kind }) => kind).join(" + ")}`);
        log(`round ${index + 1}: ${JSON.stringify(events)}`);
        if (index > 0) await closeLossReports(cluster, writes);
        const checker = await Checker.create(cluster, context, random, clients);
        try {
          const violations = await runRound(cluster, checker, events, log);
          if (violations.length > 0) return violations;
        } finally {
          await checker.stop();
        }
      }
      return [];
    } finally {
      writeFileSync(
        join(artifactDir, "writes.jsonl"),
        writes.map((write) => JSON.stringify(write)).join("\n"),
      );
      await cluster.saveFiles(artifactDir);
      await cluster.destroy();
    }
  };
  return {
    id: `overlap seed ${seed}, ${server?.name ?? "packaged Redis"}, ${hostCount} hosts, ${durability}, ${persistence}`,
    run,
  };
}

async function runRound(
  cluster: HostsUnderTest,
  checker: Checker,
  events: readonly ScheduledEvent[],
  log: TrialContext["log"],
): Promise<Violation[]> {
  await persistAllNodes(cluster);
  const savedAt = Date.now();
  const traces = await readOperationTraces(cluster);
  checker.clients.start();
  await checker.clients.waitForWrite();
  await delay(WARM_UP_MS);

  const masterHost = cluster.hosts[cluster.dataNodes.indexOf(await requireMaster(cluster))]!;
  const hosts = [masterHost, ...cluster.hosts.filter((host) => host !== masterHost)];
  log(`the master is on ${masterHost}`);
  const injected = await new EventInjector(cluster, hosts, checker, log).run(events);
  for (const erasure of listErasures(injected, hosts)) checker.allowErasure(erasure);
  await checker.sampleDisks();

  const hasRoles = async () => (await listRoleProblems(cluster)).length === 0;
  // allow-poll: the operator recovers a cluster that does not recover by itself
  if (events.every(({ kind }) => kind !== "wipe-host"))
    await pollUntil(hasRoles, { timeoutMs: SELF_RECOVERY_MS, intervalMs: 2_000 });
  const recovery = await checker.operator.recover();
  if (recovery.length > 0) return recovery;

  const loss = getAllowedLoss(cluster.variant, injected, savedAt);
  log(`allowed loss: ${JSON.stringify(loss)}`);
  if (loss !== null) checker.allowLoss({ ...loss, to: Math.min(loss.to, Date.now()) });
  const violations = await checker.check({ eventCount: events.length, quietMs: QUIET_MS });
  return [...violations, ...(await checkOperationClaims(cluster, checker.operator, traces))];
}

/** Waits until the writes of the earlier rounds are on every disk, so that no fault may lose them. */
async function persistAllNodes(cluster: HostsUnderTest): Promise<void> {
  const isPersisted = (node: Server) =>
    withServer(cluster, node, async (redis) => {
      const info = await redis.info("persistence");
      if (/(bgsave_in_progress|rewrite_in_progress|rewrite_scheduled):1/.test(info)) return false;
      if (/aof_enabled:1|rdb_changes_since_last_save:0/.test(info)) return true;
      await redis.bgsave();
      return false;
    });
  const options = { timeoutMs: 60_000, intervalMs: 1_000 };
  await Promise.all(
    cluster.dataNodes.map((node) => waitFor(`the save of ${node.id}`, () => isPersisted(node), options)),
  );
}

/**
 * Deletes the reports of the previous round, which would otherwise excuse a loss in the next one. Marks the writes
 * that it has lost as unknown.
 */
async function closeLossReports(cluster: HostsUnderTest, writes: readonly Write[]): Promise<void> {
  await cluster.deleteLossReports();
  const { values } = await readData(cluster, await requireMaster(cluster));
  for (const write of writes)
    if (isAcknowledged(write) && !values.has(getReceipt(write))) write.outcome = "unknown";
}
