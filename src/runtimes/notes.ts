import * as z from "zod";
import type {
  FindingDismissal,
  KeyCountBaseline,
  OverloadEvent,
  ScheduledTaskStatus,
  ScriptBlockStatus,
  AlertDeliveryFailures,
} from "../cluster/upkeep-seen.ts";
import type { StateRecord } from "./cluster-store.ts";
import { AdoptedOrigin } from "./origin.ts";

/** A pause, from before the first Sentinel is told until the last one is put back. Times are wall clock ms. */
const pauseRecordSchema = z.object({
  /** Tells this pause from a later one. */
  id: z.string(),
  by: z.string(),
  /** "" when none was given. */
  reason: z.string(),
  since: z.number(),
  until: z.number(),
  /** The down-after of each Sentinel before the pause: ms, null where it was not known. */
  previous: z.record(z.string(), z.number().nullable()),
  /** `until` was cut short on request. */
  cut: z.boolean().optional(),
});
export type PauseRecord = z.infer<typeof pauseRecordSchema>;

/** Also one whose time is over: then its changes are still to be put back. */
export const PAUSE_RECORD: StateRecord<PauseRecord> = { name: "run/pause", schema: pauseRecordSchema };

const sentinelBlockSchema = z.object({
  /** Wall clock ms. */
  since: z.number(),
  /** Those that may refuse the application. */
  sentinels: z.array(z.string()),
});
export type SentinelBlock = z.infer<typeof sentinelBlockSchema>;

/**
 * Sentinels refuse the application for now. Written before the first of them is told, so that whoever follows a steward that died
 * lets it in again.
 */
export const SENTINEL_BLOCK_RECORD: StateRecord<SentinelBlock> = {
  name: "run/shut-out",
  schema: sentinelBlockSchema,
};

const dataNodeBlockSchema = z.object({
  /** Wall clock ms. */
  since: z.number(),
  /** Those that may refuse the application. */
  nodes: z.array(z.string()),
});
export type DataNodeBlock = z.infer<typeof dataNodeBlockSchema>;

/** Data nodes that were killed since the application held all of them refuse it for now. Written before the first of them is killed. */
export const DATA_NODE_BLOCK_RECORD: StateRecord<DataNodeBlock> = {
  name: "run/kept-out",
  schema: dataNodeBlockSchema,
};

/**
 * The application has lost its scripts, after some that did not end: since when (wall clock ms), and how many had to be ended. A person
 * takes it back.
 */
export const SCRIPTS_DISABLED_RECORD: StateRecord<ScriptBlockStatus> = {
  name: "run/scripts-refused",
  schema: z.object({ since: z.number(), ended: z.number() }),
};

/** The latest overload of each cause and node that the supervisor reported without restricting the application. */
export const APPLICATION_OVERLOAD_RECORD: StateRecord<OverloadEvent[]> = {
  name: "run/overloads",
  schema: z.array(
    z.object({
      cause: z.enum(["endless-scripts", "blocked-nodes", "sentinel-memory"]),
      node: z.string().nullable(),
      at: z.number(),
    }),
  ),
};

/** The access that a foreign server was given so that our nodes and Sentinels get in: to be taken back, and nothing else with it. */
const grantedAccessSchema = z.object({
  /** Users that it did not have. */
  users: z.array(z.string()).default([]),
  /** Users of its own that have our password beside theirs. */
  shared: z.array(z.string()).default([]),
});
export type GrantedAccess = z.infer<typeof grantedAccessSchema>;

const errorCountersSchema = z.object({
  runId: z.string(),
  /** `unexpected_error_replies`: commands from a master that the server could not run. */
  rejected: z.number(),
  /** A call count that only CONFIG RESETSTAT lowers. */
  markerCalls: z.number(),
});
export type ErrorCounters = z.infer<typeof errorCountersSchema>;

/** A Sentinel or replica of the adopted server that the operator has named. */
const PEER_FIELDS = {
  host: z.string(),
  port: z.number(),
  /** The uid of its process, if it runs on this host. */
  owner: z.number().nullish(),
};

const externalMasterSchema = grantedAccessSchema.extend({
  host: z.string(),
  port: z.number(),
  /** Wall clock ms. */
  since: z.number(),
  /** Its `replica-priority` before. */
  priority: z.string(),
  /** The user of this machine whose server it is: once it has ended its port is free for everybody. Null for another machine's. */
  owner: z.number().nullable(),
  /** All nodes have copied it. Until then nothing is different for anybody. */
  copied: z.boolean(),
  /** `adopt --back` has begun to leave it as it was: it may not know our users any more. */
  leaving: z.boolean().optional(),
  /** Those that watched it before, and decide together with ours since. */
  sentinels: z.array(grantedAccessSchema.extend(PEER_FIELDS)).default([]),
  /** Its own replicas, with their original `replica-priority` (null if unknown). */
  replicas: z.array(z.object({ ...PEER_FIELDS, priority: z.number().nullable() })).optional(),
  /** Its error counters when it was last the master. */
  errorBaseline: errorCountersSchema.nullish(),
});
export type ExternalMaster = z.infer<typeof externalMasterSchema>;

