import prettyBytes from "pretty-bytes";
import { cureOfWayIn } from "./access.ts";
import type { Finding } from "../finding.ts";
import { percent } from "../progress.ts";
import type { Progress, RedisSeen } from "../snapshot.ts";
import { configured, nameAt, sameNode, type View } from "../view.ts";
import { isFull, NOT_YET } from "../trouble.ts";
import { because, cureOf, cureOfLink } from "./cure.ts";
import { keepsEnding } from "./failing.ts";
import { nodeFull } from "./full.ts";
import { cureOfWaiting } from "./waiting.ts";
import { judgePersistence } from "./persistence.ts";
import { showBytes } from "../../topology/units.ts";
import { settingOf } from "../../topology/model.ts";

/** A replica further behind than this would lose too much if it were promoted: bytes, seconds. */
const LAG_LIMIT = { bytes: 10e6, seconds: 10 };
/** Time for a replica to find its master after its start: no reason to read its log yet. */
const LINKS_UP_SECONDS = 5;
/** Part of `maxmemory`. */
const MEMORY_LIMIT = 0.9;

/** Is each data node there, in its place, and able to keep its data? */
export function judgeNodes(view: View): Finding[] {
  return view.snapshot.nodes.flatMap((node) => {
    const state = node.state === "up" ? [replication(view, node), memoryHigh(view, node)] : [];
    const found = [absence(view, node), ...state].filter((finding) => finding !== null);
    return [...found, ...judgePersistence(view, node)];
  });
}

/** Why a node is not `up`. A master that is down or silent is MASTER_DOWN already. */
function absence(view: View, node: RedisSeen): Finding | null {
  const isMaster = view.master?.node === node.node;
  if (node.authError) return nodeAuth(view, node);
  if (isFull(node)) return nodeFull(view, node.node);
  if (node.state === "loading") return nodeLoading(node, isMaster);
  if (node.state === "up") return null;
  if (node.gaveUp) return nodeGaveUp(view, node);
  if (isMaster) return null;
  if (node.state === "waiting") return nodeWaiting(view, node);
  return node.state === "unreachable" ? nodeUnreachable(view, node) : nodeDown(view, node);
}

function nodeAuth(view: View, { node, reason }: RedisSeen): Finding {
  return {
    code: "NODE_AUTH",
    severity: "error",
    node,
    message: `${node} rejects our password${because(reason)}`,
    action: cureOfWayIn(view, node),
  };
}

function nodeLoading({ node, progress }: RedisSeen, isMaster: boolean): Finding {
  return {
    code: "NODE_LOADING",
    severity: isMaster ? "error" : "warning",
    node,
    message: `${node} reads its data set${farOf(progress)} and answers nothing else yet`,
    action: "vedette status --watch",
  };
}

function farOf(progress: Progress | null): string {
  return progress === null || progress.total === null ? "" : ` (${percent(progress)})`;
}

function nodeGaveUp(view: View, seen: RedisSeen): Finding {
  const { node } = seen;
  return {
    code: "NODE_GAVE_UP",
    severity: "error",
    node,
    message: keepsEnding(seen, view.snapshot),
    action: cureOf(view, seen) ?? `vedette logs ${node}, then vedette start ${node}`,
  };
}

function nodeWaiting(view: View, seen: RedisSeen): Finding {
  const { node, reason } = seen;
  return {
    code: "NODE_WAITING",
    severity: "warning",
    node,
    message: `${node} waits to be started safely${because(reason)}`,
    action: cureOfWaiting(view, seen),
  };
}

function nodeUnreachable(view: View, seen: RedisSeen): Finding {
  const { node, reason, pid } = seen;
  const who = pid === null ? node : `${node} (process ${pid})`;
  if (reason === NOT_YET)
    return {
      code: "NODE_UNREACHABLE",
      severity: "warning",
      node,
      message: `${who} does not answer: ${reason}`,
      action: "vedette status --watch",
    };
  const busy = reason?.includes("BUSY ") === true;
  return {
    code: "NODE_UNREACHABLE",
    severity: "error",
    node,
    message: `${who} does not answer${because(reason)}`,
    action: busy
      ? `vedette restart ${node}, which ends the script, or the server where the script has written`
      : (cureOf(view, seen) ?? `vedette logs ${node}, then vedette restart ${node}`),
  };
}

function nodeDown(view: View, seen: RedisSeen): Finding {
  const { node, reason, wanted } = seen;
  const { snapshot } = view;
  const why = wanted ? because(reason) : ": it was stopped on request, or never started";
  const restarted = wanted && snapshot.steward.running && snapshot.pause === null;
  return {
    code: "NODE_DOWN",
    severity: "warning",
    node,
    message: `${node} is not running${why}${restarted ? "; the steward restarts it" : ""}`,
    action:
      cureOf(view, seen) ??
      (restarted ? `vedette logs ${node}` : wanted ? "vedette up" : `vedette start ${node}`),
  };
}

