import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { TEST_ALERT_NAME } from "./alertmanager-config.ts";

export type AlertWithRunbook = AlertName | typeof TEST_ALERT_NAME;

/** A page in `docs/runbooks`, with an anchor if only one of its sections applies. */
type RunbookPath = `${string}.md` | `${string}.md#${string}`;

/** The procedure to which each alert's `runbook_url` leads. That page or section must name the alert. */
export const ALERT_RUNBOOKS: Readonly<Record<AlertWithRunbook, RunbookPath>> = {
  RedisWritesFailing: "master-down.md",
  RedisEndpointFailing: "master-down.md#one-address-fails",
  RedisNoMaster: "master-down.md",
  RedisMultipleMasters: "split-brain.md",
  RedisSentinelQuorumLost: "no-quorum.md",
  RedisSentinelsDisagree: "split-brain.md",
  RedisPersistenceFailing: "disk-full.md",
  RedisHostDown: "replace-a-host.md",
  RedisNodeDown: "node-down.md",
  RedisSentinelDown: "no-quorum.md",
  RedisExporterDown: "monitoring-down.md",
  RedisReplicaLinkDown: "replica-not-syncing.md",
  RedisReplicasMissing: "replica-not-syncing.md",
  RedisReplicationLag: "replica-not-syncing.md#a-replica-lags",
  RedisReplicaUnresponsive: "replica-not-syncing.md#a-replica-lags",
  RedisFullResyncs: "replica-not-syncing.md#replicas-resync-repeatedly",
  RedisReplicaLinkFlapping: "replica-not-syncing.md#replicas-resync-repeatedly",
  RedisSentinelPeersLost: "no-quorum.md",
  RedisMemoryHigh: "memory-full.md",
  RedisMemoryFillingUp: "memory-full.md",
  RedisEvicting: "memory-full.md",
  RedisLowHitRate: "memory-full.md#the-hit-rate-is-low",
  RedisMainThreadBusy: "overload.md",
  RedisLatencyHigh: "overload.md",
  RedisClientsHigh: "overload.md",
  RedisClientsRejected: "overload.md",
  RedisFailoverHappened: "failovers.md",
  RedisFailoverStorm: "failovers.md",
  RedisNodeRestarted: "node-down.md",
  VedetteWritesDropped: "lost-data.md",
  VedetteKeyCountDrop: "lost-data.md",
  VedetteBackupFailed: "backup-failed.md",
  VedetteBackupOld: "backup-failed.md",
  VedetteStandbyBehind: "standby-behind.md",
  VedetteMemoryLow: "memory-full.md#the-host-is-out-of-memory",
  VedetteCertificateExpires: "rotate-secrets.md#a-certificate-expires",
  VedetteAlertsUndelivered: "monitoring-down.md",
  VedetteSupervisorDown: "monitoring-down.md",
  // This alert can stand for any finding, and the index leads from the symptom to the procedure.
  VedetteFindingError: "README.md",
  VedetteLossUnknown: "lost-data.md",
  VedetteNodeStopped: "failovers.md#planned-events",
  VedetteMasterMoved: "failovers.md#planned-events",
  VedetteTest: "README.md",
};

/** Returns true if Vedette defines an alert of this name, and therefore has a procedure for it. */
export function hasRunbook(alert: string): alert is AlertWithRunbook {
  return Object.hasOwn(ALERT_RUNBOOKS, alert);
}
