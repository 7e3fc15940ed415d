import type { ZonedTime } from "../../base/units.ts";
import type { AclUser } from "../../config/acl-users.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Incident } from "../incident.ts";
import type { KeyCensusSummary, MemoryGrowth } from "../key-groups/key-census.ts";
import type { CrowdedNodes, MasterActivity } from "../resources/node-activity-report.ts";
import type { ScriptProblems } from "./node-scripts.ts";
import type { AssessedSafetyCopy } from "../recovery/safety-copy.ts";
import type { AvailabilityHeartbeat } from "../availability/recorded-availability.ts";
import type { StandbyProgress, StandbyRecord } from "../standby/standby-status.ts";
import type { Advice } from "../../base/remedy.ts";
import type { TakeoverCheck, TakeoverClaim } from "../recovery/takeover-status.ts";

/** The state of a scheduled task and the outcome of its last run. Times are wall clock ms. */
export interface ScheduledTaskStatus {
  /** The most recent due time that has been handled. */
  lastDueAt: number;
  /** When the last run started. */
  at: number;
  /** True if the last run has started and no result has been recorded yet. */
  running: boolean;
  /** The number of attempts for the most recent due time. */
  attempts: number;
  /** The error of the last run, or null if it did not fail. */
  error: string | null;
  /** Set by `vedette backup --scheduled` to request a run now. The start of that run removes it. */
  isRequested?: true;
  /** With the default backup schedule, the most keys that the cluster had at the start of a run. */
  mostKeys?: number;
}

/** The last restore test of the cluster's own data that passed or failed. One with an unknown result is not recorded. */
export interface RestoreTestStatus {
  /** When the test started (wall clock ms). */
  at: number;
  /** The backup store that it read. */
  location: string;
  /** Why it failed, or null if it passed. */
  error: string | null;
}

/** A switchover that was scheduled with `vedette switchover --at`. It is deleted when it succeeds. */
export interface SwitchoverSchedule {
  /** Distinguishes this schedule from a later one. */
  id: string;
  at: ZonedTime;
  /** The master when the switchover was scheduled. */
  from: string;
  /** The config epoch when the switchover was scheduled or, once it is dropped, when that happened. */
  epoch: number | null;
  /** The node to promote, or null for the replica that is best at the scheduled time. */
  to: NodeId | null;
  /** The value of `--reason`. */
  reason: string | null;
  /** The user who scheduled it. */
  by: string;
  /** A `dropped` switchover never started. A `failed` one started, and may have moved the master role. */
  state: "pending" | "running" | "dropped" | "failed";
  /** Why it was dropped or failed or, while it is pending, why the last attempt to start it was refused. */
  error: string | null;
}

/** The state of AOF archiving for point-in-time recovery. Times are wall clock ms. */
export interface AofArchiveStatus {
  node: NodeId | null;
  /** When the archiver last checked for new data. */
  at: number;
  /** The latest point in time that can be restored, or null if there is none yet. */
  restorableUntil: number | null;
  /** The error of the last archiving attempt, or null if it succeeded. */
  error: string | null;
  /** True if the last successful attempt found a gap, because the nodes no longer had its files. */
  isLosingFiles?: boolean | undefined;
  /** True if the last attempt failed because the store was full or unreachable. */
  isStoreFailing?: boolean | undefined;
}

/** The backups that a cluster has created in its configured store, and expects to find there. */
export interface BackupInventory {
  location: string;
  /** The cluster's origin ID. A copied state directory gets another one. */
  originId: string;
  /** Oldest first. */
  ids: string[];
  /** The backups that Vedette has begun to delete. */
  deleting: string[];
  /** The newest backup if it has vanished, until it returns or the cluster creates another one. */
  missingNewest: string | null;
}

/** The key counts at the time of a backup, used as the baseline for detecting a key-count drop. */
export interface KeyCountBaseline {
  /** The backup ID. Null if the user emptied or replaced all data on purpose; no keys are expected then. */
  id: string | null;
  /** The backup store that holds the backup. */
  location: string;
  /** When the baseline was taken (wall clock ms). */
  time: number;
  /**
   * Counts per database, keyed by name such as `db0`: all keys in `keys`, and those with a TTL in `expires`.
   */
  keys: Record<string, number>;
  expires: Record<string, number>;
  /** The expiry times of a sample of the keys with a TTL (wall clock ms). */
  sampledExpiryTimes: number[];
  /**
   * When the last mass deletion was reported (wall clock ms), how many keys it left, and which databases still lack
   * their keys. Null if there was none, or it is acknowledged.
   */
  drop: { time: number; keys: number; databases?: string[] | undefined } | null;
  /** The databases that have lost most of their keys gradually, as a queue does, or by an acknowledged deletion. */
  drained?: string[] | undefined;
}

