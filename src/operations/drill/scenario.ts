import type { AlertName } from "../../topology/alerts.ts";
import { usesBridgeNetwork, getSentinelMajority, type Topology, type NodeId } from "../../topology/model.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";

/** The definition of a practised failure, as data: one runner, the reports and the live tests read it. */

export type ScenarioId =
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
  | "steward-loss"
  | "switchover"
  | "restore";

/** How a process is made to fail: SIGKILL, SIGTERM, SIGSTOP. */
export type ProcessFault = "kill" | "stop" | "hang";

/** The target of a step. Which node that is, is decided when the drill begins. */
export type DrillTarget =
  | "master"
  | "replica"
  | "sentinel"
  /** So many Sentinels that those left cannot agree on a failover. */
  | "quorum"
  | "everything";

/** A span of time as the cluster measures it: `downAfters` times its down-after, and `ms` more. */
export interface DrillDuration {
  downAfters: number;
  ms: number;
}

export type DrillStep =
  | { do: ProcessFault; target: DrillTarget }
  /** SIGCONT. */
  | { do: "continue"; target: DrillTarget }
  /** Starts what a step before has ended, through safe start. */
  | { do: "start"; target: DrillTarget }
  /** Locks replicas and Sentinels out of the master; clients that are connected go on. */
  | { do: "cut-off" }
  /** Takes the master out of the nodes' network: nobody reaches it. */
  | { do: "unplug" }
  /** Fills the file system of the master's data. */
  | { do: "fill-disk" }
  | { do: "kill-steward" }
  /** Of everything, by a replica. */
  | { do: "back-up" }
  /** Kills every process and deletes the data of every node. */
  | { do: "destroy" }
  /** From that backup. */
  | { do: "restore" }
  /** Moves the master on purpose, to whoever is best. */
  | { do: "switchover" }
  /** Until a majority names another master, it takes writes, and the other replicas follow it. */
  | { do: "await-other-master" }
  /** Watches for so long: for what must not happen meanwhile. */
  | { do: "let-pass"; span: DrillDuration };

/** A requirement on the place where a scenario runs; where it is not met, the scenario is skipped and says why. */
export type ScenarioRequirement = keyof typeof REQUIREMENT_CHECKS;

/** A figure is judged against its threshold, or only told: `told` says why it cannot be a failure. */
export type MetricCheckMode = { check: true } | { check: false; reason: string };

export interface DrillExpectations {
  /**
   * How many nodes the Sentinels promote. `null`: none or one, depending on who is faster. `healed`: none before the
   * faults are taken back; then, with the master started last, none or one.
   */
  promotions: 0 | 1 | null | "healed";
  /** The longest time without an acknowledged write. */
  writeGap: MetricCheckMode;
  /**
   * Acknowledged writes that are gone afterwards. A confirmed write must never be: that is always judged.
   * `backed up` judges only those that were acknowledged before the backup, `on disk` only those that their node had had time to bring to its disk, `replicated` those that a master which
   * fails had had time to bring to its replicas: it answers before they have a write, so its last ones may be lost.
   */
  lostWrites: MetricCheckMode | { check: "on disk" | "replicated" | "backed up" };
  /**
   * Writes that a node took while another one was master already. `returning`: one that comes back as master may take a few
   * before it hears who is, and for no longer than `withinMs` by its own clock.
   */
  secondMaster: MetricCheckMode | { check: "returning"; withinMs: number };
}

export interface DrillScenario {
  id: ScenarioId;
  title: string;
  /** The lesson of the scenario: a sentence or two for people. */
  description: string;
  requirements: readonly ScenarioRequirement[];
  steps: readonly DrillStep[];
  expects: DrillExpectations;
  /** The alert that fires where monitoring watches and the condition lasts long enough; null where none should. */
  alert: AlertName | null;
  /** The note that the report must give on how the fault is made; null where it is the fault itself. */
  caveat: string | null;
}

/** The master fails, and the Sentinels move it. */
export function createMasterFailureSteps(fault: ProcessFault): DrillStep[] {
  return [{ do: fault, target: "master" }, { do: "await-other-master" }];
}

/** Milliseconds of a span on a cluster with this down-after. */
export function resolveDrillDurationMs({ downAfters, ms }: DrillDuration, downAfterMs: number): number {
  return Math.max(0, Math.round(downAfters * downAfterMs + ms));
}

/** Facts about the place that a topology does not tell. */
export interface DrillEnvironment {
  /** A steward supervises the cluster. */
  hasSupervisor: boolean;
  /** The master's data is on a small file system of its own, which may be filled. */
  hasSmallDisk: boolean;
  /** It is a copy of which nothing is to be kept. */
  isDisposable: boolean;
}

/** Why this scenario cannot be run there, or null when it can. */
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
      : "no other node may be promoted: there is none, or all have replica-priority 0",
  replica: ({ redis }) => (redis.nodes.length > 1 ? null : "the cluster has no replica"),
  "spare-sentinel": (topology) =>
    topology.sentinel.nodes.length > getRequiredVotes(topology)
      ? null
      : `all ${topology.sentinel.nodes.length} Sentinels are needed for a failover`,
  "quorum-to-lose": (topology) =>
    topology.sentinel.nodes.length > 1 ? null : "with one Sentinel there is no majority to lose",
  network: (topology) =>
    usesBridgeNetwork(topology)
      ? null
      : `only with runtime docker and a network of its own: ${topology.runtime === "kubernetes" ? "no pod is taken out of the network" : "processes of this machine have none to unplug"}`,
  "append-only": ({ redis }) =>
    redis.nodes.every((node) => node.appendOnly)
      ? null
      : "a node keeps no append-only file: what it holds ends with its process, as vedette.yaml says",
  steward: ({ runtime }, environment) => {
    if (runtime === "kubernetes") return "the drill runs in the steward's pod, and would end with it";
    return environment.hasSupervisor ? null : "no steward runs that could be killed";
  },
  "small-disk": (_, environment) =>
    environment.hasSmallDisk
      ? null
      : "only in a --sandbox, as root on Linux: it needs a small file system of its own to fill",
  "throw-away": (_, environment) =>
    environment.isDisposable ? null : "only in a --sandbox: it deletes the data of every node",
} satisfies Record<string, (topology: Topology, environment: DrillEnvironment) => string | null>;

/** How many Sentinels must answer for a failover. */
function getRequiredVotes(topology: Topology): number {
  return Math.max(getSentinelMajority(topology), topology.sentinel.quorum);
}

/** Which node plays which part in one run. */
export type DrillTargetNodes = Record<DrillTarget, NodeId[]>;

/** Deals the parts out; another run of the same scenario takes other nodes in turn. */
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
