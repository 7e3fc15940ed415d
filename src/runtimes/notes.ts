import * as z from "zod";
import type {
  Dismissed,
  KeysKept,
  OverloadEvent,
  ScheduledSeen,
  ScriptsRefusedSeen,
  UndeliveredSeen,
} from "../cluster/upkeep-seen.ts";
import type { Note } from "./cluster-store.ts";
import { Adopted } from "./origin.ts";

/** A pause, from before the first Sentinel is told until the last one is put back. Times are wall clock ms. */
const PauseShape = z.object({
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
export type PauseRecord = z.infer<typeof PauseShape>;

/** Also one whose time is over: then its changes are still to be put back. */
export const PAUSE: Note<PauseRecord> = { name: "run/pause", shape: PauseShape };

const ShutOutShape = z.object({
  /** Wall clock ms. */
  since: z.number(),
  /** Those that may refuse the application. */
  sentinels: z.array(z.string()),
});
export type ShutOut = z.infer<typeof ShutOutShape>;

/**
 * Sentinels refuse the application for now. Written before the first of them is told, so that whoever follows a steward that died
 * lets it in again.
 */
export const SHUT_OUT: Note<ShutOut> = { name: "run/shut-out", shape: ShutOutShape };

const KeptOutShape = z.object({
  /** Wall clock ms. */
  since: z.number(),
  /** Those that may refuse the application. */
  nodes: z.array(z.string()),
});
export type KeptOut = z.infer<typeof KeptOutShape>;

/** Data nodes that were killed since the application held all of them refuse it for now. Written before the first of them is killed. */
export const KEPT_OUT: Note<KeptOut> = { name: "run/kept-out", shape: KeptOutShape };

/**
 * The application has lost its scripts, after some that did not end: since when (wall clock ms), and how many had to be ended. A person
 * takes it back.
 */
export const SCRIPTS_REFUSED: Note<ScriptsRefusedSeen> = {
  name: "run/scripts-refused",
  shape: z.object({ since: z.number(), ended: z.number() }),
};

/** The latest overload of each cause and node that the supervisor reported without restricting the application. */
export const APPLICATION_OVERLOAD: Note<OverloadEvent[]> = {
  name: "run/overloads",
  shape: z.array(
    z.object({
      cause: z.enum(["endless-scripts", "blocked-nodes", "sentinel-memory"]),
      node: z.string().nullable(),
      at: z.number(),
    }),
  ),
};

/** The access that a foreign server was given so that our nodes and Sentinels get in: to be taken back, and nothing else with it. */
const AdmissionShape = z.object({
  /** Users that it did not have. */
  users: z.array(z.string()).default([]),
  /** Users of its own that have our password beside theirs. */
  shared: z.array(z.string()).default([]),
});
export type Admission = z.infer<typeof AdmissionShape>;

const ErrorCountersShape = z.object({
  runId: z.string(),
  /** `unexpected_error_replies`: commands from a master that the server could not run. */
  rejected: z.number(),
  /** A call count that only CONFIG RESETSTAT lowers. */
  markerCalls: z.number(),
});
export type ErrorCounters = z.infer<typeof ErrorCountersShape>;

/** A Sentinel or replica of the adopted server that the operator has named. */
const PEER_FIELDS = {
  host: z.string(),
  port: z.number(),
  /** The uid of its process, if it runs on this host. */
  owner: z.number().nullish(),
};

const GuestShape = AdmissionShape.extend({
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
  sentinels: z.array(AdmissionShape.extend(PEER_FIELDS)).default([]),
  /** Its own replicas, with their original `replica-priority` (null if unknown). */
  replicas: z.array(z.object({ ...PEER_FIELDS, priority: z.number().nullable() })).optional(),
  /** Its error counters when it was last the master. */
  errorBaseline: ErrorCountersShape.nullish(),
});
export type Guest = z.infer<typeof GuestShape>;

/** The server that is adopted, from before it is told anything. */
export const GUEST: Note<Guest> = { name: "guest", shape: GuestShape };

const GuestLoginShape = z.object({
  /** As whom it went to a master of its own; "" for nobody. */
  masteruser: z.string(),
  masterauth: z.string(),
  /** As whom its Sentinels come to it again: whoever had it adopted. */
  username: z.string().nullable(),
  password: z.string().nullable(),
});

/** The guest's login, which has to be put back as it was. Among the secrets: the other notes are for everybody's eyes. */
export const GUEST_LOGIN: Note<z.infer<typeof GuestLoginShape>> = {
  name: "secrets/guest-login",
  shape: GuestLoginShape,
};

/** A time without writes that goes on, and when it was last seen to be so: wall clock ms. */
const OutageShape = z.object({ since: z.number(), seenAt: z.number() });
export type Outage = z.infer<typeof OutageShape>;

/** Kept while it goes on: a steward that finds it here knows until when its predecessor saw it. */
export const OUTAGE: Note<Outage> = { name: "run/outage", shape: OutageShape };

/** With what nodes ran before the last upgrade: as `Runtime.ranBy` has it, and its version. */
export const RAN_BEFORE: Note<{ by: string; version: string | null }> = {
  name: "ran-before",
  shape: z.object({ by: z.string(), version: z.string().nullable() }),
};

/** Works that the steward does by a schedule. */
export type Scheduled = "backup" | "prune" | "drill";

const ScheduledShape = z.object({
  handled: z.number(),
  at: z.number(),
  running: z.boolean(),
  tries: z.number(),
  failed: z.string().nullable(),
});

/** The outcome of the last run of a scheduled work. */
export const scheduled = (work: Scheduled): Note<ScheduledSeen> => ({
  name: `run/${work}`,
  shape: ScheduledShape,
});

/**
 * How far a node is, told in one moment. Two of them tell whether it got all data anew in between, which goes past its
 * append-only file: then more came over its link than its offset has advanced by.
 */
const Position = z.object({
  replId: z.string().nullable(),
  /** `total_net_repl_input_bytes` of INFO. */
  received: z.number(),
  /** `slave_read_repl_offset`; null on a master. */
  offset: z.number().nullable(),
  /** Of a master that was promoted: the history that it follows, and up to which offset. */
  before: z.object({ replId: z.string(), offset: z.number() }).nullable(),
});
export type ArchivePosition = z.infer<typeof Position>;

const ArchiveShape = z.object({
  node: z.string().nullable(),
  at: z.number(),
  until: z.number().nullable(),
  failed: z.string().nullable(),
  /** The chain that grows. */
  chain: z.string().nullable(),
  /** Where its node was then. */
  position: Position.nullable(),
});

/** How far the archive of append-only files is, written after each look for something new. Without it a new chain begins. */
export const ARCHIVE: Note<z.infer<typeof ArchiveShape>> = { name: "run/archive", shape: ArchiveShape };

const counts = z.record(z.string(), z.number());

/** The key counts from the last backup before keys went, or else from the last backup. */
export const KEYS: Note<KeysKept> = {
  name: "run/keys",
  shape: z.object({
    id: z.string().nullable(),
    place: z.string(),
    time: z.number(),
    keys: counts,
    expires: counts,
    ends: z.array(z.number()),
    fell: z.object({ time: z.number(), keys: z.number() }).nullable(),
  }),
};

/** Ways on which Alertmanager reaches nobody, as the steward has seen. */
export const UNDELIVERED: Note<UndeliveredSeen> = {
  name: "run/undelivered",
  shape: z.object({ ways: z.array(z.object({ id: z.string(), why: z.string().nullable() })) }),
};

/** An alert to try whom alerts reach: it fires as long as this is there and the time has not come. */
export const TEST_ALERT: Note<{ id: string; until: number }> = {
  name: "run/test-alert",
  shape: z.object({ id: z.string(), until: z.number() }),
};

/** Notes that are told no more, by their codes. */
export const DISMISSED: Note<Record<string, Dismissed>> = {
  name: "dismissed",
  shape: z.record(z.string(), z.object({ reason: z.string(), by: z.string(), at: z.number() })),
};

/** Other clusters whose backups are this one's, too. */
export const ADOPTED: Note<Adopted[]> = { name: "adopted", shape: z.array(Adopted) };
