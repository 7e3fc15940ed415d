import { createRefusalError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { ALERT_NAMES } from "../../config/settings/alert-defaults.ts";
import { listAlertChannels } from "../../config/settings/monitoring-settings.ts";
import type { RuntimeKind, Topology } from "../../config/topology.ts";

const PRODUCTION = "production: true";
const AOF = "the AOF (appendonly)";
const SCHEDULE = "scheduled backups (backup.schedule)";
const POINT_IN_TIME = "point-in-time recovery (backup.pointInTime)";

/**
 * Lists the protections that a configuration enables. Each name is stored in the state marker and shown to the user, so
 * changing one causes a needless warning, and a refusal of `clean` until the next `up`. The durability level is not listed, because lowering it needs consent.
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
    [SCHEDULE]: backup.schedule !== null,
    "scheduled restore drills (backup.drill)": backup.drill !== null,
    [POINT_IN_TIME]: backup.pointInTime,
    "backups in S3 (backup.s3)": backup.s3 !== null,
    "backup encryption (backup.recipients)": backup.recipients.length > 0,
    "authentication (security.auth)": security.auth !== "off",
    "ACL users (security.auth)": security.auth === "acl",
    "TLS (security.tls)": security.tls !== null,
    "required client certificates (security.clientCertificates)": security.tls?.clients === "required",
    [AOF]: redis.nodes.every(({ appendOnly }) => appendOnly),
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
  const removed = listRemovedProtections(applied, desired);
  if (removed.length === 0) return null;
  return `the new settings remove these protections from the production cluster ${desired.name}: ${removed.join(", ")}`;
}

/**
 * Describes the backups that a configuration turns off in a production cluster, as a clause, or returns null. A rehearsal's file
 * does that if it still selects production.
 *
 * @param applied the result of `listProtections` for the running configuration
 */
export function describeBackupLoss(applied: readonly string[], desired: Topology): string | null {
  const removed = listRemovedProtections(applied, desired).filter((name) =>
    [SCHEDULE, POINT_IN_TIME].includes(name),
  );
  if (removed.length === 0 || !applied.includes(PRODUCTION)) return null;
  return `${desired.name} is a production cluster, and would lose its ${removed.join(" and ")}; if this is a rehearsal, vedette.yaml still selects production`;
}

function listRemovedProtections(applied: readonly string[], desired: Topology): string[] {
  const kept = listProtections(desired);
  return applied
    .filter((name) => !kept.includes(name))
    // The removal of a service implies that of its parts.
    .filter((name) => desired.monitoring !== null || !name.startsWith(ALERT_PREFIX))
    .filter((name) => desired.monitoring?.alertmanager != null || !name.startsWith(CHANNEL_PREFIX));
}

/**
 * Refuses a step of a rehearsal if the existing cluster has protections that the configuration lacks. A rehearsal's file is
 * production's without its backups and alerts, so such a file may have reached production.
 *
 * @param applied the result of `listProtections` for the running configuration; empty for a new cluster
 */
export function assertFileMatchesCluster(
  command: "clean" | "up --credentials-from",
  applied: readonly string[],
  topology: Topology,
): void {
  // An included file can turn the AOF off, and a workstation does not read the hosts' copy of it.
  const missing = listRemovedProtections(applied, topology).filter((name) => name !== AOF);
  if (missing.length === 0) return;
  const [action, otherwise] =
    command === "clean"
      ? [
          "deleting",
          advise`to delete this one, put those settings back, or apply the file with ${vedette`up`} first`,
        ]
      : ["starting", "to change this one, omit --credentials-from"];
  throw createRefusalError(
    `${action} cluster ${topology.name}: it was started with another configuration, which has these protections that vedette.yaml lacks: ${missing.join(", ")}`,
    advise`if this is a rehearsal, ${CONFIG_FILE} still selects the original cluster, so ${SEPARATION_ADVICE[topology.runtime]}; ${otherwise}`,
  );
}

/** How to make a copy of a configuration file select another cluster than the original. */
export const SEPARATION_ADVICE: Record<RuntimeKind, Advice> = {
  local: "use a new directory on another machine",
  docker: "use a new directory on another machine",
  hosts: advise`list other machines in ${setting("hosts")}`,
  kubernetes: advise`set another ${setting("kubernetes.namespace")}`,
};
