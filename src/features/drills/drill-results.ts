import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { NodeId } from "../../config/topology.ts";
import type { FailoverTimings } from "./failover-timings.ts";
import type { DrillScenarioId } from "./drill-scenario.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { DrillNodeState } from "../history/role-timeline.ts";

/** The types of a drill's results. All times are in ms since the fault, and negative before it. */

/** The writes that a replaced master accepted. */
export interface SplitBrainWrites {
  writes: number;
  nodes: NodeId[];
  /** The time from the first to the last of these writes on the node's own clock, or 0 if there were none. */
  ms: number;
}

export interface NodeRolePeriods {
  node: NodeId;
  kind: "redis" | "sentinel";
  periods: { fromMs: number; toMs: number; state: DrillNodeState }[];
}

/** How a drill's writing clients find the master: by querying the Sentinels, or through the proxy. */
export type DrillClientRouting = "sentinels" | "proxy";

/** One event in a drill's timeline. */
export interface DrillEvent {
  ms: number;
  /** The node that the event is about, or the Sentinel that published it. */
  node: NodeId | null;
  kind: "fault" | "heal" | "sentinel" | "state" | "client" | "alert";
  text: string;
  /** For `sentinel` events, the event name, with the payload in `text`. Null for other kinds. */
  channel: string | null;
  /** For `client` events, whether writes are acknowledged from now on. */
  ok?: boolean;
}

export interface DrillWriteMetrics {
  /** The number of writing clients. */
  writers: number;
  acknowledged: number;
  /** The number of unacknowledged write attempts since the fault, by error, such as `READONLY` or `timeout`. */
  failed: Record<string, number>;
  /** The number of replicas that had to confirm each write; 0 for none. */
  confirmedBy: number;
  /** The acknowledged writes that the final master lacks. Null if they could not be read back. */
  lost: number | null;
  /**
   * The lost writes that were acknowledged early enough to have been on disk.
   *
   * Null if `lost` is null.
   */
  lostOnDisk: number | null;
  /**
   * The lost writes, except those from the failing master's last second.
   *
   * They should have reached the replicas. Null if `lost` is null.
   */
  lostReplicated: number | null;
  /** The writes that were applied more than once because a client got no reply and retried. */
  duplicated: number | null;
  /** The longest time without an acknowledged write. Null if no write was acknowledged after the fault. */
  gapMs: number | null;
  /** When the longest write gap started. */
  gapFromMs: number | null;
}

export interface DrillReadMetrics {
  reads: number;
  /** The number of reads that did not see the newest acknowledged write. */
  stale: number;
  maxStaleMs: number;
  unanswered: number;
}

/**
 * Write counts per time bucket: acknowledged writes, acknowledged writes that were later lost, and failed
 * attempts.
 */
export interface DrillThroughput {
  fromMs: number;
  bucketMs: number;
  acknowledged: number[];
  lost: number[];
  failed: number[];
}

/** The state of one node after a drill. */
export interface PostDrillNodeState extends Pick<RedisStatus, "node" | "role" | "link"> {
  /** The number of acknowledged writes that the node lacks; null if it could not be queried. */
  missing: number | null;
}

/** Whether the alert that a scenario expects has fired; `unknown` if that could not be determined. */
export type DrillAlertStatus = { name: AlertName } & (
  | { state: "fired"; afterMs: number }
  /** The alert did not fire, although its condition held for longer than `needsMs`. */
  | { state: "not-fired"; needsMs: number }
  | { state: "unknown"; reason: string }
);

/** One check in a drill's result. `ok` is null for a check that is only informational. */
export interface DrillCheck {
  id:
    | "recovered"
    | "promotions"
    | "writeGap"
    | "lostWrites"
    | "secondMaster"
    | "replicas"
    | "healthy"
    | "alert"
    | "diagnosis"
    | "dropped";
  description: string;
  expected: string;
  measured: string;
  ok: boolean | null;
}

export interface DrillRunResult {
  scenario: DrillScenarioId;
  /** The run passed. */
  ok: boolean;
  /** The start of the run (Unix time in ms). */
  startedAt: number;
  durationMs: number;
  /** The master and its config epoch before the run. */
  before: { master: NodeId; epoch: number | null };
  /** The same after the run. */
  after: { master: NodeId | null; epoch: number | null };
  /** The promoted nodes, in order. */
  promoted: NodeId[];
  /** The nodes that were promoted before the first fault was reverted. */
  promotedDuringFault: NodeId[];
  /** The times since the master's fault, or null if the event was not observed. */
  timings: FailoverTimings;
  writes: DrillWriteMetrics;
  /** The reads of the latest write on every node. */
  reads: DrillReadMetrics;
  /** Writes that a node accepted while another node was already master. */
  secondMaster: SplitBrainWrites;
  /** Each node at the end. */
  nodes: PostDrillNodeState[];
  /**
   * The scenario's expected alert, or null. `fired` has `afterMs`, `not-fired` has `needsMs`, and `unknown` has
   * `reason`.
   */
  alert: DrillAlertStatus | null;
  /** `ok` is null for an informational check. */
  checks: DrillCheck[];
  /** The parts of the cluster that had not recovered when the drill stopped waiting. */
  missing: string[];
  /** A limitation of the fault or the measurement. */
  caveat: string | null;
  /** The timeline. */
  events: DrillEvent[];
  /** The writes per time bucket. */
  throughput: DrillThroughput;
  /** Each node's states over time. */
  roleTimelines: NodeRolePeriods[];
}
