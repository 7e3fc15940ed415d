import { ALERT_NAMES } from "../config/settings/alert-defaults.ts";
import { listAlertChannels } from "../config/settings/monitoring-settings.ts";
import type { Topology } from "../config/topology.ts";

const PRODUCTION = "production: true";

/**
 * Lists the protections that a configuration enables. Each name is stored in the state marker and shown to the user, so
 * changing one causes a needless warning. The durability level is not listed, because lowering it needs consent.
 */
export function listProtections(topology: Topology): string[] {
  const { production, monitoring, backup, security, redis, sentinel, failover, kubernetes } = topology;
  const { prometheus = null, alertmanager = null } = monitoring ?? {};
  const channels = alertmanager === null ? [] : listAlertChannels(alertmanager);
  const isEnabled: Record<string, boolean> = {
    [PRODUCTION]: production,
    "metrics (monitoring)": monitoring !== null,
    "alerting (monitoring.prometheus)": prometheus !== null,
    "alert notifications (monitoring.alertmanager)": alertmanager !== null,
    "the dead man's switch (monitoring.alertmanager.heartbeatFile)": alertmanager?.heartbeatFile != null,
    "scheduled backups (backup.schedule)": backup.schedule !== null,
    "scheduled restore drills (backup.drill)": backup.drill !== null,
    "point-in-time recovery (backup.pointInTime)": backup.pointInTime,
    "backups in S3 (backup.s3)": backup.s3 !== null,
    "backup encryption (backup.recipients)": backup.recipients.length > 0,
    "authentication (security.auth)": security.auth !== "off",
    "ACL users (security.auth)": security.auth === "acl",
    "TLS (security.tls)": security.tls !== null,
    "required client certificates (security.clientCertificates)": security.tls?.clients === "required",
    "the AOF (appendonly)": redis.nodes.every(({ appendOnly }) => appendOnly),
    "persistent volumes (kubernetes.persistence)": kubernetes.persistence,
    "a replica that can be promoted (redis.replicas)":
      redis.nodes.filter(({ priority }) => priority > 0).length > 1,
    "redundant Sentinels (sentinel.count)": sentinel.nodes.length >= 3,
    "the immediate failover after a crash (failover.onCrash)": failover.onCrash,
  };
  return [
    ...Object.keys(isEnabled).filter((name) => isEnabled[name]),
    ...new Set(channels.map(({ kind }) => `${CHANNEL_PREFIX}${kind}`)),
    ...ALERT_NAMES.filter((name) => monitoring?.alerts[name] != null).map((name) => `${ALERT_PREFIX}${name}`),
  ];
}

const [ALERT_PREFIX, CHANNEL_PREFIX] = ["the alert ", "notifications by "];

/**
 * Describes the protections that a configuration removes from a production cluster, as a clause. Returns null if it
 * removes none, or if the cluster is not marked as production before or after the change.
 *
 * @param applied the result of `listProtections` for the running configuration
 */
export function describeRemovedProtections(applied: readonly string[], desired: Topology): string | null {
  if (!desired.production && !applied.includes(PRODUCTION)) return null;
  const kept = listProtections(desired);
  const removed = applied
    .filter((name) => !kept.includes(name))
    // The removal of a service implies that of its parts.
    .filter((name) => desired.monitoring !== null || !name.startsWith(ALERT_PREFIX))
    .filter((name) => desired.monitoring?.alertmanager != null || !name.startsWith(CHANNEL_PREFIX));
  if (removed.length === 0) return null;
  return `the new settings remove these protections from the production cluster ${desired.name}: ${removed.join(", ")}`;
}
