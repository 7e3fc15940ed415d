import * as z from "zod";
import { ACL_USERS } from "../config/acl-users.ts";
import type {
  BackupInventory,
  FindingDismissal,
  KeyCountBaseline,
  OverloadEvent,
  RestoreTestStatus,
  ScheduledTaskStatus,
  ChangedService,
  ChangedUserSecret,
  PasswordSecretChanges,
  AlertDeliveryFailures,
  CertificateRenewalStatus,
  SwitchoverSchedule,
} from "../cluster/status/maintenance-status.ts";
import type { AvailabilityHeartbeat } from "../cluster/availability/recorded-availability.ts";
import { CrowdedNodes, MasterActivity } from "../cluster/resources/node-activity-report.ts";
import { ScriptProblems } from "../cluster/status/node-scripts.ts";
import { AssessedSafetyCopy } from "../cluster/recovery/safety-copy.ts";
import type { StateRecord } from "./cluster-store.ts";
import { ImportedBackupOrigin } from "./backup-origin.ts";
import { advise, vedette } from "../base/remedy.ts";

/**
 * A pause of automatic failover. It is recorded before the first Sentinel is changed and kept until the last
 * one is restored. Times are in Unix ms.
 */
const pauseRecordSchema = z.object({
  /** Distinguishes this pause from a later one. */
  id: z.string(),
  by: z.string(),
  /** Empty if no reason was given. */
  reason: z.string(),
  since: z.number(),
  until: z.number(),
  /** Each Sentinel's `down-after-milliseconds` before the pause, or null if it was unknown. */
  previousDownAfterMs: z.record(z.string(), z.number().nullable()),
  /** True if the pause was ended early on request, by lowering `until`. */
  endedEarly: z.boolean().optional(),
});
export type FailoverPauseRecord = z.infer<typeof pauseRecordSchema>;

/** The current pause. An expired pause stays recorded until its changes are reverted. */
export const FAILOVER_PAUSE_RECORD: StateRecord<FailoverPauseRecord> = {
  name: "run/pause",
  scope: "cluster",
  ifDamaged: {
    description: "a pause of automatic failover",
    next: advise`delete that file, which ends the pause, and run ${vedette`doctor --fix`}, which restores the Sentinels' timing`,
  },
  schema: pauseRecordSchema,
};

/** The cluster's scheduled switchover. Change it only with `ClusterStore.update`. */
export const SWITCHOVER_SCHEDULE_RECORD: StateRecord<SwitchoverSchedule> = {
  name: "run/switchover-schedule",
  scope: "cluster",
  ifDamaged: {
    description: "a scheduled switchover",
    next: advise`delete that file, and schedule the switchover again with ${vedette`switchover --at TIME`}`,
  },
  schema: z.object({
    id: z.string(),
    at: z.object({ time: z.number(), utcOffsetMinutes: z.number() }),
    from: z.string(),
    epoch: z.number().nullable(),
    to: z.string().nullable(),
    reason: z.string().nullable(),
    by: z.string(),
    state: z.enum(["pending", "running", "dropped", "failed"]),
    error: z.string().nullable(),
  }),
};

/** The supervisor's latest comparison of the Kubernetes password Secret. Absent if it found no changes. */
export const PASSWORD_SECRET_CHANGES_RECORD: StateRecord<PasswordSecretChanges> = {
  name: "run/password-secret",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ secret: z.string(), users: z.array(z.enum(ACL_USERS)), problems: z.array(z.string()) }),
};

/** The supervisor's latest comparison of the additional users' Kubernetes Secrets. Absent if it found no changes. */
export const CHANGED_USER_SECRETS_RECORD: StateRecord<ChangedUserSecret[]> = {
  name: "run/user-secrets",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(
    z.object({ user: z.string(), secret: z.string(), isUsable: z.boolean(), nodes: z.array(z.string()) }),
  ),
};

