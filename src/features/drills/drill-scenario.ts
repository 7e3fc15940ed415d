import type { AlertName } from "../../config/settings/alert-defaults.ts";
import {
  usesBridgeNetwork,
  getSentinelMajority,
  type Topology,
  type NodeId,
  type RuntimeKind,
} from "../../config/topology.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";

/** Drill scenarios are defined as data, which the runner, the reports and the live tests all read. */

export type DrillScenarioId =
  | "kill"
  | "stop"
  | "hang"
  | "hang-short"
  | "sentinel-loss"
  | "quorum-loss"
  | "replica-loss"
  | "old-master-return"
  | "full-restart"
  | "partition"
  | "unplugged"
  | "slow-replica"
  | "disk-full"
  | "memory-full"
  | "overload"
  | "supervisor-loss"
  | "switchover"
  | "restore";

/** How a process is made to fail: with SIGKILL, SIGTERM or SIGSTOP. */
export type ProcessFault = "kill" | "stop" | "hang";

/** A fault of the application, whose cause Vedette must name. */
export type PlantedCause = "full-memory" | "busy-master";

/** The target of a drill step. It is resolved to nodes when the drill starts. */
export type DrillTarget =
  | "master"
  | "replica"
  | "sentinel"
  /** Enough Sentinels that the remaining ones cannot authorize a failover. */
  | "quorum"
  | "everything";

/**
 * A duration relative to the cluster's `down-after-milliseconds`: `downAfters` times that setting, plus `ms`.
 */
export interface DownAfterRelativeDuration {
  downAfters: number;
  ms: number;
}

export type DrillStep =
  | { do: ProcessFault; target: DrillTarget }
  /** Resumes a frozen process (SIGCONT). */
  | { do: "continue"; target: DrillTarget }
  /** Starts a node that an earlier step has stopped, using safe start. */
  | { do: "start"; target: DrillTarget }
  /** Blocks the replicas and Sentinels from the master. Connected clients keep working. */
  | { do: "isolate-master" }
  /** Disconnects the master from the nodes' network, so that it is unreachable. */
  | { do: "unplug" }
  /** Fills the file system that holds the master's data. */
  | { do: "fill-disk" }
  /** Makes an application misbehave until Vedette names the cause, and then reverts that. */
  | { do: "diagnose"; cause: PlantedCause }
  | { do: "kill-supervisor" }
  /** Creates a full backup from a replica. */
  | { do: "back-up" }
  /** Kills every process and deletes the data of every node. */
  | { do: "destroy" }
  /** Restores the backup from the `back-up` step. */
  | { do: "restore" }
  /** Performs a switchover to the best replica. */
  | { do: "switchover" }
  /**
   * Waits until a majority of the Sentinels reports a new master, that master accepts writes, and the other
   * replicas replicate from it.
   */
  | { do: "await-other-master" }
  /**
   * Observes for the given duration, to detect anything that must not happen. With `since: "fault"`, the
   * duration includes the time that injecting the fault took.
   */
  | { do: "observe"; span: DownAfterRelativeDuration; since?: "fault" };

/** A scenario's requirement on its environment. If it is not met, the scenario is skipped with the reason. */
export type DrillScenarioRequirement = keyof typeof REQUIREMENT_CHECKS;

/**
 * Whether a metric is checked against its threshold, or is only reported, with the reason why it cannot fail
 * the drill.
 */
export type DrillThresholdEnforcement = { check: true } | { check: false; reason: string };

export interface DrillExpectations {
  /**
   * The expected number of promotions.
   *
   * - `null`: zero or one, depending on timing
   * - `healed`: none before the faults are reverted, then zero or one, because the master is started last
   */
  promotions: 0 | 1 | null | "healed";
  /** How to check the longest time without an acknowledged write. */
  writeGap: DrillThresholdEnforcement;
  /**
   * How to check for lost acknowledged writes. The loss of a confirmed write fails the drill, except with
   * `backed up`.
   *
   * - `backed up`: counts only writes that were acknowledged before the backup
   * - `on disk`: counts only writes that the node had time to persist
   * - `replicated`: counts only writes that the failed master had time to replicate; replication is
   *   asynchronous, so its last writes may be lost
   */
  lostWrites: DrillThresholdEnforcement | { check: "on disk" | "replicated" | "backed up" };
  /**
   * How to check for writes that a node accepted while another node was already master.
   *
   * With `returning`, a node that returns as master may accept writes until it learns of the new master, for
   * at most `withinMs` on its own clock.
   */
  secondMaster: DrillThresholdEnforcement | { check: "returning"; withinMs: number };
}

export interface DrillScenario {
  id: DrillScenarioId;
  title: string;
  /** What the scenario demonstrates, in one or two sentences. */
  description: string;
  requirements: readonly DrillScenarioRequirement[];
  steps: readonly DrillStep[];
  expects: DrillExpectations;
  /**
   * The alert that should fire, or null.
   *
   * It fires only if monitoring is enabled and the condition lasts long enough.
   */
  alert: AlertName | null;
  /** A remark for the report on how the fault is simulated; null if the fault is real. */
  caveat: string | null;
}

