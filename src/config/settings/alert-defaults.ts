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
  /** What the threshold measures, with its unit. */
  thresholdUnit?: string;
  /** True if the threshold is a ratio between 0 and 1. */
  isRatio?: true;
}

function defineAlert(severity: AlertSeverity, forMs: number): AlertDefault {
  return { severity, forMs, threshold: null };
}

function defineThresholdAlert(
  severity: AlertSeverity,
  forMs: number,
  threshold: number,
  thresholdUnit: string,
): AlertDefault {
  return { severity, forMs, threshold, thresholdUnit };
}

const S = 1_000;
const MIN = 60 * S;

/**
 * An alert that inhibits another (see render/monitoring/inhibit-rules.ts) must fire first, so its duration is
 * shorter.
 */
export const ALERT_DEFAULTS = {
  RedisWritesFailing: defineAlert("critical", 10 * S),
  RedisEndpointFailing: defineAlert("critical", 10 * S),
  RedisNoMaster: defineAlert("critical", 30 * S),
  RedisMultipleMasters: defineAlert("critical", 30 * S),
  RedisSentinelQuorumLost: defineAlert("critical", 30 * S),
  RedisSentinelsDisagree: defineAlert("critical", 30 * S),
  RedisPersistenceFailing: defineAlert("critical", 30 * S),
  RedisHostDown: defineAlert("warning", 45 * S),
  RedisNodeDown: defineAlert("warning", MIN),
  RedisSentinelDown: defineAlert("warning", MIN),
  RedisExporterDown: defineAlert("warning", MIN),
  RedisReplicaLinkDown: defineAlert("warning", MIN),
  RedisReplicasMissing: defineAlert("warning", 2 * MIN),
  RedisReplicationLag: defineThresholdAlert("warning", 2 * MIN, 10_000_000, "replication lag in bytes"),
  RedisReplicaUnresponsive: defineThresholdAlert(
    "warning",
    MIN,
    10,
    "seconds since the replica's last acknowledgment",
  ),
  RedisFullResyncs: defineThresholdAlert("warning", 0, 2, "full resyncs per replica within 15 minutes"),
  RedisReplicaLinkFlapping: defineThresholdAlert(
    "warning",
    0,
    2,
    "link interruptions per replica within 15 minutes",
  ),
  RedisSentinelPeersLost: defineAlert("warning", 2 * MIN),
  RedisMemoryHigh: {
    ...defineThresholdAlert("warning", 5 * MIN, 0.9, "fraction of `maxmemory` in use"),
    isRatio: true,
  },
  RedisMemoryFillingUp: defineThresholdAlert(
    "warning",
    MIN,
    4 * 3_600,
    "seconds until `maxmemory` is reached; forecasts reach at most four hours ahead",
  ),
  RedisEvicting: defineAlert("warning", 5 * MIN),
  RedisLowHitRate: {
    ...defineThresholdAlert("warning", 15 * MIN, 0.8, "fraction of key lookups that are hits"),
    isRatio: true,
  },
  RedisMainThreadBusy: defineAlert("warning", MIN),
  RedisLatencyHigh: defineAlert("warning", 2 * MIN),
  RedisClientsHigh: {
    ...defineThresholdAlert("warning", 5 * MIN, 0.8, "fraction of `maxclients` in use"),
    isRatio: true,
  },
  RedisClientsRejected: defineAlert("warning", 0),
  RedisFailoverHappened: defineAlert("info", 30 * S),
  RedisFailoverStorm: defineThresholdAlert("critical", 0, 3, "unplanned failovers within an hour"),
  RedisNodeRestarted: defineAlert("info", 0),
  VedetteWritesDropped: defineAlert("warning", 0),
  VedetteKeyCountDrop: defineAlert("warning", 0),
  VedetteBackupFailed: defineAlert("warning", MIN),
  VedetteBackupOld: defineThresholdAlert(
    "warning",
    5 * MIN,
    7 * 86_400,
    "seconds since the last successful backup, if there is no backup schedule",
  ),
  VedetteStandbyBehind: defineAlert("warning", MIN),
  VedetteMemoryLow: {
    ...defineThresholdAlert("warning", 5 * MIN, 0.1, "fraction of the host's memory that is still available"),
    isRatio: true,
  },
  VedetteCertificateExpires: defineAlert("warning", MIN),
  VedetteAlertsUndelivered: defineAlert("warning", 0),
  VedetteSupervisorDown: defineAlert("warning", MIN),
  VedetteFindingError: defineAlert("critical", 2 * MIN),
  // The wait lets the replicas make the safety copies that the notification names.
  VedetteLossUnknown: defineAlert("info", 30 * S),
  VedetteNodeStopped: defineAlert("info", MIN),
  VedetteMasterMoved: defineAlert("info", 0),
} as const satisfies Record<string, AlertDefault>;

export type AlertName = keyof typeof ALERT_DEFAULTS;

export const ALERT_NAMES = Object.keys(ALERT_DEFAULTS) as AlertName[];
