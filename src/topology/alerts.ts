/** Every alert there is, with what a topology may set of it. The expressions are in render/alert-rules.ts. */

export const SEVERITIES = ["critical", "warning", "info"] as const;
export type Severity = (typeof SEVERITIES)[number];

export interface AlertDefault {
  severity: Severity;
  /** How long its condition must hold: ms. */
  forMs: number;
  /** The limit that the measured value is compared with; null where there is nothing to choose. */
  threshold: number | null;
  /** The value is a share of something: 0 to 1. */
  share?: true;
}

function alert(severity: Severity, forMs: number, threshold: number | null = null): AlertDefault {
  return { severity, forMs, threshold };
}

const S = 1_000;
const MIN = 60 * S;

export const ALERTS = {
  RedisNoMaster: alert("critical", 30 * S),
  RedisMultipleMasters: alert("critical", 30 * S),
  RedisSentinelQuorumLost: alert("critical", 30 * S),
  RedisSentinelsDisagree: alert("critical", 30 * S),
  RedisPersistenceFailing: alert("critical", MIN),
  RedisNodeDown: alert("warning", MIN),
  RedisSentinelDown: alert("warning", MIN),
  RedisExporterDown: alert("warning", MIN),
  RedisReplicaLinkDown: alert("warning", MIN),
  RedisReplicasMissing: alert("warning", 2 * MIN),
  /** Bytes. */
  RedisReplicationLag: alert("warning", MIN, 10_000_000),
  /** Seconds since a replica last acknowledged. */
  RedisReplicaSilent: alert("warning", MIN, 10),
  /** Of each replica within a quarter of an hour. */
  RedisFullResyncs: alert("warning", 0, 2),
  /** Of each replica within a quarter of an hour. */
  RedisReplicaLinkFlapping: alert("warning", 0, 2),
  RedisSentinelPeersLost: alert("warning", MIN),
  /** Of maxmemory. */
  RedisMemoryHigh: { ...alert("warning", 5 * MIN, 0.9), share: true },
  RedisEvicting: alert("warning", 5 * MIN),
  /** Hits of all lookups. */
  RedisLowHitRate: { ...alert("warning", 15 * MIN, 0.8), share: true },
  /** Of maxclients. */
  RedisClientsHigh: { ...alert("warning", 5 * MIN, 0.8), share: true },
  RedisClientsRejected: alert("warning", 0),
  RedisFailoverHappened: alert("warning", 30 * S),
  /** Moves of the master within an hour that nobody asked for. */
  RedisFailoverStorm: alert("critical", 0, 3),
  RedisNodeRestarted: alert("info", 0),
  VedetteWritesDropped: alert("warning", 0),
  VedetteKeysFell: alert("warning", 0),
  VedetteBackupFailed: alert("warning", MIN),
  /** Seconds since the last good backup, where there is no schedule that tells how old it may be. */
  VedetteBackupOld: alert("warning", 5 * MIN, 7 * 86_400),
  /** Of the machine's memory, what processes can still take. */
  VedetteMemoryLow: { ...alert("warning", 5 * MIN, 0.1), share: true },
  VedetteCertificateExpires: alert("warning", MIN),
  VedetteAlertsUndelivered: alert("warning", 0),
  VedetteStewardDown: alert("warning", MIN),
  VedetteFindingError: alert("critical", 2 * MIN),
  VedetteNodeStopped: alert("info", MIN),
  VedetteMasterMoved: alert("info", 0),
} as const satisfies Record<string, AlertDefault>;

export type AlertName = keyof typeof ALERTS;

export const ALERT_NAMES = Object.keys(ALERTS) as AlertName[];
