import type { AlertName } from "../../config/settings/alert-defaults.ts";

/** The series that exists while an alert's data does, and the labels that it shares with the alert. */
interface DataSource {
  series: string;
  on: string;
}

const NODE: DataSource = { series: "redis_up == 1", on: "cluster, instance" };
const NODE_STATE: DataSource = { series: "redis:node_up", on: "cluster, instance" };
const ANY_NODE: DataSource = { series: "redis:is_master", on: "cluster" };
const ANY_SENTINEL: DataSource = {
  series: 'redis_sentinel_master_status{job="redis-sentinel"}',
  on: "cluster",
};
/** Only a lead supervisor that has observed the cluster exports this series. */
const SUPERVISOR: DataSource = { series: 'vedette_node_desired_up{job="vedette"}', on: "cluster" };

/** Null for an alert that notifies nobody, or that fires because data is missing. */
const DATA_SOURCES: Record<AlertName, DataSource | null> = {
  RedisWritesFailing: {
    series: 'vedette_available{job="vedette", check="writes"} or redis:is_master == 1',
    on: "cluster",
  },
  RedisEndpointFailing: { series: 'vedette_available{job="vedette", check="endpoints"}', on: "cluster" },
  RedisNoMaster: null,
  RedisMultipleMasters: ANY_NODE,
  RedisSentinelQuorumLost: { series: 'redis:node_up{job="redis-sentinel"}', on: "cluster" },
  RedisSentinelsDisagree: ANY_SENTINEL,
  RedisPersistenceFailing: NODE,
  RedisHostDown: { series: 'redis:node_up{job="redis-sentinel"}', on: "cluster, host" },
  RedisNodeDown: NODE_STATE,
  RedisSentinelDown: NODE_STATE,
  RedisExporterDown: null,
  RedisReplicaLinkDown: NODE,
  RedisReplicasMissing: NODE,
  RedisReplicationLag: NODE,
  RedisReplicaUnresponsive: NODE,
  RedisFullResyncs: NODE,
  RedisReplicaLinkFlapping: NODE,
  RedisSentinelPeersLost: NODE,
  RedisMemoryHigh: NODE,
  RedisMemoryFillingUp: SUPERVISOR,
  RedisEvicting: NODE,
  RedisLowHitRate: NODE,
  RedisMainThreadBusy: SUPERVISOR,
  RedisLatencyHigh: SUPERVISOR,
  RedisClientsHigh: NODE,
  RedisClientsRejected: NODE,
  RedisFailoverHappened: null,
  RedisFailoverStorm: SUPERVISOR,
  RedisNodeRestarted: null,
  VedetteWritesDropped: SUPERVISOR,
  VedetteLossUnknown: SUPERVISOR,
  VedetteKeyCountDrop: SUPERVISOR,
  VedetteBackupFailed: SUPERVISOR,
  VedetteBackupOld: SUPERVISOR,
  VedetteStandbyBehind: null,
  VedetteMemoryLow: { series: 'up{job="vedette"} == 1', on: "cluster, host" },
  VedetteCertificateExpires: SUPERVISOR,
  VedetteAlertsUndelivered: SUPERVISOR,
  VedetteSupervisorDown: null,
  VedetteFindingError: SUPERVISOR,
  VedetteNodeStopped: null,
  VedetteMasterMoved: null,
};

/**
 * Extends an alert's expression so that it keeps firing, with the value NaN, while its data is missing. It still resolves when
 * the node or the cluster is no longer a scrape target.
 */
export function keepFiringWithoutData(alert: AlertName, expr: string): string {
  const source = DATA_SOURCES[alert];
  if (source === null) return expr;
  const { series, on } = source;
  return (
    `${expr}\nor on (${on}) (NaN * group without (alertname, alertstate) (ALERTS{alertname="${alert}", alertstate="firing"})\n` +
    `  and on (${on}) up{job=~"redis|redis-sentinel|vedette"} unless on (${on}) (${series}))`
  );
}
