/** Every alert there is, with what a topology may set of it. The expressions are in render/alert-rules.ts. */

export const ALERT_SEVERITIES = ["critical", "warning", "info"] as const;
export type AlertSeverity = (typeof ALERT_SEVERITIES)[number];

export interface AlertDefault {
  severity: AlertSeverity;
  /** How long its condition must hold: ms. */
  forMs: number;
  /** The limit that the measured value is compared with; null where there is nothing to choose. */
  threshold: number | null;
  /** The value is a share of something: 0 to 1. */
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
  /** Bytes. */
  RedisReplicationLag: defineAlert("warning", MIN, 10_000_000),
  /** Seconds since a replica last acknowledged. */
  RedisReplicaSilent: defineAlert("warning", MIN, 10),
  /** Of each replica within a quarter of an hour. */
  RedisFullResyncs: defineAlert("warning", 0, 2),
  /** Of each replica within a quarter of an hour. */
  RedisReplicaLinkFlapping: defineAlert("warning", 0, 2),
  RedisSentinelPeersLost: defineAlert("warning", MIN),
  /** Of maxmemory. */
  RedisMemoryHigh: { ...defineAlert("warning", 5 * MIN, 0.9), isRatio: true },
  RedisEvicting: defineAlert("warning", 5 * MIN),
  /** Hits of all lookups. */
  RedisLowHitRate: { ...defineAlert("warning", 15 * MIN, 0.8), isRatio: true },
  /** Of maxclients. */
  RedisClientsHigh: { ...defineAlert("warning", 5 * MIN, 0.8), isRatio: true },
  RedisClientsRejected: defineAlert("warning", 0),
  RedisFailoverHappened: defineAlert("warning", 30 * S),
  /** Moves of the master within an hour that nobody asked for. */
  RedisFailoverStorm: defineAlert("critical", 0, 3),
  RedisNodeRestarted: defineAlert("info", 0),
  VedetteWritesDropped: defineAlert("warning", 0),
  VedetteKeysFell: defineAlert("warning", 0),
  VedetteBackupFailed: defineAlert("warning", MIN),
  /** Seconds since the last good backup, where there is no schedule that tells how old it may be. */
  VedetteBackupOld: defineAlert("warning", 5 * MIN, 7 * 86_400),
  /** Of the machine's memory, what processes can still take. */
  VedetteMemoryLow: { ...defineAlert("warning", 5 * MIN, 0.1), isRatio: true },
  VedetteCertificateExpires: defineAlert("warning", MIN),
  VedetteAlertsUndelivered: defineAlert("warning", 0),
  VedetteStewardDown: defineAlert("warning", MIN),
  VedetteFindingError: defineAlert("critical", 2 * MIN),
  VedetteNodeStopped: defineAlert("info", MIN),
  VedetteMasterMoved: defineAlert("info", 0),
} as const satisfies Record<string, AlertDefault>;

export type AlertName = keyof typeof ALERT_DEFAULTS;

export const ALERT_NAMES = Object.keys(ALERT_DEFAULTS) as AlertName[];