/** A restore that has not been committed yet. The cluster's previous data is kept for a rollback. */
export interface UncommittedRestoreStatus {
  /** The backup ID or file path that is being restored. */
  source: string;
  /** False while nodes may still hold old, new or partial data. */
  isComplete: boolean;
  /** True once a rollback has started, after which the restore cannot be resumed. */
  isRollingBack?: boolean;
  /** True once a commit or a rollback has started to delete the set-aside data, which rules out a rollback. */
  isDeleting?: boolean;
}

/** The most recent time that the supervisor detected one kind of overload. */
export interface OverloadEvent {
  cause: "endless-scripts" | "blocked-nodes" | "sentinel-memory";
  /** Null if the overload concerns several nodes. */
  node: NodeId | null;
  /** When the overload was detected (wall clock ms). */
  at: number;
}

/** A password rotation in progress. */
export interface PasswordRotationStatus {
  users: string[];
  /** When Vedette switched to the new passwords (wall clock ms), or null if it has not switched yet. */
  since: number | null;
  /** True once every server accepts and uses the new passwords. */
  isApplied: boolean;
}

/** How the Kubernetes password Secret differs from the passwords that the nodes accept. */
export interface PasswordSecretChanges {
  /** The name of the Secret. */
  secret: string;
  /** The users for which the Secret has a different, usable password. */
  users: AclUser[];
  /** One description for each key that is missing or unusable. */
  problems: string[];
}

/** The Kubernetes Secret of an additional user, which is unusable or differs from the password that some servers accept. */
export interface ChangedUserSecret {
  user: string;
  secret: string;
  isUsable: boolean;
  /** The nodes and Sentinels that have another password. */
  nodes: string[];
}

/** The supervisor's attempts to renew or reload the certificates. */
export interface CertificateRenewalStatus {
  /** Identifies the certificate to load. The attempts start again when it changes. */
  target: string;
  attempts: number;
  /** The earliest time of the next attempt (Unix ms). */
  retryAt: number;
  /** Null unless the renewal is known to have failed. */
  error: string | null;
}

/** The alert receivers for which the most recent delivery attempt failed. */
export interface AlertDeliveryFailures {
  /**
   * `id` is the receiver ID from `listAlertChannels`. The reason is null if Alertmanager's log does not give
   * one.
   */
  receivers: { id: string; reason: string | null }[];
}

/** Records who dismissed an informational finding, when and why. */
export interface FindingDismissal {
  reason: string;
  by: string;
  /** When the finding was dismissed (wall clock ms). */
  at: number;
}

/**
 * The external server adopted with `vedette adopt`. The nodes replicate from it until the switchover;
 * afterwards it replicates from the new master.
 */
export interface ExternalMasterStatus {
  host: string;
  port: number;
  /** True once all nodes have completed their initial sync from the external server. */
  isSynced: boolean;
  /** True once `adopt --rollback` has started to restore the server's original state. */
  isRollingBack?: boolean | undefined;
  /** True from the write pause of `adopt --rollback` until it has promoted the server. */
  isPromoting?: boolean | undefined;
  /**
   * The Sentinels that monitored the server before the adoption. They are expected to be present as long as
   * the server is.
   */
  sentinels?: { host: string; port: number }[];
}

