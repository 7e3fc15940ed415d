/**
 * The alert severities. This file lists every alert with its configurable defaults; the expressions are in
 * render/monitoring/alert-rules.ts.
 */

export const ALERT_SEVERITIES = ["critical", "warning", "info"] as const;
export type AlertSeverity = (typeof ALERT_SEVERITIES)[number];

export interface AlertDefault {
  severity: AlertSeverity;
  /** How long the condition must hold before the alert fires, in ms. */
  forMs: number;
  /** The limit that the measured value is compared with; null if the alert has no configurable threshold. */
  threshold: number | null;
  /** True if the threshold is a ratio between 0 and 1. */
  isRatio?: true;
}

function defineAlert(severity: AlertSeverity, forMs: number, threshold: number | null = null): AlertDefault {
  return { severity, forMs, threshold };
}

const S = 1_000;
const MIN = 60 * S;

export const ALERT_DEFAULTS = {
  RedisNoMaster: defineAlert("critical", 30 * S),
  RedisMultipleMasters: defineAlert("critical", 30 * S),
  RedisSentinelQuorumLost: defineAlert("critical", 30 * S),
  RedisSentinelsDisagree: defineAlert("critical", 30 * S),
  RedisPersistenceFailing: defineAlert("critical", MIN),
  RedisNodeDown: defineAlert("warning", MIN),
  RedisSentinelDown: defineAlert("warning", MIN),
  RedisExporterDown: defineAlert("warning", MIN),
  RedisReplicaLinkDown: defineAlert("warning", MIN),
  RedisReplicasMissing: defineAlert("warning", 2 * MIN),
  /** Threshold: replication lag in bytes. */
  RedisReplicationLag: defineAlert("warning", MIN, 10_000_000),
  /** Threshold: seconds since the replica's last acknowledgment. */
  RedisReplicaUnresponsive: defineAlert("warning", MIN, 10),
  /** Threshold: full resyncs per replica within 15 minutes. */
  RedisFullResyncs: defineAlert("warning", 0, 2),
  /** Threshold: link interruptions per replica within 15 minutes. */
  RedisReplicaLinkFlapping: defineAlert("warning", 0, 2),
  RedisSentinelPeersLost: defineAlert("warning", MIN),
  /** Threshold: fraction of `maxmemory` in use. */
  RedisMemoryHigh: { ...defineAlert("warning", 5 * MIN, 0.9), isRatio: true },
  RedisEvicting: defineAlert("warning", 5 * MIN),
  /** Threshold: fraction of key lookups that are hits. */
  RedisLowHitRate: { ...defineAlert("warning", 15 * MIN, 0.8), isRatio: true },
  /** Threshold: fraction of `maxclients` in use. */
  RedisClientsHigh: { ...defineAlert("warning", 5 * MIN, 0.8), isRatio: true },
  RedisClientsRejected: defineAlert("warning", 0),
  RedisFailoverHappened: defineAlert("warning", 30 * S),
  /** Threshold: unplanned failovers within an hour. */
  RedisFailoverStorm: defineAlert("critical", 0, 3),
  RedisNodeRestarted: defineAlert("info", 0),
  VedetteWritesDropped: defineAlert("warning", 0),
  VedetteKeyCountDrop: defineAlert("warning", 0),
  VedetteBackupFailed: defineAlert("warning", MIN),
  /**
   * Threshold: seconds since the last successful backup. Applies only if no backup schedule is configured.
   */
  VedetteBackupOld: defineAlert("warning", 5 * MIN, 7 * 86_400),
  /** Threshold: fraction of the host's memory that is still available. */
  VedetteMemoryLow: { ...defineAlert("warning", 5 * MIN, 0.1), isRatio: true },
  VedetteCertificateExpires: defineAlert("warning", MIN),
  VedetteAlertsUndelivered: defineAlert("warning", 0),
  VedetteSupervisorDown: defineAlert("warning", MIN),
  VedetteFindingError: defineAlert("critical", 2 * MIN),
  VedetteNodeStopped: defineAlert("info", MIN),
  VedetteMasterMoved: defineAlert("info", 0),
} as const satisfies Record<string, AlertDefault>;

export type AlertName = keyof typeof ALERT_DEFAULTS;

export const ALERT_NAMES = Object.keys(ALERT_DEFAULTS) as AlertName[];