/** The supervisor's attempts to renew the certificates. Absent once the nodes serve the current ones. */
export const CERTIFICATE_RENEWAL_RECORD: StateRecord<CertificateRenewalStatus> = {
  name: "run/certificate-renewal",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    target: z.string(),
    attempts: z.number(),
    retryAt: z.number(),
    error: z.string().nullable(),
  }),
};

/** The supervisor's latest comparison of the nodes' Kubernetes Services. Absent if it found no changes. */
export const CHANGED_SERVICES_RECORD: StateRecord<ChangedService[]> = {
  name: "run/changed-services",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(z.object({ node: z.string(), usedAddress: z.string(), address: z.string().nullable() })),
};

/** The latest overload of each cause and node that the supervisor has detected. */
export const APPLICATION_OVERLOAD_RECORD: StateRecord<OverloadEvent[]> = {
  name: "run/overloads",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(
    z.object({
      cause: z.enum(["endless-scripts", "blocked-nodes", "sentinel-memory"]),
      node: z.string().nullable(),
      at: z.number(),
    }),
  ),
};

/** What keeps the master busy or uses its connections. Absent while there is nothing to report. */
export const MASTER_ACTIVITY_RECORD: StateRecord<MasterActivity> = {
  name: "run/master-activity",
  scope: "host",
  ifDamaged: "rebuild",
  schema: MasterActivity,
};

/** The clients of the replicas and Sentinels that are close to `maxclients`. Absent while there are none. */
export const CROWDED_NODES_RECORD: StateRecord<CrowdedNodes> = {
  name: "run/crowded-nodes",
  scope: "host",
  ifDamaged: "rebuild",
  schema: CrowdedNodes,
};

/** Exists during a write outage whose start the supervisor observed, and holds that time (Unix ms). */
export const WRITE_OUTAGE_RECORD: StateRecord<{ since: number }> = {
  name: "run/outage",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ since: z.number() }),
};

/**
 * The supervisor's heartbeat, which continues the history. It is written every second, so it is outside
 * the folders that are copied to a ConfigMap on Kubernetes.
 */
export const AVAILABILITY_HEARTBEAT_RECORD: StateRecord<AvailabilityHeartbeat> = {
  name: "availability/heartbeat",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    at: z.number(),
    periods: z.array(
      z.object({
        check: z.enum(["writes", "discovery", "failover", "responsive"]),
        ok: z.boolean(),
        fromMs: z.number(),
        toMs: z.number(),
        node: z.string().optional(),
        cause: z.string().optional(),
        reason: z.string().optional(),
      }),
    ),
  }),
};

/**
 * The binary directory or image that the nodes ran before the last upgrade (see `RedisBinaryProvider.getSource`),
 * and its version.
 */
export const PREVIOUS_BINARY_RECORD: StateRecord<{ by: string; version: string | null }> = {
  name: "previous-binary",
  scope: "cluster",
  ifDamaged: {
    description: "the server version before the last upgrade",
    next: advise`delete that file; to go back to that version, then run ${vedette`upgrade --target VERSION`}`,
  },
  schema: z.object({ by: z.string(), version: z.string().nullable() }),
};

/** The tasks that the supervisor runs on a schedule. */
export type ScheduledTask = "backup" | "prune" | "drill";

const scheduledRunSchema = z.object({
  lastDueAt: z.number(),
  at: z.number(),
  running: z.boolean(),
  attempts: z.number(),
  error: z.string().nullable(),
  isRequested: z.literal(true).exactOptional(),
  mostKeys: z.number().exactOptional(),
});

/** Returns the state record with the outcome of a scheduled task's last run. */
export const getScheduledRunRecord = (task: ScheduledTask): StateRecord<ScheduledTaskStatus> => ({
  name: `run/${task}`,
  scope: "host",
  ifDamaged: "rebuild",
  schema: scheduledRunSchema,
});

/** The result of the last restore test. If the record is missing, no test counts as passed. */
export const RESTORE_TEST_RECORD: StateRecord<RestoreTestStatus> = {
  name: "run/restore-test",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ at: z.number(), location: z.string(), error: z.string().nullable() }),
  merge: (preferred, other) => (other.at > preferred.at ? other : preferred),
};

