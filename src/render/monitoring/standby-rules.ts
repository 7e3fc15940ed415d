import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { PromqlRangeWindows } from "./rule-timing.ts";

/** The recorded series that is 1 on a standby. The rules are the same before and after a promotion. */
export const STANDBY_SERIES = "cluster:redis_standby:bool";
const RECENT_STANDBY_SERIES = "cluster:redis_standby:max15m";

/** Returns the recording rules that say whether a cluster is a standby. They need `redis:is_master`. */
export function buildStandbyRecordingRules(window: PromqlRangeWindows["window"]) {
  return [
    {
      record: STANDBY_SERIES,
      // Without its last value, a standby whose supervisor is down would page for having no master.
      expr:
        'min by (cluster) (vedette_standby{job="vedette"})\n' +
        "or 0 * max by (cluster) (redis:is_master == 1)\n" +
        `or (max by (cluster) (last_over_time(${STANDBY_SERIES}[1d])) and on (cluster) up{job="redis"})`,
      help: "1 on a standby, 0 on an ordinary cluster. While the supervisor is down, it keeps its last value until a node is master.",
    },
    {
      record: RECENT_STANDBY_SERIES,
      expr: `max_over_time(${STANDBY_SERIES}[${window(900)}])`,
      help: "1 if the cluster was a standby at any time in the last 15 minutes.",
    },
  ];
}

/**
 * The alerts that do not apply to a standby, and the series that suppresses each. A standby has no master, backups or running
 * Sentinels, and its replication links drop whenever its source is idle.
 */
const SUPPRESSING_SERIES: Partial<Record<AlertName, string>> = {
  RedisWritesFailing: STANDBY_SERIES,
  RedisEndpointFailing: STANDBY_SERIES,
  RedisNoMaster: STANDBY_SERIES,
  RedisSentinelQuorumLost: STANDBY_SERIES,
  RedisSentinelDown: STANDBY_SERIES,
  // This alert relies on the host's Sentinel. A lost host still fires RedisNodeDown and VedetteSupervisorDown.
  RedisHostDown: STANDBY_SERIES,
  RedisReplicaLinkDown: STANDBY_SERIES,
  VedetteBackupFailed: STANDBY_SERIES,
  VedetteBackupOld: STANDBY_SERIES,
  VedetteNodeStopped: STANDBY_SERIES,
  // These count the resyncs of 15 minutes, which after a promotion still include those of the standby.
  RedisFullResyncs: RECENT_STANDBY_SERIES,
  RedisReplicaLinkFlapping: RECENT_STANDBY_SERIES,
};

/** Extends an alert's expression so that it has no result on a standby, if the alert does not apply there. */
export function suppressOnStandby(alert: AlertName, expr: string): string {
  const series = SUPPRESSING_SERIES[alert];
  return series === undefined ? expr : `(${expr})\nunless on (cluster) ${series} == 1`;
}
