import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { AlertTemplate } from "./alert-template.ts";
import { buildAnnotationQuery } from "./annotation-query.ts";
import { STANDBY_SERIES } from "./standby-rules.ts";

const LAST_BACKUP = 'max by (cluster) (vedette_backup_last_success_timestamp_seconds{job="vedette"})';
const BACKUP_PERIOD = 'max by (cluster) (vedette_backup_period_seconds{job="vedette"})';

/**
 * Returns the PromQL for a cluster that has no backup although it has been monitored for the maximum backup
 * age.
 */
const buildNoBackupExpr = (maxAge: string) =>
  `max by (cluster) (max_over_time(up{job="vedette"}[1h] offset ${maxAge})) unless on (cluster) ${LAST_BACKUP}`;

/** The alert templates that are based on the supervisor's metrics. */
export const VEDETTE_ALERTS: Record<Extract<AlertName, `Vedette${string}`>, AlertTemplate> = {
  VedetteWritesDropped: {
    expr: () =>
      'max by (cluster, id, kind, node, amount) (vedette_incident{job="vedette", kind="lost-writes"}) > 0',
    summary:
      "{{ $labels.cluster }} lost writes that {{ $labels.node }} had{{ with $labels.amount }}: {{ . }}{{ end }}",
    description:
      "The node had writes that the new master never received. Run `vedette history --incidents` for the command that examines them. Not every write can be recovered. The alert fires until you acknowledge the incident.",
  },
  VedetteLossUnknown: {
    expr: () => 'max by (cluster, id) (vedette_incident_notice{job="vedette"}) > 0',
    // As a label of the alert, a text that gains a safety copy would notify again.
    summary:
      `{{ $labels.cluster }}: {{ with ${buildAnnotationQuery("vedette_incident_notice", { id: "$labels.id" })} }}` +
      '{{ . | first | label "text" }}{{ else }}it is unknown whether writes were lost{{ end }}',
    description:
      "Nothing proves a loss, or rules one out. Run `vedette history --incidents` for the current evidence. This notification is sent once, and needs no acknowledgment.",
  },
  VedetteKeyCountDrop: {
    expr: () => 'max by (cluster, id, amount) (vedette_incident{job="vedette", kind="mass-deletion"}) > 0',
    summary: "{{ $labels.cluster }}: {{ $labels.amount }} disappeared since the last backup",
    description:
      "Most keys of a database were deleted before they expired. Likely causes are a `FLUSHALL`, a script, or an application that connected to the wrong server. Run `vedette history --incidents` for the command that recovers them. The backup that has the keys is pinned until you acknowledge the incident.",
  },
  VedetteBackupFailed: {
    expr: () =>
      'max by (cluster) (vedette_findings{job="vedette", code=~"BACKUP_FAILED|BACKUP_MISSING|PRUNE_FAILED|CREDENTIALS_NOT_SAVED|ARCHIVE_BEHIND|DRILL_FAILED"} > 0 or vedette_incident{job="vedette", kind="archive-damage"} > 0)',
    summary:
      "{{ $labels.cluster }}: a backup, pruning, archiving or a restore test is failing, or the newest backup or a file of the archive is missing or damaged",
    description:
      "A restore now could lose more data than planned. Run `vedette status` to see the cause. Run `vedette backup` to create a backup now, or `vedette backup archive` to update the archive.",
  },
  VedetteBackupOld: {
    // A cache without a backup schedule holds no data that needs restoring.
    expr: ({ threshold, thresholdDuration, retainsKeys }) =>
      [
        `time() - ${LAST_BACKUP} > 2 * ${BACKUP_PERIOD}`,
        ...(retainsKeys
          ? [
              `time() - ${LAST_BACKUP} > ${threshold} unless on (cluster) ${BACKUP_PERIOD}`,
              buildNoBackupExpr(thresholdDuration),
            ]
          : []),
      ].join("\nor "),
    summary: "{{ $labels.cluster }} has no recent successful backup",
    description:
      "The last backup is older than two schedule periods, or there is no schedule and no recent manual backup. Data that is deleted by mistake cannot be recovered from replicas, because they delete it too. Run `vedette backup` to create a backup now, and set `backup.schedule` in `vedette.yaml` for regular backups.",
  },
  VedetteStandbyBehind: {
    // Without a lead supervisor, nothing feeds the standby or reports a finding.
    expr: () =>
      'group by (cluster) (vedette_findings{job="vedette", code=~"STANDBY_.*|SOURCE_NOT_ARCHIVING", severity!="info"} > 0\n' +
      `or (${STANDBY_SERIES} == 1 unless on (cluster) vedette_standby{job="vedette"}))`,
    summary:
      "the standby {{ $labels.cluster }} is not ready to take over, or its source has stopped archiving",
    description:
      "A promotion now could lose the source's recent writes, lock out its clients, or be refused. Run `vedette status` to see the cause, and the time up to which the standby is complete.",
  },
  VedetteMemoryLow: {
    expr: ({ threshold }) =>
      'min by (cluster, host) (vedette_host_memory_available_bytes{job="vedette"}\n' +
      `  / vedette_host_memory_total_bytes{job="vedette"}) < ${threshold}`,
    summary:
      "the host {{ with $labels.host }}{{ . }} {{ end }}of {{ $labels.cluster }} has only {{ $value | humanizePercentage }} of its memory available",
    description:
      "When memory runs out, saves fail and then the kernel kills the largest process, which is often the master. Run `top -o %MEM` on the host to see the memory usage of each process. The cause may be a process outside the cluster.",
  },
  VedetteCertificateExpires: {
    expr: () =>
      'max by (cluster, node) (vedette_findings{job="vedette", code=~"CERTIFICATE_EXPIRES|CERTIFICATE_RENEWAL_FAILED"}) > 0',
    summary:
      "{{ with $labels.node }}the certificate of {{ . }} in {{ $labels.cluster }} expires soon{{ else }}the certificates of {{ $labels.cluster }} were not renewed{{ end }}",
    description:
      "After a certificate expires, clients, replicas and Sentinels can no longer connect. Run `vedette status` for the cause, and `vedette certs renew` to renew the certificates while the cluster is running.",
  },
  VedetteAlertsUndelivered: {
    expr: () => 'max by (cluster) (vedette_findings{job="vedette", code="ALERTS_UNDELIVERED"}) > 0',
    summary: "alerts for {{ $labels.cluster }} are not reaching all receivers",
    description:
      "Alertmanager could not deliver a notification. Run `vedette status` to see the receiver and the error, and `vedette alerts --test` to test all receivers.",
  },
  VedetteSupervisorDown: {
    expr: () => 'up{job="vedette"} == 0',
    summary:
      "the supervisor of {{ $labels.cluster }}{{ with $labels.host }} on {{ . }}{{ end }} is not responding",
    description:
      "The cluster keeps running and Sentinel still performs failovers with its own timing, but processes that exit are not restarted. Run `vedette up` to start the supervisor.",
  },
  VedetteNodeStopped: {
    expr: () => 'max by (cluster, node) (vedette_node_desired_up{job="vedette"}) == 0',
    summary: "{{ $labels.node }} in {{ $labels.cluster }} was stopped by an operator",
    description:
      "This alert does not page. The node stays stopped until you run `vedette start NODE` or `vedette up`. Until then, the cluster tolerates fewer failures.",
  },
  VedetteMasterMoved: {
    expr: ({ windowSeconds }) =>
      `max by (cluster, from, to) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="switchover"}) < ${windowSeconds(600)}`,
    summary:
      "an operator moved the master of {{ $labels.cluster }} from {{ $labels.from }} to {{ $labels.to }}",
    description:
      "An operator ran a switchover or stopped the master node. Run `vedette history` to see all master changes and who requested them.",
  },
  VedetteFindingError: {
    expr: () => 'max by (cluster, code, node) (vedette_findings{job="vedette", severity="error"}) > 0',
    summary: "{{ $labels.cluster }}: {{ $labels.code }} {{ $labels.node }}",
    description:
      "The supervisor reports a finding with severity error. Run `vedette status` to see the details and how to fix it.",
  },
};
