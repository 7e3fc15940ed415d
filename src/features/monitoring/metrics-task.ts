import { freemem, totalmem } from "node:os";
import * as z from "zod";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import { getLongestScheduleInterval } from "../backup/scheduled-backup.ts";
import { findNewestLocalBackup, type NewestBackup } from "../backup/catalog/backup-coverage.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { findHostAddressInSubnet } from "../../runtimes/host-addresses.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { describePortHolder } from "../../runtimes/host/port-probes.ts";
import { IMPORTED_BACKUP_ORIGINS_RECORD, TEST_ALERT_RECORD } from "../../state/state-records.ts";
import { getBackupOrigin } from "../../state/state-marker.ts";
import { MetricsServer, type MetricsServerOptions } from "./metrics-server.ts";
import { findLastMasterChange, SupervisorMetrics } from "./supervisor-metrics.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import { MONITORING_HOST } from "../../config/aux-services.ts";
import { VERSION } from "../../base/version.ts";
import { isFutureTimestamp } from "../backup/catalog/future-timestamp.ts";
import { captureCliOutput } from "../../engine/cli-subprocess.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * The interval between checks for a new backup in a directory, in ms. Backups are infrequent, so this is
 * often enough.
 */
const BACKUP_CHECK_INTERVAL_MS = 30_000;

/**
 * The interval between checks for a new backup in S3, in ms. Each check starts a process and sends several
 * requests.
 */
const BUCKET_CHECK_INTERVAL_MS = 600_000;

/** How many recent history entries are searched for the last master change. */
const HISTORY_TAIL_LENGTH = 500;

/** The supervisor's Prometheus metrics, and the tasks that update them and serve them over HTTP. */
export interface PrometheusMetricsPublisher {
  metrics: SupervisorMetrics;
  tasks: SupervisorTask[];
}

/**
 * Starts serving the supervisor's Prometheus metrics. Returns null if monitoring is off.
 *
 * @param listenOnAllInterfaces listen on all interfaces; used when the supervisor runs in its own container,
 *   which only the cluster's network can reach
 * @param onServerErrorChange called when the reason that the metrics cannot be served changes; null means
 *   that they are served
 */
export async function startPrometheusMetricsPublisher(
  topology: Topology,
  store: ClusterStore,
  listenOnAllInterfaces: boolean,
  report: (line: string) => void,
  onServerErrorChange: (reason: string | null) => void = () => {},
): Promise<PrometheusMetricsPublisher | null> {
  const { monitoring } = topology;
  if (monitoring === null) return null;
  const metrics = new SupervisorMetrics(VERSION, topology.runtime);
  const history = store.followHistory();
  metrics.initLastMasterChange(findLastMasterChange(await history.tail(HISTORY_TAIL_LENGTH)));
  const listenOptions = getListenOptions(topology, monitoring.supervisorPort, listenOnAllInterfaces);
  const server = new MetricsServer(
    listenOptions,
    () => metrics.registry.metrics(),
    report,
    describePortHolder,
  );
  server.ensureListening();
  let serverError: string | null | undefined;
  let isClosed = false;
  const task: SupervisorTask = {
    name: "metrics",
    timeoutMs: 30_000,
    observe: (snapshot) => metrics.recordSnapshot(snapshot, evaluateFindings(topology, snapshot)),
    async run({ observedAt }) {
      metrics.recordEvents(await history.readNew());
      metrics.recordHostMemory(freemem(), totalmem());
      const test = await store.read(TEST_ALERT_RECORD);
      metrics.recordTestAlert(test !== null && test.until > observedAt ? test.id : null);
      if (isClosed) return;
      server.ensureListening();
      if (server.getListenError() !== serverError)
        onServerErrorChange((serverError = server.getListenError()));
    },
    close() {
      isClosed = true;
      server.close();
    },
  };
  return { metrics, tasks: [task, createBackupMetricsTask(topology, store, metrics)] };
}

/** Creates the task that updates the backup metrics. It is separate because listing a bucket can be slow. */
function createBackupMetricsTask(
  topology: Topology,
  store: ClusterStore,
  metrics: SupervisorMetrics,
): SupervisorTask {
  const { schedule, timeZone, s3 } = topology.backup;
  const intervalMs = s3 === null ? BACKUP_CHECK_INTERVAL_MS : BUCKET_CHECK_INTERVAL_MS;
  let checkedAt = -Infinity;
  return {
    name: "backup-metrics",
    timeoutMs: BUCKET_CHECK_INTERVAL_MS,
    async run({ observedAt }, signal) {
      if (observedAt - checkedAt < intervalMs) return;
      checkedAt = observedAt;
      metrics.recordBackupPeriod(getLongestScheduleInterval(schedule, timeZone, observedAt));
      metrics.recordBackup(
        s3 === null
          ? await findNewestLocalBackup(topology, await listBackupOrigins(topology, store), observedAt)
          : await findNewestBackupInBucket(topology, signal),
      );
    },
  };
}

async function listBackupOrigins(topology: Topology, store: ClusterStore): Promise<(string | null)[]> {
  const imported = (await store.read(IMPORTED_BACKUP_ORIGINS_RECORD)) ?? [];
  return [getBackupOrigin(topology, getStatePaths(topology))?.id ?? null, ...imported.map(({ id }) => id)];
}

const ALL_INTERFACES = "0.0.0.0";

/**
 * Returns the addresses on which to serve metrics, and the subnet allowed to scrape them. Prometheus in a
 * container reaches the host through its address in the nodes' network.
 */
function getListenOptions(
  topology: Topology,
  port: number,
  listenOnAllInterfaces: boolean,
): MetricsServerOptions {
  switch (topology.runtime) {
    case "kubernetes":
      return { hosts: () => [ALL_INTERFACES], port, subnet: `${ALL_INTERFACES}/0` };
    case "local":
    case "docker": {
      if (!usesBridgeNetwork(topology)) return { hosts: () => [MONITORING_HOST], port, subnet: null };
      const { subnet } = topology.docker;
      const hosts = () =>
        listenOnAllInterfaces
          ? [ALL_INTERFACES]
          : [MONITORING_HOST, findHostAddressInSubnet(subnet) ?? MONITORING_HOST];
      return { hosts, port, subnet };
    }
  }
}

const backupListSchema = z.object({
  backups: z.array(z.object({ time: z.string(), bytes: z.number(), verified: z.boolean().nullable() })),
});

/**
 * Returns the newest usable backup in S3, like `findNewestLocalBackup` for a directory. Uses a child process,
 * because the S3 client is larger than the entire supervisor. Throws if the bucket cannot be listed.
 */
async function findNewestBackupInBucket(
  topology: Topology,
  signal: AbortSignal,
): Promise<NewestBackup | null> {
  const { backups } = backupListSchema.parse(
    JSON.parse(await captureCliOutput(topology, ["backup", "list", "--skip-hidden", "--json"], signal)),
  );
  const newest = backups.find(
    ({ time, verified }) => verified !== false && !isFutureTimestamp(Date.parse(time), Date.now()),
  );
  return newest === undefined ? null : { time: Date.parse(newest.time), bytes: newest.bytes };
}
