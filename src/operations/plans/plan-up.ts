import { isGuest } from "../../cluster/guest.ts";
import type { Address, CompanionSeen, NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import type { CompanionChange } from "../../runtimes/companion-host.ts";
import type { Records } from "../../runtimes/records.ts";
import type { InitialMaster } from "../../runtimes/node-host.ts";
import { nodeAt, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import { firstMaster, isRefused } from "./first-master.ts";
import { afterChange, stopStep } from "./plan-down.ts";
import { planReset } from "./plan-reset.ts";
import type { Step } from "../steps.ts";

/** The facts that `up` looked at before it plans. */
export interface UpFacts {
  processes: NodeProcess[];
  records: Records;
  /** Nodes whose running configuration differs from the topology's. */
  changed: NodeId[];
  /** The topology's supervision: false leaves the steward alone. */
  steward: boolean;
  force: NodeId | null;
  /** Wall clock ms: names what is kept. */
  now: number;
  /** Nodes that run although the topology no longer names them. */
  droppedNodes: NodeId[];
  /** A server that is adopted, and may be master. */
  guest: Address | null;
  /** Failover is held on request: no Sentinel may forget anything. */
  paused: boolean;
  /** Clients need the way no more in which they came before it was changed. */
  endsOldWay?: boolean;
  companions: CompanionSeen[];
  companionChanges: CompanionChange[];
}

/** How long `up` waits for a cluster to settle before it says what is missing: ms. */
export const SETTLE_DEADLINE_MS = 60_000;

/**
 * The steps from what is to a running cluster; on a running one, only what is missing or changed.
 *
 * Sentinels come first, for a node starts by asking them. Throws when no master can be chosen without a person.
 */
export function planUp(topology: Topology, facts: UpFacts): Step[] {
  const first = chooseFirst(topology, facts);
  const running = new Set(
    facts.processes.filter((each) => each.state !== "stopped").map((each) => each.node),
  );
  // A node that waits to start has no server yet that could be asked.
  const answering = new Set(
    facts.processes.filter((each) => each.state === "running").map((each) => each.node),
  );
  const missing = (nodes: readonly ClusterNode[]) => nodes.filter((node) => !running.has(node.id));
  const sentinels = missing(topology.sentinel.nodes);
  // The master first: its replicas then find it at their first attempt; a failed one costs them a second.
  const redis = masterFirst(topology, first).filter(
    (node) => !running.has(node.id) || node.id === facts.force,
  );
  const sentinelIds = topology.sentinel.nodes.map(({ id }) => id);
  const all = [...sentinelIds, ...topology.redis.nodes.map(({ id }) => id)];
  const able = facts.companions.filter((each) => each.missing === null).map((each) => each.node);
  const changed = facts.changed.filter((id) => answering.has(id));
  // A forced master that the Sentinels do not name is started as a replica like any other; then Sentinel is asked to fail over to it. The
  // decision, and the epoch, stay Sentinel's.
  const forced = facts.force !== null && !isFirstOfSentinels(topology, facts) ? facts.force : null;
  return [
    { do: "claim-state" },
    // First, so that no node starts with legacy users and the supervisor can finish if this command is killed.
    ...(facts.endsOldWay === true ? [{ do: "mark-legacy-access-closing" } as const] : []),
    ...keepOthers(facts),
    ...[...sentinels, ...redis].map((node): Step => ({ do: "prepare", node: node.id, first })),
    ...overruled(facts).map((node): Step => ({ do: "forget", node })),
    { do: "want", nodes: [...all, ...able], up: true },
    ...starts(sentinels, null),
    ...(facts.steward ? [{ do: "start-steward" } as const] : []),
    { do: "await", condition: "sentinels-answer", patienceMs: 15_000 },
    { do: "hurry-sentinels" },
    ...starts(redis, forced === null ? facts.force : null),
    ...facts.droppedNodes.map((node) => stopStep(node)),
    ...(changed.length > 0 ? [{ do: "reconfigure", nodes: changed } as const] : []),
    ...(forced === null ? [] : [{ do: "promote-only", node: forced } as const]),
    // Before the cluster is whole: one that does not become so is what one wants to watch.
    ...companionSteps(facts),
    { do: "await", condition: "settled", patienceMs: SETTLE_DEADLINE_MS },
    { do: "set-periods" },
    { do: "set-down-after" },
    ...(facts.endsOldWay === true ? [{ do: "end-old-way" } as const] : []),
    // Sentinel's lists only grow: a node that was dropped would count as a candidate, or a voter, for ever.
    ...(facts.droppedNodes.length > 0 && !facts.paused ? planReset(sentinelIds, 0) : []),
    ...(able.length > 0 ? [{ do: "await-companions", deadlineMs: 10_000 } as const] : []),
  ];
}

/** One node, which is meant to be up from then on. A Sentinel starts with its stock periods. */
export function planStart({ id, kind }: ClusterNode, first: InitialMaster | null, force = false): Step[] {
  return [
    { do: "prepare", node: id, first },
    { do: "want", nodes: [id], up: true },
    { do: "start", node: id, force },
    { do: "await-started", node: id },
    ...(kind === "sentinel" ? [{ do: "set-periods" } as const] : []),
  ];
}

/** All others copy a forced master: whoever has chosen the wrong one would have nothing else left. */
export function keepOthers({ force, records, now }: Pick<UpFacts, "force" | "records" | "now">): Step[] {
  if (force === null) return [];
  return records.redis
    .filter(({ node, hasData }) => node !== force && hasData)
    .map(({ node }) => ({ do: "keep-aside", node, stamp: now }));
}

/** A running companion has to read the topology's changes to it; a missing one is started. */
function companionSteps({ companions, companionChanges }: UpFacts): Step[] {
  if (companions.length === 0) return [];
  const stopped = companions.filter((each) => each.state === "stopped" && each.missing === null);
  return [
    { do: "prepare-companions" },
    ...companionChanges.flatMap(afterChange),
    // The steward starts those that are blocked once their port is free.
    ...stopped
      .filter(({ blocked }) => blocked === null)
      .map(({ node }): Step => ({ do: "start-companion", node })),
  ];
}

function starts(nodes: readonly ClusterNode[], force: NodeId | null): Step[] {
  return nodes.map((node) => ({ do: "start", node: node.id, force: node.id === force }));
}

function chooseFirst(topology: Topology, facts: UpFacts): InitialMaster {
  const chosen = firstMaster(topology, facts.records, facts.force);
  if (!isRefused(chosen)) return stillOurs(topology, chosen, facts);
  throw new VedetteError(
    `choosing the master of ${topology.name}: ${chosen.reason}\n${chosen.evidence.map((line) => `  ${line}`).join("\n")}`,
    {
      next: "decide which node has the data that you want to keep, and type `vedette up --force-master NODE`; the other nodes will copy it, and what they hold now is kept beside their data",
    },
  );
}

/** A topology that drops the very master would take it down, and nobody could name another one first. */
function stillOurs(topology: Topology, first: InitialMaster, { processes, guest }: UpFacts): InitialMaster {
  const { host, port } = first.master;
  if (nodeAt(topology, host, port) !== null || isGuest({ guest }, first.master)) return first;
  const runs = processes.some(({ pid }) => pid !== null);
  throw new UsageError(
    `starting cluster ${topology.name}: its master is ${host}:${port}, which is not in vedette.yaml`,
    {
      next: runs
        ? "`vedette switchover --to NODE` has one of its nodes take over"
        : "if that node was taken out of vedette.yaml, put it back; or choose another master with `vedette up --force-master NODE`",
    },
  );
}

/** Under force, nodes that remember later failovers than the Sentinels do, or have a damaged start record, would wait forever. */
function overruled(facts: UpFacts): NodeId[] {
  if (facts.force === null) return [];
  const known = facts.records.sentinels.filter((each) => each.known);
  const epoch = known.length === 0 ? Infinity : Math.max(0, ...known.map((each) => each.epoch));
  return facts.records.redis
    .filter((each) => each.epoch === null || each.epoch > epoch)
    .map((each) => each.node);
}

function isFirstOfSentinels(topology: Topology, facts: UpFacts): boolean {
  const named = facts.records.sentinels.flatMap(({ master }) =>
    master === null ? [] : (nodeAt(topology, master.host, master.port)?.id ?? []),
  );
  return named.every((id) => id === facts.force);
}

function masterFirst(topology: Topology, first: InitialMaster): ClusterNode[] {
  const isFirst = (node: ClusterNode) => node.host === first.master.host && node.port === first.master.port;
  return [...topology.redis.nodes].sort((a, b) => Number(isFirst(b)) - Number(isFirst(a)));
}