/** Returns the steps that make the master fail and wait for the Sentinels to promote a replica. */
export function createMasterFailureSteps(fault: ProcessFault): DrillStep[] {
  return [{ do: fault, target: "master" }, { do: "await-other-master" }];
}

/** Converts a drill duration to ms for the given `down-after-milliseconds`. */
export function resolveDrillDurationMs(
  { downAfters, ms }: DownAfterRelativeDuration,
  downAfterMs: number,
): number {
  return Math.max(0, Math.round(downAfters * downAfterMs + ms));
}

/** Facts about a drill's environment that the topology does not contain. */
export interface DrillEnvironment {
  /** True if a supervisor is running for the cluster. */
  hasSupervisor: boolean;
  /** True if the master's data is on a small, dedicated file system that may be filled. */
  hasSmallDisk: boolean;
  /** True if the cluster is a disposable copy. */
  isDisposable: boolean;
}

/** Returns the reason why a scenario cannot run in this environment, or null if it can. */
export function findScenarioSkipReason(
  scenario: DrillScenario,
  topology: Topology,
  environment: DrillEnvironment,
): string | null {
  for (const requirement of scenario.requirements) {
    const reason = REQUIREMENT_CHECKS[requirement](topology, environment);
    if (reason !== null) return reason;
  }
  return null;
}

const REQUIREMENT_CHECKS = {
  candidate: ({ redis }) =>
    redis.nodes.filter((node) => node.priority > 0).length > 1
      ? null
      : "no replica can be promoted: the cluster has no replica, or all have replica-priority 0",
  replica: ({ redis }) => (redis.nodes.length > 1 ? null : "the cluster has no replica"),
  "spare-sentinel": (topology) =>
    topology.sentinel.nodes.length > getRequiredVotes(topology)
      ? null
      : `all ${topology.sentinel.nodes.length} Sentinels are needed for a failover`,
  "quorum-to-lose": (topology) =>
    topology.sentinel.nodes.length > 1 ? null : "requires more than one Sentinel",
  network: (topology) =>
    usesBridgeNetwork(topology)
      ? null
      : `requires runtime docker with a dedicated network: ${NO_DISCONNECT_REASONS[topology.runtime]}`,
  "append-only": ({ redis }) =>
    redis.nodes.every((node) => node.appendOnly)
      ? null
      : "AOF is disabled for a node in vedette.yaml, so that node would lose its data when it is killed",
  supervisor: ({ runtime }, environment) => {
    if (RUNS_IN_SUPERVISOR_POD[runtime])
      return "the drill runs in the supervisor's pod, so killing the supervisor would also kill the drill";
    return environment.hasSupervisor ? null : "the supervisor is not running";
  },
  "small-disk": (_, environment) =>
    environment.hasSmallDisk
      ? null
      : "requires --sandbox and root on Linux, because the drill fills a small dedicated file system",
  disposable: (_, environment) =>
    environment.isDisposable
      ? null
      : "requires --sandbox, because the drill would disrupt the application or delete its data",
  census: ({ supervisor }) => (supervisor.keyCensusMs === null ? "supervisor.keyCensus is off" : null),
} satisfies Record<string, (topology: Topology, environment: DrillEnvironment) => string | null>;

const HOST_NETWORK_REASON = "processes that share the host's network cannot be disconnected";

const RUNS_IN_SUPERVISOR_POD: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  kubernetes: true,
  hosts: false,
};

/** Why a drill cannot disconnect a node that is not on a Docker bridge network. */
const NO_DISCONNECT_REASONS: Record<RuntimeKind, string> = {
  local: HOST_NETWORK_REASON,
  docker: HOST_NETWORK_REASON,
  hosts: "Vedette does not disconnect hosts from the network",
  kubernetes: "Vedette does not disconnect pods from the network",
};

/** Returns the number of Sentinels that must be reachable for a failover. */
function getRequiredVotes(topology: Topology): number {
  return Math.max(getSentinelMajority(topology), topology.sentinel.quorum);
}

/** The nodes that each target refers to in one drill run. */
export type DrillTargetNodes = Record<DrillTarget, NodeId[]>;

/**
 * Resolves each drill target to nodes. Successive runs of a scenario rotate through the replicas and
 * Sentinels.
 */
export function assignDrillTargets(
  topology: Topology,
  snapshot: Snapshot,
  master: NodeId,
  run: number,
): DrillTargetNodes {
  const sentinels = topology.sentinel.nodes.map((node) => node.id);
  const replicas = snapshot.nodes
    .filter((node) => node.node !== master && node.role === "replica")
    .map((node) => node.node);
  const pickForRun = <T>(all: T[]) => all.slice(run % Math.max(1, all.length)).slice(0, 1);
  const quorumLossCount = sentinels.length - getRequiredVotes(topology) + 1;
  return {
    master: [master],
    replica: pickForRun(replicas),
    sentinel: pickForRun(sentinels),
    quorum: sentinels.slice(0, quorumLossCount),
    everything: [...sentinels, ...topology.redis.nodes.map((node) => node.id)],
  };
}
