import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { AlertTemplate } from "./alert-template.ts";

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
    expr: () => 'max by (cluster, node) (vedette_findings{job="vedette", code="WRITES_DROPPED"}) > 0',
    summary: "{{ $labels.cluster }}: a failover has dropped acknowledged writes of {{ $labels.node }}",
    description:
      "The master was replaced and had taken writes that its successor never got. They are kept: `vedette lost-writes` shows them and puts them back.",
  },
  VedetteKeyCountDrop: {
    expr: () =>
      'max by (cluster) (vedette_findings{job="vedette", severity="warning", code="KEY_COUNT_DROP"}) > 0',
    summary: "{{ $labels.cluster }}: most keys of the last backup are gone",
    description:
      "Nothing but a command deletes so many before their time: a `FLUSHALL`, a script, an application that was pointed at the wrong server. The backup that has them is kept until somebody lets it go; `vedette status` names it.",
  },
  VedetteBackupFailed: {
    expr: () =>
      'max by (cluster) (vedette_findings{job="vedette", code=~"BACKUP_FAILED|PRUNE_FAILED|ARCHIVE_BEHIND|DRILL_FAILED"}) > 0',
    summary: "{{ $labels.cluster }}: backups, their archive or the drill of a restore fail",
    description:
      "More than was meant to be would be lost, should the data have to come back now. `vedette status` says why; `vedette backup` makes one at once, `vedette backup archive` adds to the archive.",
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
    summary: "{{ $labels.cluster }} has no good backup of late",
    description:
      "The last one is older than two periods of the schedule, or there is no schedule and nobody makes any. What is deleted by mistake is gone: replicas delete it, too. `vedette backup` makes one at once, `backup.schedule` in `vedette.yaml` all others.",
  },
  VedetteMemoryLow: {
    expr: ({ threshold }) =>
      'max by (cluster) (vedette_host_memory_available_bytes{job="vedette"}\n' +
      `  / vedette_host_memory_total_bytes{job="vedette"}) < ${threshold}`,
    summary: "the machine of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its memory left",
    description:
      "Once nothing is left the kernel ends the largest process, which is often the master, and before that saves fail. `vedette ps` has what each process takes; another program may be the cause.",
  },
  VedetteCertificateExpires: {
    expr: () => 'max by (cluster, node) (vedette_findings{job="vedette", code="CERTIFICATE_EXPIRES"}) > 0',
    summary: "the certificate of {{ $labels.node }} of {{ $labels.cluster }} runs out soon",
    description:
      "Once it has, nobody connects any more: clients, replicas, Sentinels. `vedette certs renew` makes new ones while everything runs.",
  },
  VedetteAlertsUndelivered: {
    expr: () => 'max by (cluster) (vedette_findings{job="vedette", code="ALERTS_UNDELIVERED"}) > 0',
    summary: "alerts of {{ $labels.cluster }} do not reach all who are to get them",
    description:
      "Alertmanager could not hand over a message. `vedette status` says to whom and why; `vedette alerts --test` tries all ways.",
  },
  VedetteSupervisorDown: {
    expr: () => 'up{job="vedette"} == 0',
    summary: "the supervisor of {{ $labels.cluster }} does not answer",
    description:
      "The cluster goes on by itself: Sentinel fails over at its own pace, but nobody restarts what ends. `vedette up` starts it.",
  },
  VedetteNodeStopped: {
    expr: () => 'max by (cluster, node) (vedette_node_desired_up{job="vedette"}) == 0',
    summary: "{{ $labels.node }} of {{ $labels.cluster }} was stopped on request",
    description:
      "Nobody is paged for it, and nothing starts it again but `vedette start NODE`, or `vedette up`. Until then the cluster survives less.",
  },
  VedetteMasterMoved: {
    expr: ({ windowSeconds }) =>
      `max by (cluster, from, to) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="switchover"}) < ${windowSeconds(600)}`,
    summary:
      "the master of {{ $labels.cluster }} was moved on request, from {{ $labels.from }} to {{ $labels.to }}",
    description:
      "A switchover, or somebody stopped the master by name. `vedette history` tells who asked, and of all moves.",
  },
  VedetteFindingError: {
    expr: () => 'max by (cluster, code, node) (vedette_findings{job="vedette", severity="error"}) > 0',
    summary: "{{ $labels.cluster }}: {{ $labels.code }} {{ $labels.node }}",
    description:
      "The supervisor judges the cluster unwell. `vedette status` has the finding in words and what to do.",
  },
};
