import type { NodeId } from "../topology/model.ts";
import type { TlsSettings } from "../topology/security.ts";

/** The outcome of the last work by a schedule, and how far the schedule is. Times are wall clock ms. */
export interface ScheduledTaskStatus {
  /** The last due time that was taken up. */
  handled: number;
  /** When it was begun last. */
  at: number;
  /** It was begun, and nobody has told yet how it ended. */
  running: boolean;
  /** How often it was begun for that due time. */
  tries: number;
  /** Why it could not be done; null when it could. */
  failed: string | null;
}

/** How far the archive of append-only files is. Times are wall clock ms. */
export interface AofArchiveStatus {
  node: NodeId | null;
  /** When somebody last looked for what is new. */
  at: number;
  /** The last moment that it can bring back; null while there is none. */
  until: number | null;
  /** Why nothing could be archived then; null when it was. */
  failed: string | null;
}

/** A backup's record of the keys that should be there after it. */
export interface KeyCountBaseline {
  /** Of the backup; null where somebody has emptied or replaced everything by name: then nothing is expected. */
  id: string | null;
  /** The store that it is in. */
  place: string;
  /** Wall clock ms. */
  time: number;
  /** Per database, `db0` → n; and of them, those with a lifetime. */
  keys: Record<string, number>;
  expires: Record<string, number>;
  /** When some of those with a lifetime end: wall clock ms. */
  ends: number[];
  /** Most of them were seen to be gone, and since when (wall clock ms) how few there were; null: they were not. */
  fell: { time: number; keys: number } | null;
}

/** Data of a backup has taken, or is taking, the place of what the cluster held, which is kept. */
export interface RestoreStatus {
  /** Id of the backup, or the path of a file. */
  what: string;
  /** False while nodes may hold old data, new data, or half of it. */
  whole: boolean;
}

/** Writes that a failover dropped, and that were neither put back nor deleted since. */
export interface LostWritesStatus {
  id: string;
  /** The old master, who had them alone, and its successor. */
  node: NodeId;
  to: NodeId;
  /** Null when nobody can tell how many there were. */
  commands: number | null;
  /** At least so many that cannot be read any more. */
  gone: number;
  bytes: number;
  cause: string;
  advice: string;
}

/** Such writes whose record is damaged or cannot be read, and why. */
export type UnreadableLostWrites = Pick<LostWritesStatus, "id" | "node"> & { why: string };

/** The application may run no scripts, since too many of them did not end. */
export interface ScriptBlockStatus {
  /** Wall clock ms. */
  since: number;
  /** How many had to be ended within minutes. */
  ended: number;
}

/** The most recent time that the supervisor detected one kind of overload and did not restrict the application. */
export interface OverloadEvent {
  cause: "endless-scripts" | "blocked-nodes" | "sentinel-memory";
  /** Null when it concerns several nodes. */
  node: NodeId | null;
  /** Wall clock ms. */
  at: number;
}

/** Old and new passwords are both valid: somebody began to rotate them. */
export interface PasswordRotationStatus {
  users: string[];
  /** Since when Vedette uses the new ones: wall clock ms; null before. */
  since: number | null;
}

/** Messages about alerts that were handed over on none of these ways, when it was last tried. */
export interface AlertDeliveryFailures {
  /** `id` as of `waysOf`; null why: Alertmanager's log does not tell. */
  ways: { id: string; why: string | null }[];
}

/** Of a note that nobody wants to be told of any more. */
export interface FindingDismissal {
  reason: string;
  by: string;
  /** Wall clock ms. */
  at: number;
}

/** A server that `vedette adopt` has brought in: the nodes copy it, or it copies them since the master has moved. */
export interface ExternalMasterStatus {
  host: string;
  port: number;
  /** All nodes have copied it. */
  copied: boolean;
  /** `adopt --back` has begun to leave it as it was. */
  leaving?: boolean | undefined;
  /** Those that watched it before: they are meant to be there as long as it is. */
  sentinels?: { host: string; port: number }[];
}

/** Where a node listened: the steward leads on from there. */
export interface LegacyEndpoint {
  node: NodeId;
  host: string;
  port: number;
  /** Its clients speak plain text, though the nodes speak TLS. */
  plain: boolean;
  /** Its clients speak TLS with these settings, though the nodes speak plain text. */
  tls?: TlsSettings | undefined;
}

/** How clients came in before the addresses, users or TLS of a running cluster were changed: they still can. */
export interface LegacyAccessStatus {
  /** Wall clock ms. */
  since: number;
  doors: LegacyEndpoint[];
  /** Previous users or passwords are still valid. */
  hasUsers: boolean;
  /** One of those users needs no password. */
  hasAnonymousUser: boolean;
  /** `vedette up` has started to disable the legacy access, and some nodes may still allow it. */
  isClosing: boolean;
  /** The clients that come in the old way now: `HOST at NODE`. */
  clients: string[];
  /** When somebody was last seen to, or when it began: wall clock ms. */
  last: number;
}

/** The records of works on the cluster, beside its nodes. */
export interface MaintenanceStatus {
  /** How the running nodes' addresses differ from the topology's; null or absent when they do not. */
  elsewhere?: string | null;
  /** The same where the cluster was looked at where it runs, and all else is as it is there. */
  unapplied?: string | null;
  /** Null or absent where clients come in as the topology says, and in no other way. */
  oldWay?: LegacyAccessStatus | null;
  /** Null or absent when there is none that was not committed. */
  restore?: RestoreStatus | null;
  /** Null or absent when no passwords are rotated. */
  rotation?: PasswordRotationStatus | null;
  /** Null or absent while the application may do what the topology says. */
  scriptsRefused?: ScriptBlockStatus | null;
  /** Includes old events. Null or absent when none was ever recorded. */
  overloads?: OverloadEvent[] | null;
  /** Null or absent when none is adopted. */
  guest?: ExternalMasterStatus | null;
  /** Absent: none. */
  lostWrites?: LostWritesStatus[];
  lostWritesUnread?: UnreadableLostWrites[];
  /** The backup that the schedule wanted last; null or absent before the first. */
  backup?: ScheduledTaskStatus | null;
  /** The same of letting old backups go, which follows a backup that was made. */
  prune?: ScheduledTaskStatus | null;
  /** The same of drills. */
  drill?: ScheduledTaskStatus | null;
  /** Null or absent before the first archive. */
  archive?: AofArchiveStatus | null;
  /** Null or absent when alerts reach all who are to get them, as far as anybody knows. */
  undelivered?: AlertDeliveryFailures | null;
  /** The newest backup from before keys went, or else the newest; null or absent before the first. */
  keysKept?: KeyCountBaseline | null;
  /** By the code of each note; null or absent: none. */
  dismissed?: Record<string, FindingDismissal> | null;
}
