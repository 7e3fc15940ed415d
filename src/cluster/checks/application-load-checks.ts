import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import { type Topology, findNode, getDirectiveValue, type NodeId } from "../../config/topology.ts";
import {
  hasNoFreeSlot,
  isNearMaxClients,
  isQuorumUnknown,
  listLargestGroups,
} from "../resources/client-limits.ts";
import { formatList, getActiveOperation, type SnapshotWithTopology } from "../cluster-view.ts";
import { areSentinelsStalled } from "../failover/failover-readiness.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { OverloadEvent } from "../status/maintenance-status.ts";
import { describeClientGroup, type ClientGroup } from "../resources/node-activity-report.ts";
import type { RedisStatus } from "../snapshot.ts";
import { getFindClientHint } from "./activity-checks.ts";

/** The script cache size above which a node is reported (bytes). Far more than a normal application needs. */
const SCRIPT_CACHE_LIMIT_BYTES = 64 * 1024 * 1024;

/** How long a recorded overload is reported (ms). It must exceed the `for` of VedetteFindingError, or a single event never alerts. */
const OVERLOAD_VISIBLE_MS = 5 * 60_000;

/** How often the record of a continuing overload is updated (ms). */
export const OVERLOAD_REFRESH_MS = 30_000;

const OVERLOADS: Record<OverloadEvent["cause"], { problem: string; fix: Advice }> = {
  "endless-scripts": {
    problem: "scripts repeatedly blocked data nodes and had to be killed",
    fix: advise`fix the script, or add "-@scripting" to ${setting("security.application.commands")} and run ${APPLY_CONFIG}`,
  },
  "blocked-nodes": {
    problem:
      "long-running commands blocked data nodes while there was no master, so the nodes were restarted",
    fix: "stop the client that sends these commands",
  },
  "sentinel-memory": {
    problem: "a Sentinel used more than 512 MB, probably for the channel names of subscribers",
    fix: "stop the client whose subscriptions fill the Sentinel's memory (find it with CLIENT LIST TYPE pubsub on that Sentinel)",
  },
};

/** Describes a recorded overload for a finding or a log line. */
export function describeOverload({ cause, node }: OverloadEvent): string {
  return `${node === null ? "" : `${node}: `}${OVERLOADS[cause].problem}`;
}

/**
 * Returns true if the node's Lua script cache, which counts toward `maxmemory`, exceeds
 * `SCRIPT_CACHE_LIMIT_BYTES`.
 */
function hasLargeScriptCache({ scriptBytes }: RedisStatus): boolean {
  return (scriptBytes ?? 0) > SCRIPT_CACHE_LIMIT_BYTES;
}

/** Reports an application that overloads the cluster. All findings are errors, so that VedetteFindingError alerts the operator. */
export function checkApplicationOverload(view: SnapshotWithTopology): Finding[] {
  return [...checkRecordedOverloads(view), ...checkScriptCaches(view), ...checkSentinelLoad(view)];
}

function checkRecordedOverloads({ snapshot: { overloads, observedAt } }: SnapshotWithTopology): Finding[] {
  // The absolute value keeps a record from staying visible after the clock is set back.
  const recent = (overloads ?? []).filter(({ at }) => Math.abs(observedAt - at) < OVERLOAD_VISIBLE_MS);
  return recent.map((event) =>
    createFinding("APPLICATION_OVERLOAD", "error", event.node, {
      message: `${describeOverload(event)} (last seen ${new Date(event.at).toISOString()})`,
      action: OVERLOADS[event.cause].fix,
    }),
  );
}

function checkScriptCaches({ snapshot }: SnapshotWithTopology): Finding[] {
  return snapshot.nodes.filter(hasLargeScriptCache).map(({ node, scriptBytes }) =>
    createFinding("APPLICATION_OVERLOAD", "error", node, {
      message: `${node} caches ${formatBytes(scriptBytes ?? 0)} of Lua scripts (limit ${formatBytes(SCRIPT_CACHE_LIMIT_BYTES)}), which count toward maxmemory`,
      action: `run SCRIPT FLUSH on ${node}, and pass values to scripts as arguments instead of generating scripts`,
    }),
  );
}

function checkSentinelLoad({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const isExpected = getActiveOperation(snapshot.operation) !== null || snapshot.pause !== null;
  const hasOtherCause =
    isQuorumUnknown(snapshot) ||
    snapshot.sentinels.some(({ authError, foreignListener }) => authError || foreignListener !== null);
  if (topology.security.auth !== "acl" || isExpected || hasOtherCause) return [];
  if (!areSentinelsStalled(topology, snapshot)) return [];
  return [
    createFinding("SENTINELS_UNRESPONSIVE", "error", null, {
      message:
        "there is no master, and too many Sentinels are running but unresponsive or in TILT mode; clients may be flooding them with requests",
      action: "stop clients that flood the Sentinels, or block them with a firewall",
    }),
  ];
}

/** Reports data nodes and Sentinels that replied, and are close to `maxclients` or have reached it. */
export function checkClientCounts(view: SnapshotWithTopology): Finding[] {
  const { topology, snapshot } = view;
  return [...snapshot.nodes, ...snapshot.sentinels].filter(isNearMaxClients).map((server) => {
    const { node, clients, maxClients } = server;
    if (hasNoFreeSlot(server)) return createMaxClientsFinding(view, node);
    const groups = listLargestGroups(snapshot, node);
    return createFinding("CLIENT_LIMIT_NEAR", "warning", node, {
      message: `${node} has ${clients} clients, close to its limit of ${maxClients} (maxclients)${describeLargestGroups(groups)}`,
      action: getMaxClientsHint(topology, node, groups),
    });
  });
}

/**
 * Creates the finding for a node that has reached `maxclients`. It still serves existing connections,
 * including those of Sentinels and replicas, so no failover occurs.
 */
export function createMaxClientsFinding({ topology, snapshot }: SnapshotWithTopology, id: string): Finding {
  const node = findNode(topology, id);
  const maxClients = node === null ? undefined : getDirectiveValue(node, "maxclients");
  const groups = listLargestGroups(snapshot, id);
  return createFinding("CLIENT_LIMIT_REACHED", "error", id, {
    message: `${id} rejects new connections because it has reached its client limit${maxClients === undefined ? "" : ` (maxclients ${maxClients})`}${describeLargestGroups(groups)}`,
    action: getMaxClientsHint(topology, id, groups),
  });
}

function describeLargestGroups(groups: readonly ClientGroup[]): string {
  if (groups.length === 0) return "";
  return `; the largest ${groups.length === 1 ? "client is" : "clients are"} ${formatList(groups.map(describeClientGroup))}`;
}

function getMaxClientsHint(topology: Topology, id: NodeId, [largest]: readonly ClientGroup[]): Advice {
  const kind = findNode(topology, id)?.kind ?? "redis";
  // A Sentinel reads `maxclients` only at startup.
  const [limit, applyCommand] =
    kind === "redis"
      ? [setting("redis.config.maxclients"), APPLY_CONFIG]
      : [setting("sentinel.config.maxclients"), vedette`restart ${id}`];
  const cure =
    largest === undefined
      ? "close unneeded client connections"
      : advise`restart the client if it leaks connections, or shrink its pool (${getFindClientHint(topology, largest)})`;
  return advise`${cure}; to allow more, raise ${limit} in ${CONFIG_FILE} and run ${applyCommand} while some connection slots are free`;
}