/** The server that is adopted, from before it is told anything. */
export const EXTERNAL_MASTER_RECORD: StateRecord<ExternalMaster> = {
  name: "guest",
  schema: externalMasterSchema,
};

const externalMasterLoginSchema = z.object({
  /** As whom it went to a master of its own; "" for nobody. */
  masteruser: z.string(),
  masterauth: z.string(),
  /** As whom its Sentinels come to it again: whoever had it adopted. */
  username: z.string().nullable(),
  password: z.string().nullable(),
});

/** The guest's login, which has to be put back as it was. Among the secrets: the other notes are for everybody's eyes. */
export const EXTERNAL_MASTER_LOGIN_RECORD: StateRecord<z.infer<typeof externalMasterLoginSchema>> = {
  name: "secrets/guest-login",
  schema: externalMasterLoginSchema,
};

/** A time without writes that goes on, and when it was last seen to be so: wall clock ms. */
const writeOutageSchema = z.object({ since: z.number(), seenAt: z.number() });
export type WriteOutage = z.infer<typeof writeOutageSchema>;

/** Kept while it goes on: a steward that finds it here knows until when its predecessor saw it. */
export const WRITE_OUTAGE_RECORD: StateRecord<WriteOutage> = {
  name: "run/outage",
  schema: writeOutageSchema,
};

/** With what nodes ran before the last upgrade: as `Runtime.ranBy` has it, and its version. */
export const PREVIOUS_BINARY_RECORD: StateRecord<{ by: string; version: string | null }> = {
  name: "ran-before",
  schema: z.object({ by: z.string(), version: z.string().nullable() }),
};

/** Works that the steward does by a schedule. */
export type ScheduledTask = "backup" | "prune" | "drill";

const scheduledRunSchema = z.object({
  handled: z.number(),
  at: z.number(),
  running: z.boolean(),
  tries: z.number(),
  failed: z.string().nullable(),
});

/** The outcome of the last run of a scheduled work. */
export const getScheduledRunRecord = (task: ScheduledTask): StateRecord<ScheduledTaskStatus> => ({
  name: `run/${task}`,
  schema: scheduledRunSchema,
});

/**
 * How far a node is, told in one moment. Two of them tell whether it got all data anew in between, which goes past its
 * append-only file: then more came over its link than its offset has advanced by.
 */
const archivePositionSchema = z.object({
  replId: z.string().nullable(),
  /** `total_net_repl_input_bytes` of INFO. */
  received: z.number(),
  /** `slave_read_repl_offset`; null on a master. */
  offset: z.number().nullable(),
  /** Of a master that was promoted: the history that it follows, and up to which offset. */
  before: z.object({ replId: z.string(), offset: z.number() }).nullable(),
});
export type ArchivePosition = z.infer<typeof archivePositionSchema>;

const archiveStateSchema = z.object({
  node: z.string().nullable(),
  at: z.number(),
  until: z.number().nullable(),
  failed: z.string().nullable(),
  /** The chain that grows. */
  chain: z.string().nullable(),
  /** Where its node was then. */
  position: archivePositionSchema.nullable(),
});

/** How far the archive of append-only files is, written after each look for something new. Without it a new chain begins. */
export const ARCHIVE_RECORD: StateRecord<z.infer<typeof archiveStateSchema>> = {
  name: "run/archive",
  schema: archiveStateSchema,
};

const keyCountsSchema = z.record(z.string(), z.number());

/** The key counts from the last backup before keys went, or else from the last backup. */
export const KEY_COUNTS_RECORD: StateRecord<KeyCountBaseline> = {
  name: "run/keys",
  schema: z.object({
    id: z.string().nullable(),
    place: z.string(),
    time: z.number(),
    keys: keyCountsSchema,
    expires: keyCountsSchema,
    ends: z.array(z.number()),
    fell: z.object({ time: z.number(), keys: z.number() }).nullable(),
  }),
};

/** Ways on which Alertmanager reaches nobody, as the steward has seen. */
export const FAILED_DELIVERIES_RECORD: StateRecord<AlertDeliveryFailures> = {
  name: "run/undelivered",
  schema: z.object({ ways: z.array(z.object({ id: z.string(), why: z.string().nullable() })) }),
};

/** An alert to try whom alerts reach: it fires as long as this is there and the time has not come. */
export const TEST_ALERT_RECORD: StateRecord<{ id: string; until: number }> = {
  name: "run/test-alert",
  schema: z.object({ id: z.string(), until: z.number() }),
};

/** Notes that are told no more, by their codes. */
export const DISMISSED_FINDINGS_RECORD: StateRecord<Record<string, FindingDismissal>> = {
  name: "dismissed",
  schema: z.record(z.string(), z.object({ reason: z.string(), by: z.string(), at: z.number() })),
};

/** Other clusters whose backups are this one's, too. */
export const ADOPTED_ORIGINS_RECORD: StateRecord<AdoptedOrigin[]> = {
  name: "adopted",
  schema: z.array(AdoptedOrigin),
};
