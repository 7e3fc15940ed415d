import { freemem, totalmem } from "node:os";
import * as z from "zod";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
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
import { ErrorDeduplicator } from "../../engine/background-task.ts";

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

/** A supervisor task that updates the Prometheus metrics and serves them over HTTP. */
export interface PrometheusMetricsPublisher {
  onObservation(snapshot: Snapshot): void;
  close(): void;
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
  const { schedule, timeZone, s3 } = topology.backup;
  const inBucket = s3 !== null;
  const backupIntervalMs = inBucket ? BUCKET_CHECK_INTERVAL_MS : BACKUP_CHECK_INTERVAL_MS;
  let backupCheckedAt = -Infinity;
  const failureLog = new ErrorDeduplicator((reason) =>
    report(`could not update the supervisor metrics: ${reason}`),
  );
  let serverError: string | null | undefined;
  const updateMetrics = async (snapshot: Snapshot) => {
    metrics.recordSnapshot(snapshot, evaluateFindings(topology, snapshot));
    metrics.recordEvents(await history.readNew());
    metrics.recordHostMemory(freemem(), totalmem());
    const test = await store.read(TEST_ALERT_RECORD);
    metrics.recordTestAlert(test !== null && test.until > snapshot.observedAt ? test.id : null);
    server.ensureListening();
    if (server.getListenError() !== serverError) onServerErrorChange((serverError = server.getListenError()));
    if (snapshot.observedAt - backupCheckedAt < backupIntervalMs) return;
    backupCheckedAt = snapshot.observedAt;
    metrics.recordBackupPeriod(getLongestScheduleInterval(schedule, timeZone, snapshot.observedAt));
    const newest = inBucket
      ? findNewestBackupInBucket(topology)
      : findNewestLocalBackup(topology, await listBackupOrigins(topology, store), snapshot.observedAt);
    newest
      .then((backup) => metrics.recordBackup(backup))
      .catch((error: unknown) => report(`could not list the backups: ${describeError(error)}`));
  };
  return {
    onObservation(snapshot) {
      // A failure to collect metrics must not stop the supervisor from managing the cluster.
      updateMetrics(snapshot).then(
        () => failureLog.reset(),
        (error: unknown) => failureLog.reportOnce(describeError(error)),
      );
    },
    close: () => server.close(),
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
async function findNewestBackupInBucket(topology: Topology): Promise<NewestBackup | null> {
  const { backups } = backupListSchema.parse(
    JSON.parse(await captureCliOutput(topology, "backup", "list", "--skip-hidden", "--json")),
  );
  const newest = backups.find(
    ({ time, verified }) => verified !== false && !isFutureTimestamp(Date.parse(time), Date.now()),
  );
  return newest === undefined ? null : { time: Date.parse(newest.time), bytes: newest.bytes };
}
