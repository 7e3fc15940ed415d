// The table from which json-output-page.ts generates docs/reference/json-output.md. The compiler ties each type to the
// code that prints it, and the first paragraph of each field's docstring is its description.
import type { ErrorDocument } from "../../src/base/error-json.ts";
import type { JsonHeader } from "../../src/base/json-header.ts";
import type { RemedyPart } from "../../src/base/remedy.ts";
import type { VersionJson } from "../../src/cli/version-command.ts";
import type { Finding } from "../../src/cluster/finding.ts";
import type { IncidentJson } from "../../src/cluster/incident.ts";
import type { ActivityReport } from "../../src/cluster/resources/node-activity-report.ts";
import type {
  NamedAddress,
  SentinelConsensusJson,
  SentinelJson,
  SentinelStatusJson,
  StatusJson,
} from "../../src/cluster/status/status-json.ts";
import type { SwitchoverScheduleJson } from "../../src/cluster/failover/switchover-schedule.ts";
import type { promoteOperation, PromotionResult } from "../../src/features/standby/promote.ts";
import type { Operation } from "../../src/engine/operation.ts";
import type { adoptOperation } from "../../src/features/adopt/adopt.ts";
import type { commitRotationOrRevocationOperation } from "../../src/features/adopt/revoke-access.ts";
import type { ArchiveJson } from "../../src/data/archive/format/archive-origins.ts";
import type { ArchiveRunJson } from "../../src/features/archive/backup-archive-command.ts";
import type { ScheduledBackupJson } from "../../src/features/backup/backup-command.ts";
import type { BackupManifest, BackupSummaryJson } from "../../src/data/catalog/backup-manifest.ts";
import type { ForeignBackupsJson } from "../../src/data/catalog/backup-ownership.ts";
import type { deleteBackupsOperation } from "../../src/features/backup/retention/delete-backups.ts";
import type {
  RetentionJson,
  pruneBackupsOperation,
} from "../../src/features/backup/retention/prune-backups.ts";
import type { EffectiveConfigJson } from "../../src/features/configuration/config-show-command.ts";
import type { InitJson } from "../../src/features/configuration/init-command.ts";
import type { ValidationJson } from "../../src/features/configuration/validate-command.ts";
import type { ConnectInfoJson } from "../../src/features/connect/connect-info.ts";
import type { dismissFindingOperation } from "../../src/features/diagnostics/doctor/dismiss.ts";
import type { DoctorJson } from "../../src/features/diagnostics/doctor/doctor.ts";
import type { ProductionChecklistJson } from "../../src/features/diagnostics/doctor/production-checklist.ts";
import type { HealthJson } from "../../src/features/diagnostics/status/health-command.ts";
import type { NodeInfoJson } from "../../src/features/diagnostics/status/node-info.ts";
import type { SupportBundleJson } from "../../src/features/diagnostics/support-bundle/support-bundle.ts";
import type { BenchmarkReport } from "../../src/features/drills/benchmark/benchmark.ts";
import type { DrillListJson } from "../../src/features/drills/drill-command.ts";
import type { DrillRunJson, createDrillOperation } from "../../src/features/drills/drill-suite.ts";
import type { ReplicationTestResult } from "../../src/features/drills/test-replication.ts";
import type {
  pauseFailoverOperation,
  resumeFailoverOperation,
} from "../../src/features/failover/pause/pause.ts";
import type { sentinelResetOperation } from "../../src/features/failover/reset-sentinels.ts";
import type {
  cancelSwitchoverOperation,
  scheduleSwitchoverOperation,
} from "../../src/features/failover/switchover/schedule-switchover.ts";
import type { switchoverOperation } from "../../src/features/failover/switchover/switchover.ts";
import type {
  RecordedEventLineJson,
  SentinelEventLineJson,
} from "../../src/features/history/cluster-event.ts";
import type { LogLineJson } from "../../src/features/history/cluster-logs.ts";
import type { HistoryEventJson, HistoryJson } from "../../src/features/history/history-entries.ts";
import type { MonthlyAvailabilityReportJson } from "../../src/features/history/monthly-report.ts";
import type { AvailabilityJson } from "../../src/features/history/write-gaps.ts";
import type { cleanHostsOperation } from "../../src/features/hosts/clean-hosts.ts";
import type { DeploymentPlanJson } from "../../src/features/hosts/deploy-command.ts";
import type { rollingRebootOperation } from "../../src/features/hosts/reboot-command.ts";
import type { acknowledgeOperation } from "../../src/features/incidents/acknowledge.ts";
import type { OpenIncidentsJson } from "../../src/features/incidents/incidents-command.ts";
import type { upgradePodsOperation } from "../../src/features/kubernetes/kubernetes-up.ts";
import type { KubernetesUpPlanJson } from "../../src/features/kubernetes/lifecycle-commands.ts";
import type {
  deleteKubernetesObjectsOperation,
  restartPodsOperation,
} from "../../src/features/kubernetes/pod-operations.ts";
import type { cleanOperation, downOperation } from "../../src/features/lifecycle/down.ts";
import type { flushOperation } from "../../src/features/lifecycle/flush-all.ts";
import type { startOperation, stopNodeOperation } from "../../src/features/lifecycle/node-operations.ts";
import type { reinitOperation } from "../../src/features/lifecycle/reinit.ts";
import type { restartOperation } from "../../src/features/lifecycle/restart.ts";
import type { uninstallServiceOperation } from "../../src/features/lifecycle/systemd-service.ts";
import type { replayLostWritesOperation } from "../../src/features/lost-writes/replay-lost-writes.ts";
import type { LostWritesJson } from "../../src/features/lost-writes/stored-commands.ts";
import type { AlertDeliveriesJson } from "../../src/features/monitoring/alert-deliveries.ts";
import type { AlertsJson } from "../../src/features/monitoring/prometheus-api.ts";
import type { SlowlogLineJson } from "../../src/features/monitoring/slow-watch.ts";
import type { importBackupsOperation } from "../../src/features/stored-backups/import-backups.ts";
import type { BackupCatalogJson, BackupListJson } from "../../src/features/stored-backups/list-command.ts";
import type { RestoreTestOutputJson } from "../../src/features/stored-backups/test-restore-command.ts";
import type { TopJson } from "../../src/features/resource-usage/top-report.ts";
import type {
  commitRestoreOperation,
  rollBackRestoreOperation,
} from "../../src/features/restore/finish-restore.ts";
import type { PrefixCount } from "../../src/data/keys/key-prefixes.ts";
import type { SavedValues } from "../../src/data/keys/replaced-values.ts";
import type { restoreKeysOperation } from "../../src/features/restore/keys/restore-keys.ts";
import type { restoreOperation } from "../../src/features/restore/restore.ts";
import type { SafetyCopyJson } from "../../src/data/copies/copy-state.ts";
import type { AclJson } from "../../src/features/security/acl-command.ts";
import type { renewCertificatesOperation } from "../../src/features/security/certificate-operations.ts";
import type { CertificatesJson } from "../../src/features/security/certs-command.ts";
import type { rotatePasswordOperation } from "../../src/features/security/password-rotation.ts";
import type { WriteCountsJson, WriteLineJson } from "../../src/features/undo/writes-json.ts";
import type { undoWritesOperation } from "../../src/features/undo/undo-writes.ts";
import type { PreflightReport } from "../../src/features/upgrade/preflight/preflight-report.ts";
import type { PreflightRefusalJson } from "../../src/features/upgrade/preflight/render-preflight.ts";
import type { upgradeOperation } from "../../src/features/upgrade/upgrade.ts";
import type { RecordedPromotionCandidate } from "../../src/state/history-file.ts";
import type { PlanSummaryJson } from "../../src/terminal/run-operation.ts";
import type { ReclaimResult } from "../../src/features/standby/reclaim.ts";

