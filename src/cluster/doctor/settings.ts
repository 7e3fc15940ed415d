import { containerView } from "../../topology/container-view.ts";
import type { Topology } from "../../topology/model.ts";
import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";
import { drift } from "./drift.ts";
import type { SentinelExamined } from "./examination.ts";

/** Is in force what the topology says? */
export function judgeSettings(given: Case): Symptom[] {
  // An operation sets things for a while: a pause of writes, a fence, a method of saving.
  if (given.snapshot.operation !== null) return [];
  return [
    ...given.nodes.flatMap((node) => [drift(given, node), priorityZero(given, node)]),
    ...given.examination.sentinels.flatMap((sentinel) => sentinelSettings(given, sentinel)),
    noWriteFence(given),
  ].filter((each) => each !== null);
}

/** `findings` tells of replicas; a master that became one with priority 0 was forced, or set by hand. */
function priorityZero({ view }: Case, { id, node, examined }: NodeCase): Symptom | null {
  if (view.master?.node !== id || examined.settings["replica-priority"] !== "0") return null;
  const wanted = node.priority > 0;
  return symptom("MASTER_PRIORITY_ZERO", wanted ? "warning" : "info", id, {
    message: `${id} is master with replica-priority 0${wanted ? `, expected ${node.priority}` : ", as configured"}`,
    action: wanted
      ? "vedette doctor --fix"
      : `vedette switchover, if ${id} is not to be master; else give it a priority in vedette.yaml`,
    risk: "once it has been replaced, no failover chooses it again",
    evidence: { priority: 0 },
    remedy: wanted
      ? { do: "set-config", node: id, settings: [["replica-priority", String(node.priority)]] }
      : null,
  });
}

function sentinelSettings({ topology }: Case, seen: SentinelExamined): Symptom[] {
  const { sentinel } = topology;
  const wanted: [option: string, is: number | string | null, wanted: number | string][] = [
    ["quorum", seen.quorum, sentinel.quorum],
    ["failover-timeout", seen.failoverTimeoutMs, sentinel.failoverTimeoutMs],
    ["parallel-syncs", seen.parallelSyncs, sentinel.parallelSyncs],
    ...announcement(topology, seen),
  ];
  return wanted
    .filter(([, is, value]) => is !== null && is !== value)
    .map(([option, is, value]) =>
      symptom("SENTINEL_SETTING", "warning", seen.node, {
        message: `${seen.node} works with ${option} ${is === "" ? '""' : is}, expected ${value}`,
        action: "vedette doctor --fix",
        risk: riskOf(option),
        evidence: { [option]: is ?? "", expected: value },
        remedy: { do: "set-sentinel", node: seen.node, option, value: String(value) },
      }),
    );
}

/**
 * Never "" as what to set: unlike in its file, that is then the address that it tells the others (sentinel.c,
 * sentinelSendHello). Its own address does as well.
 */
function announcement(
  topology: Topology,
  { node: id, announced }: SentinelExamined,
): [option: string, is: number | string, wanted: number | string][] {
  const node = containerView(topology).sentinel.nodes.find((each) => each.id === id);
  if (announced === null || node === undefined) return [];
  const free = node.announced === null;
  return [
    ["announce-ip", free && announced.host === "" ? node.host : announced.host, node.host],
    ["announce-port", free && announced.port === 0 ? node.port : announced.port, node.port],
  ];
}

function riskOf(option: string): string {
  if (option === "quorum")
    return "Sentinels with different quorums disagree on when a master is down: failovers come too early or never";
  return option.startsWith("announce-")
    ? "the other Sentinels look for it where it is not, and miss its vote"
    : "a failover that this Sentinel leads goes differently from what was tested";
}

function noWriteFence({ topology }: Case): Symptom | null {
  const { nodes } = topology.redis;
  if (nodes.length < 2 || nodes.some(({ minReplicas }) => minReplicas.toWrite > 0)) return null;
  return symptom("NO_WRITE_FENCE", "info", null, {
    message:
      "min-replicas-to-write is 0: a master that is cut off goes on taking writes that a failover throws away",
    action: "for data you must keep set durability: fenced (or confirmed) in vedette.yaml, then vedette up",
    risk: `acknowledged writes are lost in a partition, ${topology.runtime === "kubernetes" ? "for some seconds, until its pod notices" : "for as long as it lasts"}`,
    evidence: { "min-replicas-to-write": 0 },
  });
}