/**
 * A node's replication position, sampled at one instant. Comparing two samples detects a full resync, which
 * bypasses the AOF: the node has then received more bytes than its offset has advanced.
 */
const archivePositionSchema = z.object({
  replId: z.string().nullable(),
  /** `total_net_repl_input_bytes` from `INFO`. */
  receivedBytes: z.number(),
  /** `slave_read_repl_offset`; null on a master. */
  offset: z.number().nullable(),
  /** For a promoted master, its previous replication ID and the offset up to which that ID is valid. */
  before: z.object({ replId: z.string(), offset: z.number() }).nullable(),
  /** The local address of a replica's connection to its master, which changes when it reconnects; empty if it has none. */
  link: z.string().optional(),
});
export type AofArchivePosition = z.infer<typeof archivePositionSchema>;

const replacedChainSchema = z.object({
  id: z.string(),
  node: z.string(),
  /** The node's replication position when the chain was last extended. */
  position: archivePositionSchema,
  /** The start of the next chain (Unix ms). */
  neededUntil: z.number(),
  /** Why the archive switched to another node. */
  reason: z.string(),
});
export type ReplacedAofChain = z.infer<typeof replacedChainSchema>;

const archiveStateSchema = z.object({
  node: z.string().nullable(),
  at: z.number(),
  restorableUntil: z.number().nullable(),
  error: z.string().nullable(),
  isLosingFiles: z.boolean().optional(),
  isStoreFailing: z.boolean().optional(),
  /** When the last successful run knew that no other cluster had replaced this one. An older record lacks it. */
  confirmedAt: z.number().optional(),
  /** The time of the cluster's own takeover, once the store has its record. */
  publishedClaimAt: z.number().optional(),
  /** The store of `chain`. An older record lacks it. */
  location: z.string().optional(),
  /** The archive chain that is currently being extended. */
  chain: z.string().nullable(),
  /** The node's replication position when the record was written. */
  position: archivePositionSchema.nullable(),
  /** Earlier chains that end once their node has provided the writes up to the start of the next chain. */
  replacedChains: z.array(replacedChainSchema).default([]),
});
export type AofArchiveState = z.infer<typeof archiveStateSchema>;

/**
 * The progress of the AOF archive, written after every poll for new data. If the record is missing, a new
 * chain starts.
 */
export const AOF_ARCHIVE_POSITION_RECORD: StateRecord<AofArchiveState> = {
  name: "run/archive",
  scope: "host",
  ifDamaged: "rebuild",
  schema: archiveStateSchema,
};

/** The data nodes that are running out of space for the files that a late archive still needs. */
export const ARCHIVE_SPACE_RECORD: StateRecord<string[]> = {
  name: "run/archive-space",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(z.string()),
};

/** Times are in Unix ms. */
const replicationDelaysSchema = z.object({
  /** The latest period of uninterrupted observation. */
  observedSince: z.number(),
  observedUntil: z.number(),
  /** The master's replication position when it was last observed. */
  master: z.object({ replId: z.string(), offset: z.number(), at: z.number() }).nullable(),
  nodes: z.record(
    z.string(),
    z.object({
      /** The node has all writes that the master accepted up to this time. */
      currentAt: z.number(),
      /** Earliest first. `until` is null while the node is still behind. */
      delays: z.array(z.object({ from: z.number(), until: z.number().nullable() })),
    }),
  ),
});
export type ReplicationDelays = z.infer<typeof replicationDelaysSchema>;

/**
 * The periods in which each node was behind the master. It is written after every observation, so it is outside the
 * folders that are copied to a ConfigMap on Kubernetes.
 */
export const REPLICATION_DELAYS_RECORD: StateRecord<ReplicationDelays> = {
  name: "availability/replication-delays",
  scope: "host",
  ifDamaged: "rebuild",
  schema: replicationDelaysSchema,
};

const keyCountsSchema = z.record(z.string(), z.number());

/**
 * The key counts of the last backup before a key-count drop, or of the latest backup if there was no drop.
 */