/** The recorded state of maintenance work on the cluster, such as backups, restores and adoptions. */
export interface RecordedOperationsAndIncidents {
  /**
   * Describes how the addresses of the running nodes differ from the configured ones. Null or absent if they
   * match.
   */
  addressMismatch?: string | null;
  /**
   * Describes configuration changes that are not applied yet. Set instead of
   * `RecordedOperationsAndIncidents.addressMismatch` when the cluster was observed with its running settings, so the rest
   * of the snapshot is valid.
   */
  unappliedChanges?: string | null;
  /** Set if the configuration file leaves a changed default open. It replaces the advice for either kind of drift. */
  changedDefaultsAdvice?: Advice | null;
  /** The fields that come from these records are unknown, although they are null. */
  damagedRecords?: DamagedRecord[];
  /** Null or absent if there is no uncommitted restore. */
  restore?: UncommittedRestoreStatus | null;
  /** Null or absent if no password rotation is in progress. */
  rotation?: PasswordRotationStatus | null;
  /** Null or absent unless the Kubernetes password Secret differs from the active passwords. */
  passwordSecret?: PasswordSecretChanges | null;
  /** Null or absent unless the Kubernetes Secret of an additional user was changed in place. */
  changedUserSecrets?: ChangedUserSecret[] | null;
  /** Null or absent unless the supervisor has begun a certificate renewal that is not complete. */
  certificateRenewal?: CertificateRenewalStatus | null;
  /** Null or absent unless the Kubernetes Service of a node was deleted or recreated. */
  changedServices?: ChangedService[] | null;
  /** The last overload of each kind, however old. Null or absent if none was ever recorded. */
  overloads?: OverloadEvent[] | null;
  /** The supervisor's last report about the master, however old. Read it with `getCurrentActivity`. */
  masterActivity?: MasterActivity | null;
  /** The supervisor's last record of the other nodes' clients, however old. Read it with `listLargestGroups`. */
  crowdedNodes?: CrowdedNodes | null;
  /** Null or absent if no adoption is in progress. */
  externalMaster?: ExternalMasterStatus | null;
  /** The stored values behind `Snapshot.standby`. */
  standbyRecord?: StandbyRecord | null;
  standbyProgress?: StandbyProgress | null;
  /** Read them with `getReplacement`. */
  takeoverCheck?: TakeoverCheck | null;
  takeoverClaim?: TakeoverClaim | null;
  /** The recent incidents, including the acknowledged ones. Null or absent if there are none. */
  incidents?: Incident[] | null;
  /** Null or absent unless a switchover is scheduled, or the last scheduled one was dropped or failed. */
  switchoverSchedule?: SwitchoverSchedule | null;
  /** The state of scheduled backups. Null or absent before the first one. */
  backup?: ScheduledTaskStatus | null;
  /** The state of backup pruning, which runs after each successful backup. */
  prune?: ScheduledTaskStatus | null;
  /** Null or absent before the first backup. */
  backupInventory?: BackupInventory | null;
  /** Null or absent unless the last attempt to save the passwords and the CA in the backup store has failed. */
  credentialsFailure?: { location: string; error: string } | null;
  /** The state of scheduled restore tests. */
  drill?: ScheduledTaskStatus | null;
  /** Null or absent before the first restore test. Read it with `getLastRestoreTest`. */
  restoreTest?: RestoreTestStatus | null;
  /** Null or absent before AOF archiving has run for the first time. */
  archive?: AofArchiveStatus | null;
  /** The nodes that have used more than half of their space for the files that a late archive needs. */
  archiveLowSpaceNodes?: NodeId[] | null;
  /** Null or absent if no node is known to have a safety copy. */
  safetyCopies?: AssessedSafetyCopy[] | null;
  /** Null or absent if none is known. Read it with `listScriptProblems`. */
  scriptProblems?: ScriptProblems[] | null;
  /** Null or absent if no alert delivery is known to have failed. */
  alertDeliveryFailures?: AlertDeliveryFailures | null;
  /**
   * The key counts of the newest backup or, after a key-count drop, of the last backup before it. Null or
   * absent before the first backup.
   */
  keyBaseline?: KeyCountBaseline | null;
  /** Null or absent before the first key census. */
  keyCensus?: KeyCensusSummary | null;
  /** Null or absent if the memory has never grown steadily. Read it with `forecastMsUntilFull`. */
  memoryGrowth?: MemoryGrowth | null;
  /** Dismissed informational findings, keyed by finding code. Null or absent if there are none. */
  dismissed?: Record<string, FindingDismissal> | null;
  /** Null or absent if no supervisor has probed writes yet. */
  availabilityHeartbeat?: AvailabilityHeartbeat | null;
}

/** A node's Kubernetes Service that no longer has the address which a running pod uses for that node. */
export interface ChangedService {
  node: string;
  usedAddress: string;
  /** Null if the Service does not exist. */
  address: string | null;
}

/** A state record that cannot be read or rebuilt. */
export interface DamagedRecord {
  /** The name of the record. */
  name: string;
  /** Names the file. */
  problem: string;
  next: Advice;
}