/** What `runOperationInCli` prints for an operation, without and with `--dry-run`. The steps are no stable interface. */
type ResultOf<Op extends { toJson?: (result: never) => object }> = JsonHeader &
  ReturnType<NonNullable<Op["toJson"]>>;
type PlanOf<Op extends Pick<Operation<never, object, object, never>, "propose">> = Omit<
  Awaited<ReturnType<Op["propose"]>>["plan"],
  "steps"
>;

/** The types of the page's introduction. */
export interface Conventions {
  header: JsonHeader;
  plan: PlanSummaryJson;
  error: ErrorDocument;
  remedyPart: Exclude<RemedyPart, string>;
}

/**
 * The page's chapters, and in each its sections. A section is named after its commands, separated by commas, and its
 * docstring is its introduction. It maps captions to types; the caption `main` is not printed.
 *
 * A section whose name starts with a capital letter describes a shared format. Every other object that has all fields of
 * its `main` type links to it.
 */
export interface JsonOutputs {
  "Status and diagnostics": {
    status: { main: StatusJson };
    health: { main: HealthJson };
    doctor: { main: DoctorJson };
    "doctor --production": { main: ProductionChecklistJson };
    "dismiss CODE": { main: ResultOf<typeof dismissFindingOperation> };
    "acknowledge ID": { main: ResultOf<typeof acknowledgeOperation> };
    /** The exit code is 1 if there is no quorum or no master. */
    "sentinel-status": { main: SentinelStatusJson };
    /** The exit code is 1 if no node replied. */
    info: { main: NodeInfoJson };
    /** The exit code is 0 if the archive was written, even if files are missing from it. */
    "support-bundle": { main: SupportBundleJson };
  };
  "Monitoring and history": {
    top: { main: TopJson };
    /** The exit code is 1 if a critical or warning alert is firing. */
    alerts: { main: AlertsJson };
    /** The exit code is 1 unless every receiver got the test alert. */
    "alerts --test": { main: AlertDeliveriesJson };
    /** One object per line, in time order. */
    logs: { main: LogLineJson };
    /** One object per line. */
    slowlog: { main: SlowlogLineJson };
    /** Entries are in time order. */
    history: { main: HistoryJson };
    "history --incidents": { main: OpenIncidentsJson };
    /** One object per line, also with `--follow`. */
    "history --events": {
      "From a Sentinel": SentinelEventLineJson;
      "A recorded event": RecordedEventLineJson;
    };
    /** The report covers the part of the month for which there is a history. */
    report: { main: MonthlyAvailabilityReportJson };
  };
  Connections: {
    "connect-info": { main: ConnectInfoJson };
  };
  Lifecycle: {
    /**
     * The output is that of `vedette status`. In the following cases, the plan has the listed fields instead of `steps`.
     * It has only `output` if the dry run of a recovery still lacks a password file.
     */
    up: {
      "Plan on Kubernetes": KubernetesUpPlanJson;
      "Plan of `up`, `restart` and `upgrade` on Linux hosts, if any host needs a change": DeploymentPlanJson;
    };
    down: { main: ResultOf<typeof downOperation> };
    clean: {
      main: ResultOf<typeof cleanOperation>;
      "On Kubernetes": ResultOf<typeof deleteKubernetesObjectsOperation>;
      "On Linux hosts": ResultOf<typeof cleanHostsOperation>;
      "Plan on Linux hosts": PlanOf<typeof cleanHostsOperation>;
    };
    "start NODE, stop NODE": {
      main: ResultOf<typeof startOperation> | ResultOf<typeof stopNodeOperation>;
      "Plan for stopping a node": PlanOf<typeof stopNodeOperation>;
    };
    restart: {
      main: ResultOf<typeof restartOperation> | ResultOf<typeof restartPodsOperation>;
      Plan: PlanOf<typeof restartOperation>;
      "With `--reboot`": ResultOf<typeof rollingRebootOperation>;
      "Plan with `--reboot`": PlanOf<typeof rollingRebootOperation>;
    };
    upgrade: {
      main: ResultOf<typeof upgradeOperation>;
      Plan: PlanOf<typeof upgradeOperation>;
      "On Kubernetes": ResultOf<typeof upgradePodsOperation>;
      "On Kubernetes, the plan has this instead of `healthy`": Omit<
        PlanOf<typeof upgradePodsOperation>,
        keyof ResultOf<typeof upgradePodsOperation>
      >;
    };
    promote: { main: ResultOf<typeof promoteOperation>; Plan: PlanOf<typeof promoteOperation> };
    adopt: { main: ResultOf<typeof adoptOperation>; Plan: PlanOf<typeof adoptOperation> };
    /** `preflight` is null or absent if no upgrade or migration starts. */
    "Preflight report": {
      main: PreflightReport;
      "If the check refuses the operation, the exit code is 1, and the output has only `schema`, `cluster` and this": PreflightRefusalJson;
    };
    switchover: { main: ResultOf<typeof switchoverOperation>; Plan: PlanOf<typeof switchoverOperation> };
    "switchover --at": {
      main: ResultOf<typeof scheduleSwitchoverOperation>;
      "The plan is that of an immediate switchover, with": Omit<
        PlanOf<typeof scheduleSwitchoverOperation>,
        keyof PlanOf<typeof switchoverOperation>
      >;
    };
    "switchover --cancel": {
      main: ResultOf<typeof cancelSwitchoverOperation>;
      Plan: PlanOf<typeof cancelSwitchoverOperation>;
    };
    pause: { main: ResultOf<typeof pauseFailoverOperation> };
    resume: { main: ResultOf<typeof resumeFailoverOperation> };
    "reinit NODE": { main: ResultOf<typeof reinitOperation> };
    "sentinel reset": { main: ResultOf<typeof sentinelResetOperation> };
    "service uninstall": {
      main: ResultOf<typeof uninstallServiceOperation>;
      Plan: PlanOf<typeof uninstallServiceOperation>;
    };
  };
  "Backups and data": {
    /**
     * The output is the backup's manifest, which is also stored next to the backup. The exit code is 1 if a new backup fails
     * verification.
     */
    "backup, backup show ID": { main: BackupManifest };
    "backup --scheduled": { main: ScheduledBackupJson };
    "backup list, backup verify ID": {
      main: BackupCatalogJson;
      "Only the list also has": Omit<BackupListJson, keyof BackupCatalogJson>;
    };
    /** `vedette backup show ID --json` also prints this object for a safety copy. */
    "Safety copy": { main: SafetyCopyJson };
    "backup prune": { main: (JsonHeader & RetentionJson) | ResultOf<typeof pruneBackupsOperation> };
    "backup delete ID": { main: ResultOf<typeof deleteBackupsOperation> };
    "backup import NAME": { main: ResultOf<typeof importBackupsOperation> };
    "backup archive": { main: ArchiveRunJson };
    "backup writes": { main: WriteCountsJson; "With `--list`, one object per line": WriteLineJson };
    promote: { main: PromotionResult; "With `--force`, for a cluster that was replaced": ReclaimResult };
    /** The exit code is 0 only if the result is `passed`. */
    "test-restore": { main: RestoreTestOutputJson };
    restore: {
      main: ResultOf<typeof restoreOperation>;
      // The record's other fields are the private state of a restore.
      Plan: {
        record: Pick<PlanOf<typeof restoreOperation>["record"], "source" | "master" | "epoch" | "keys">;
      };
      "With `--commit` or `--rollback`":
        | ResultOf<typeof commitRestoreOperation>
        | ResultOf<typeof rollBackRestoreOperation>;
    };
    /**
     * The master lacks a `missing` key, and has an `equal` one with the same value and TTL. An `unknown` key could not be
     * compared.
     */
    "restore --keys": {
      main: ResultOf<typeof restoreKeysOperation>;
      "The plan has `source`, `warnings`, `pattern`, `patterns`, `master`, `equal`, `lostWrites`, `notRestored` and": Omit<
        PlanOf<typeof restoreKeysOperation>,
        "source" | "warnings" | "pattern" | "patterns" | "master" | "equal" | "lostWrites" | "notRestored"
      >;
    };
    "restore --undo": {
      main: ResultOf<typeof undoWritesOperation>;
      "The plan lacks `master`, `savedValues`, `stopped`, `remaining`, `halfRepaired`, `repeat` and `durationMs`, and also has": Pick<
        PlanOf<typeof undoWritesOperation>,
        "writes" | "repeated" | "repeatedKeys" | "prefixes" | "examples" | "bytes" | "usableBytes"
      >;
    };
    "lost-writes": { main: LostWritesJson; "With `--apply`": ResultOf<typeof replayLostWritesOperation> };
    "flush-all": { main: ResultOf<typeof flushOperation> };
  };
  "Tests and drills": {
    "test-replication": { main: JsonHeader & ReplicationTestResult };
    "drill SCENARIO, test-failover": {
      main: ResultOf<ReturnType<typeof createDrillOperation>>;
      "With `--list`": DrillListJson;
    };
    /** Times within a run are in milliseconds since the first fault. */
    "Drill run": { main: DrillRunJson };
    benchmark: { main: JsonHeader & BenchmarkReport };
  };
  Security: {
    acl: { main: AclJson };
    /**
     * The exit code is 1 if a certificate, or a CA in its chain, [expires soon](docs/guides/security.md#renew-certificates).
     * Each expiry is the earliest one in the chain.
     */
    "certs show": { main: CertificatesJson };
    "certs renew": { main: ResultOf<typeof renewCertificatesOperation> };
    /** Only `--commit` prints `problems` and `warnings`. They are empty unless the rotation ends a migration. */
    "rotate password, rotate --commit": {
      main: ResultOf<typeof rotatePasswordOperation> | ResultOf<typeof commitRotationOrRevocationOperation>;
    };
  };
  Configuration: {
    init: { main: InitJson };
    validate: { main: ValidationJson };
    "config show": { main: EffectiveConfigJson };
    version: { main: VersionJson };
  };
  "Shared formats": {
    Finding: { main: Finding };
    /** An [incident](docs/concepts/copies.md#incidents) is a past event. Its `action` says how to examine it or recover the data. */
    Incident: { main: IncidentJson };
    "Sentinel consensus": { main: SentinelConsensusJson };
    Sentinel: { main: SentinelJson };
    "Node address": { main: NamedAddress };
    "Scheduled switchover": { main: SwitchoverScheduleJson };
    /** A replica that Sentinel could promote. */
    Candidate: { main: RecordedPromotionCandidate };
    Event: { main: HistoryEventJson };
    /** The availability in the time from `from` to `until`. */
    Availability: { main: AvailabilityJson };
    /** The connections with the same name pattern, user and host, and what they hold. */
    "Client group": { main: NonNullable<ActivityReport["clientGroups"]>[number] };
    "Backup summary": { main: BackupSummaryJson };
    "Backups of another cluster": { main: ForeignBackupsJson };
    "AOF archive": { main: ArchiveJson };
    /** The keys of one database whose names match a [pattern](docs/guides/top.md#memory). */
    "Key prefix": { main: PrefixCount };
    /** The values that one undo or key restore has replaced. */
    "Saved values": { main: SavedValues };
  };
}
