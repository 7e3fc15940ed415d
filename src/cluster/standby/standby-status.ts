import type { NodeId, Topology } from "../../config/topology.ts";

/** Why a standby has stopped. */
export const STANDBY_PROBLEM_KINDS = [
  "store",
  "source",
  "damage",
  "key",
  "memory",
  "version",
  "command",
  "nodes",
  "data",
  "other",
] as const;
export type StandbyProblemKind = (typeof STANDBY_PROBLEM_KINDS)[number];

/** The end of the source's archive. */
export interface SourceArchiveEnd {
  /** Changes whenever the source archives. */
  mark: string;
  /** The archive has all writes before this time (Unix ms, by the source's clock). */
  until: number;
  /** When `mark` last changed (Unix ms, by the standby's clock). */
  changedAt: number;
  /** The source's `backup.archiveInterval`. */
  intervalMs: number;
  /** The `maxmemory` of the source's master; 0 for none. Absent if unknown. */
  maxMemoryBytes?: number | undefined;
  /** Its `maxmemory-policy`. Absent if unknown. */
  evictionPolicy?: string | undefined;
  /** Its `repl-backlog-size`. Absent if unknown. */
  maxBacklogBytes?: number | undefined;
  /** True if `vedette down` has archived the source's last write. */
  isFinal: boolean;
}

/** The place of a node's data in the source's archive. */
export interface StandbyPosition {
  replId: string;
  offset: number;
  /** The node has all writes before this time (Unix ms, by the source's clock). */
  completeUntil: number;
  /** The second of the last write that it is known to have (Unix ms), or null. */
  lastWriteAt: number | null;
}

/** The feeder's last report. */
export interface StandbyProgress {
  /** When it was written (Unix ms). */
  at: number;
  /** Null until the store has been read. It keeps its value while the store is unreachable. */
  archive: SourceArchiveEnd | null;
  /** The node that is fed. */
  fedNode: NodeId | null;
  /** The running nodes that have a known part of the archive. */
  positions: Record<NodeId, StandbyPosition>;
  /** The best of `positions`. It keeps its value while no node has a known position, as after a crash of all nodes. */
  completeUntil: number | null;
  /** True if the fed node has everything up to `archive.mark`. */
  isCaughtUp: boolean;
  /** True while the fed node loads a base file. */
  isReloading: boolean;
  problem: { kind: StandbyProblemKind; message: string } | null;
  /**
   * Names the source's saved passwords and CA that the standby lacks. `wereSame` is true if it has once had them all.
   * `error` says why the last comparison has failed. Absent if the source has saved none.
   */
  credentials?: { differing: string[]; wereSame: boolean; error?: string | undefined } | undefined;
  /** Some of the hashes that have lost a field since the last reload, through a defect of Redis before 8.12. */
  damagedKeys?: string[] | undefined;
}

/** Makes a cluster a standby, or records that it was promoted. */
export interface StandbyRecord {
  /** `standby.of` as it was applied. */
  of: string;
  /** The full name of the source, which stays the same if another cluster takes its plain name. */
  source: string;
  /**
   * Each phase is recorded before its work starts.
   *
   * - `converting`: `up` stops the cluster and marks its nodes
   * - `following`: the feeder runs
   * - `detaching`: the feeder stops, and a node becomes master
   * - `starting`: the Sentinels start with that master
   * - `promoted`: the cluster is an ordinary one
   */
  phase: "converting" | "following" | "detaching" | "starting" | "promoted";
  /** Set once a promotion has chosen its node. The times are null if that node's position is unknown. */
  promotion?:
    | { node: NodeId; epoch: number; completeUntil: number | null; lastWriteAt: number | null }
    | undefined;
}

/** The state of a cluster that is a standby. */
export interface StandbyStatus {
  /** The name of the source. */
  source: string;
  /** `unconfirmed` if the pods have started as a standby, but nothing permits replacing their data yet. */
  phase: Exclude<StandbyRecord["phase"], "promoted"> | "unconfirmed";
  /** Null until the feeder has reported. */
  progress: StandbyProgress | null;
}

/** The content of the file `standby` in a node's directory, which assets/lib/standby.sh reads. */
export interface StandbyMarker {
  state: "following" | "promoted";
  /** `standby.of` as it was applied. */
  of: string;
}

/** Formats the file `standby`. */
export const formatStandbyMarker = ({ state, of }: StandbyMarker): string => `${state} ${of}\n`;

/** The master of a node that replicates from nothing. No process can listen on port 0. Must match assets/lib/standby.sh. */
export const PARKED_ADDRESS = { host: "127.0.0.1", port: 0 };

/**
 * Returns the state of a standby, or null for an ordinary cluster. An edit of `vedette.yaml` alone never makes a running
 * cluster one.
 */
export function toStandbyStatus(
  { standby }: Topology,
  { record, progress }: { record: StandbyRecord | null; progress: StandbyProgress | null },
  { nodes, sentinels }: { nodes: { role: string | null }[]; sentinels: { master: object | null }[] },
): StandbyStatus | null {
  if (record !== null && record.phase !== "promoted")
    return { source: record.source, phase: record.phase, progress };
  if (standby === null || standby.of === record?.of) return null;
  const isOrdinary = nodes.some(({ role }) => role === "master") || sentinels.some(({ master }) => master);
  return isOrdinary
    ? null
    : { source: standby.of, phase: "unconfirmed", progress: progress?.archive === null ? progress : null };
}

/** Returns how long an archive must stay unchanged before its source counts as stopped, in ms. A run can be late by a few seconds. */
export function getSilenceLimitMs({ intervalMs }: Pick<SourceArchiveEnd, "intervalMs">): number {
  return Math.max(3 * intervalMs, 10_000);
}

/** Returns true if the archive has changed recently, and `down` has not ended it. */
export function isStillArchiving(archive: SourceArchiveEnd, now: number): boolean {
  return !archive.isFinal && now - archive.changedAt <= getSilenceLimitMs(archive);
}

/** The feeder reports every 2 s. An older report says nothing about the present, in ms. */
const MAX_REPORT_AGE_MS = 30_000;

/** Returns true if the feeder has reported recently. */
export function isReportCurrent({ at }: StandbyProgress, now: number): boolean {
  return Math.abs(now - at) <= MAX_REPORT_AGE_MS;
}

/** Returns whether the source is archiving, or null if the feeder or the store does not show that. */
export function isSourceArchiving({ progress }: StandbyStatus, now: number): boolean | null {
  if (progress?.archive == null || !isReportCurrent(progress, now)) return null;
  return progress.problem?.kind === "store" ? null : isStillArchiving(progress.archive, progress.at);
}
