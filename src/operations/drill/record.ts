import type { AlertName } from "../../topology/alerts.ts";
import type { NodeId } from "../../topology/model.ts";
import type { FailoverTimings } from "./failover-marks.ts";
import type { ScenarioId } from "./scenario.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";

/** The record that a drill leaves behind, as values. All `ms` are since the fault; negative ones before it. */

/**
 * The role of a node at a moment. `master` took a write; `refusing` says it is master and takes none; `unlinked` a
 * replica without its master; `locked` wants another password; `silent` has a process that does not answer.
 */
export type ObservedRole =
  | "master"
  | "refusing"
  | "replica"
  | "unlinked"
  | "watching"
  | "loading"
  | "locked"
  | "silent"
  | "down";

/** `ms`: from the first to the last of the writes, by the node's own clock; 0 for none. */
export interface SplitBrainWrites {
  writes: number;
  nodes: NodeId[];
  ms: number;
}

export interface RoleTimelineRecord {
  node: NodeId;
  kind: "redis" | "sentinel";
  stretches: { fromMs: number; toMs: number; state: ObservedRole }[];
}

/** How the writing clients of a drill find the master: they ask the Sentinels, or go through the proxy. */
export type DrillClientRouting = "sentinels" | "proxy";

/** One line of the timeline. */
export interface DrillEvent {
  ms: number;
  /** The node it is about, or the Sentinel that said it. */
  node: NodeId | null;
  kind: "fault" | "heal" | "sentinel" | "state" | "client" | "alert";
  text: string;
  /** Of `sentinel` only: the event's name; `text` is what Sentinel sent with it. */
  channel: string | null;
}

export interface DrillWriteMetrics {
  writers: number;
  acknowledged: number;
  /** Attempts since the fault that were not acknowledged, by what the client was told. */
  failed: Record<string, number>;
  /** Replicas that had to confirm each write; 0: none. */
  confirmedBy: number;
  /** Acknowledged and not on the master at the end. Null when they could not be read back. */
  lost: number | null;
  /** Of those: acknowledged so early that they must have been on disk. Null as `lost`. */
  lostOnDisk: number | null;
  /** Of those: all but what a failing master acknowledged last, when its replicas could not have it yet. Null as `lost`. */
  lostReplicated: number | null;
  /** Applied more than once: their clients were not told, and tried again. */
  duplicated: number | null;
  /** The longest time without an acknowledged write. Null when none was acknowledged after the fault. */
  gapMs: number | null;
  /** When that began. */
  gapFromMs: number | null;
}

export interface DrillReadMetrics {
  reads: number;
  /** Reads that did not see the newest acknowledged write. */
  stale: number;
  maxStaleMs: number;
  unanswered: number;
}

/** Per bucket of time: acknowledged writes, those of them that were lost later, and failed attempts. */
export interface DrillThroughput {
  fromMs: number;
  bucketMs: number;
  acknowledged: number[];
  lost: number[];
  failed: number[];
}

/** One node at the end. */
export interface NodeAudit extends Pick<RedisStatus, "node" | "role" | "link"> {
  /** Acknowledged writes that it does not hold; null when it could not be asked. */
  missing: number | null;
}

/** The outcome of the alert that a scenario names; `unknown` where it could not be judged. */
export type DrillAlertStatus = { name: AlertName } & (
  | { state: "fired"; afterMs: number }
  /** Its condition held for longer than the ms that it needs. */
  | { state: "silent"; needsMs: number }
  | { state: "unknown"; why: string }
);

/** One line of the verdict. `ok` is null for what is told and not judged. */
export interface DrillCheck {
  id:
    | "recovered"
    | "promotions"
    | "writeGap"
    | "lostWrites"
    | "secondMaster"
    | "replicas"
    | "whole"
    | "alert"
    | "dropped";
  what: string;
  expected: string;
  measured: string;
  ok: boolean | null;
}

export interface DrillRun {
  scenario: ScenarioId;
  ok: boolean;
  /** Wall clock ms. */
  startedAt: number;
  durationMs: number;
  before: { master: NodeId; epoch: number | null };
  after: { master: NodeId | null; epoch: number | null };
  promoted: NodeId[];
  /** Those of them that were promoted before the first fault was taken back. */
  promotedUnhealed: NodeId[];
  marks: FailoverTimings;
  writes: DrillWriteMetrics;
  reads: DrillReadMetrics;
  /** Writes that a node took while another one was master already. */
  secondMaster: SplitBrainWrites;
  nodes: NodeAudit[];
  /** Null where the scenario names none. */
  alert: DrillAlertStatus | null;
  checks: DrillCheck[];
  /** The parts of the cluster that still were not back when the drill gave up waiting. */
  missing: string[];
  caveat: string | null;
  events: DrillEvent[];
  throughput: DrillThroughput;
  lanes: RoleTimelineRecord[];
}