export const KEY_COUNT_BASELINE_RECORD: StateRecord<KeyCountBaseline> = {
  name: "run/keys",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    id: z.string().nullable(),
    location: z.string(),
    time: z.number(),
    keys: keyCountsSchema,
    expires: keyCountsSchema,
    sampledExpiryTimes: z.array(z.number()),
    drop: z
      .object({ time: z.number(), keys: z.number(), databases: z.array(z.string()).optional() })
      .nullable(),
    drained: z.array(z.string()).optional(),
  }),
  // Only the drop makes the next backup pin the last one that has the keys.
  merge: (preferred, other) => (preferred.drop === null && other.drop !== null ? other : preferred),
};

/** The safety copies on the nodes' disks, as the supervisor last listed them. */
export const SAFETY_COPIES_RECORD: StateRecord<AssessedSafetyCopy[]> = {
  name: "run/safety-copies",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(AssessedSafetyCopy),
};

/** The data nodes whose background scripts the supervisor has found stopped or outdated. */
export const SCRIPT_PROBLEMS_RECORD: StateRecord<ScriptProblems[]> = {
  name: "run/script-problems",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.array(ScriptProblems),
};

/** The Alertmanager notification channels that the supervisor has observed failing. */
export const FAILED_ALERT_DELIVERIES_RECORD: StateRecord<AlertDeliveryFailures> = {
  name: "run/undelivered",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ receivers: z.array(z.object({ id: z.string(), reason: z.string().nullable() })) }),
};

/**
 * A test alert for checking notification delivery. It fires while this record exists and `until` has not
 * passed.
 */
export const TEST_ALERT_RECORD: StateRecord<{ id: string; until: number }> = {
  name: "run/test-alert",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ id: z.string(), until: z.number() }),
};

/** The suppressed informational findings, by finding code. */
export const DISMISSED_FINDINGS_RECORD: StateRecord<Record<string, FindingDismissal>> = {
  name: "dismissed",
  scope: "host",
  ifDamaged: {
    description: "the dismissed findings",
    next: "delete that file, and dismiss the findings again",
  },
  schema: z.record(z.string(), z.object({ reason: z.string(), by: z.string(), at: z.number() })),
};

/** Why the passwords and the CA could not be saved in the backup store. Absent after a success. */
export const CREDENTIALS_FAILURE_RECORD: StateRecord<{ location: string; error: string }> = {
  name: "run/credentials-failure",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ location: z.string(), error: z.string() }),
};

/** The backups that the supervisor looks for in the store. */
export const BACKUP_INVENTORY_RECORD: StateRecord<BackupInventory> = {
  name: "run/backup-inventory",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    location: z.string(),
    originId: z.string(),
    ids: z.array(z.string()),
    deleting: z.array(z.string()),
    missingNewest: z.string().nullable(),
  }),
  // The other host may have deleted a backup that it does not list. The next check adds those that exist.
  merge: (preferred, other) => ({
    ...preferred,
    ids: preferred.ids.filter((id) => other.ids.includes(id)),
    deleting: [...new Set([...preferred.deleting, ...other.deleting])],
  }),
};

/** The other clusters whose backups this cluster has imported. */
export const IMPORTED_BACKUP_ORIGINS_RECORD: StateRecord<ImportedBackupOrigin[]> = {
  name: "imported",
  scope: "cluster",
  ifDamaged: {
    description: "the imported backups",
    next: advise`delete that file, and run ${vedette`backup import NAME`} again; no backup is lost`,
  },
  schema: z.array(ImportedBackupOrigin),
};

/**
 * Whether each node should run. A number is a lease token: the node stays down while that lease is held. Each host
 * writes its own file, so the store reads it only to report damage.
 */
export const DESIRED_STATE_RECORD: StateRecord<Record<string, boolean | number>> = {
  name: "run/desired-state",
  scope: "cluster",
  schema: z.record(z.string(), z.union([z.boolean(), z.number()])),
  ifDamaged: {
    description: "which nodes should be running",
    next: advise`delete that file, and run ${vedette`up`}, which starts all nodes`,
  },
};