/** At most one finding a replica: the first of these explains the rest. */
function replication(view: View, node: RedisSeen): Finding | null {
  if (node.role !== "replica" || node.node === view.master?.node) return null;
  if (view.failover) return null;
  const wrong = wrongMaster(view, node);
  if (wrong !== null) return wrong;
  if (node.link === "sync" && node.complaints.link === undefined) return replicaSyncing(node);
  if (!view.masterUp) return null;
  if (node.link !== "up") return linkDown(view, node);
  return replicaLags(node) ?? notPromotable(view, node);
}

function wrongMaster({ topology, snapshot: { master } }: View, node: RedisSeen): Finding | null {
  if (master === null || node.follows === null || sameNode(topology, node.follows, master)) return null;
  return {
    code: "REPLICA_WRONG_MASTER",
    severity: "warning",
    node: node.node,
    message: `${node.node} follows ${nameAt(topology, node.follows)}, expected ${nameAt(topology, master)}`,
    action: `wait for the Sentinels to redirect it (vedette status --watch), else vedette restart ${node.node}`,
  };
}

function linkDown({ master }: View, { node, lagSeconds, uptimeSeconds, complaints }: RedisSeen): Finding {
  const look = (uptimeSeconds ?? 0) < LINKS_UP_SECONDS ? "vedette status --watch" : `vedette logs ${node}`;
  const since = lagSeconds === null ? "" : ` for ${lagSeconds} s`;
  return {
    code: "REPLICA_LINK_DOWN",
    severity: "warning",
    node,
    message: `${node} has had no link to ${master?.node ?? "its master"}${since}${because(complaints.link)}`,
    action: cureOfLink(node, master?.node ?? "its master", complaints.link) ?? look,
  };
}

function replicaSyncing({ node }: RedisSeen): Finding {
  return {
    code: "REPLICA_SYNCING",
    severity: "warning",
    node,
    message: `${node} copies the data set from its master and cannot be promoted yet`,
    action: "vedette status --watch",
  };
}

function replicaLags({ node, lagBytes, lagSeconds }: RedisSeen): Finding | null {
  const bytes = lagBytes ?? 0;
  const seconds = lagSeconds ?? 0;
  if (bytes <= LAG_LIMIT.bytes && seconds <= LAG_LIMIT.seconds) return null;
  return {
    code: "REPLICA_LAGS",
    severity: "warning",
    node,
    message: `${node} is ${prettyBytes(bytes)} behind and last heard from the master ${seconds} s ago (limits: ${prettyBytes(LAG_LIMIT.bytes)}, ${LAG_LIMIT.seconds} s)`,
    action: `vedette logs ${node}`,
  };
}

/** Safe start keeps a replica at priority 0 until it has the data; then it must get its own back. */
function notPromotable(view: View, node: RedisSeen): Finding | null {
  const priority = configured(view, node.node)?.priority ?? 0;
  if (node.priority !== 0 || priority === 0) return null;
  return {
    code: "REPLICA_NOT_PROMOTABLE",
    severity: "warning",
    node: node.node,
    message: `${node.node} has synced but its replica-priority is still 0, expected ${priority}: no failover would choose it`,
    action: "vedette up",
  };
}

/** Of a master only, since replicas ignore maxmemory. A full cache is how a cache works: advice. */
function memoryHigh(view: View, seen: RedisSeen): Finding | null {
  const { node, role, memoryBytes, maxMemoryBytes } = seen;
  if (role !== "master" || memoryBytes === null || maxMemoryBytes === null || maxMemoryBytes === 0)
    return null;
  if (memoryBytes <= MEMORY_LIMIT * maxMemoryBytes) return null;
  const policy = seen.evictionPolicy ?? evictionPolicy(view, node);
  const evicts = policy.startsWith("allkeys-");
  // OOM for every command that needs memory, reads excepted (processCommand).
  const refuses = policy === "noeviction" && memoryBytes >= maxMemoryBytes;
  const used = `${showBytes(memoryBytes)} of ${showBytes(maxMemoryBytes)} maxmemory`;
  return {
    code: "MEMORY_HIGH",
    severity: refuses ? "error" : evicts ? "info" : "warning",
    node,
    message: `${node} uses ${used}: ${evicts ? "it evicts keys to stay below" : refuses ? "it refuses writes (OOM)" : "at the limit it may refuse writes"}`,
    action: "raise maxmemory in vedette.yaml, then vedette up",
  };
}

/** `maxmemory-policy` as configured; Redis's own default is `noeviction`. */
export function evictionPolicy(view: View, node: string): string {
  return settingOf(configured(view, node) ?? { directives: [] }, "maxmemory-policy") ?? "noeviction";
}
