import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { formatSize } from "../../base/units.ts";
import type { Topology } from "../../config/topology.ts";
import { getFindClientHint } from "../checks/activity-checks.ts";
import { getKeyGroupCure } from "../key-groups/key-group-cure.ts";
import { findMemoryCulprits, type MemoryCulprit } from "./memory-culprits.ts";
import { describeMemoryHolders } from "./memory-holders.ts";
import {
  getMasterMemory,
  hasDataChanged,
  hasHistoryChanged,
  type MasterMemoryUsage,
} from "./memory-usage.ts";
import type { ClientGroup } from "./node-activity-report.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

/** The usage fluctuates around `maxmemory` while writes fail or keys are evicted. */
const AT_LIMIT_FRACTION = 0.98;
/** An idle connection takes less than this, in bytes. */
const MAX_IDLE_CONNECTION_BYTES = 64 * 1024;

/** Returns what to do about a master that is running out of memory. Every command in it works at `maxmemory`. */
export function getMemoryCure(topology: Topology, snapshot: Snapshot): Advice {
  const [culprit] = findMemoryCulprits(snapshot);
  const memory = getMasterMemory(snapshot);
  const raise = advise`raise maxmemory in ${CONFIG_FILE} and run ${APPLY_CONFIG}`;
  if (culprit === undefined || memory === null) return advise`see ${vedette`top`}; to gain room, ${raise}`;
  const cure = getCulpritCure(topology, snapshot, memory, culprit);
  const policy = snapshot.nodes.find(({ node }) => node === memory.node)?.evictionPolicy ?? "";
  const isAtLimit = memory.maxBytes > 0 && memory.usedBytes >= AT_LIMIT_FRACTION * memory.maxBytes;
  // The other cures free the memory without a write.
  const needsWrites = culprit.kind === "keys" || culprit.kind === "unexplained";
  if (!isAtLimit || !needsWrites || policy.startsWith("allkeys-"))
    return advise`${cure}; to gain time, ${raise}`;
  return advise`first ${raise}, because workers and other clients need room to write; then ${cure}`;
}

function getCulpritCure(
  topology: Topology,
  snapshot: Snapshot,
  memory: MasterMemoryUsage,
  { kind, group, client = null }: MemoryCulprit,
): Advice {
  if (group !== null) return getKeyGroupCure(group);
  const { node, maxBytes } = memory;
  const where = advise`(${locateClient(topology, client, kind !== "clients")})`;
  switch (kind) {
    case "clients":
      return advise`${getBufferCure(client)} ${where}`;
    case "subscriptions":
      return advise`restart the client ${where}, and make it unsubscribe from the channels that it no longer needs`;
    case "watchedKeys":
      return advise`restart the client ${where}, and make it end each WATCH with EXEC or UNWATCH`;
    case "blockingKeys":
      return advise`stop the client ${where}, and make it wait for fewer keys`;
    case "tracking":
      return getTrackingCure(topology, { node, role: "master" }, client);
    case "scripts":
      return advise`pass values to scripts as arguments, then run ${vedette`connect ${node} -- SCRIPT FLUSH`}`;
    case "functions":
      return advise`list the libraries with ${vedette`connect ${node} -- FUNCTION LIST`}, and remove the unused ones with FUNCTION DELETE`;
    case "replicas":
      return advise`find the replica that lags with ${vedette`status`}`;
    case "backlog":
      return advise`lower ${setting("redis.config.repl-backlog-size")} to ${formatSize(Math.floor(maxBytes / 4))} or less and run ${APPLY_CONFIG}`;
    case "keys":
    case "unexplained":
      return adviseOnUnexplainedMemory(topology, snapshot, memory);
  }
}

/** Returns the cure for a large `CLIENT TRACKING` table, which remains after its client has disconnected. */
export function getTrackingCure(
  topology: Topology,
  { node, role }: Pick<RedisStatus, "node" | "role">,
  client: ClientGroup | null,
): Advice {
  const where = client === null ? "" : advise` (${locateClient(topology, client, true)})`;
  const switchover = role === "master" ? advise`${vedette`switchover`} and ` : "";
  return advise`stop the client that uses CLIENT TRACKING${where}, then run ${switchover}${vedette`restart ${node}`}`;
}

function locateClient(topology: Topology, client: ClientGroup | null, isHolder: boolean): Advice {
  if (client === null) return advise`${vedette`top --json`} lists what each client holds`;
  const address = isHolder || client.queuedCommands > 0 ? client.holderAddress : null;
  return getFindClientHint(topology, { ...client, address: address ?? client.address });
}

function getBufferCure(client: ClientGroup | null): string {
  if (client === null) return "find the clients with large buffers or many connections";
  if (client.bufferBytes < MAX_IDLE_CONNECTION_BYTES * client.count)
    return "restart the client, and make it open fewer connections";
  if (client.queuedCommands > 0) return "stop the client, and make it send shorter transactions";
  return "stop the client, and make it read its replies or send smaller requests";
}

/** Names what neither `INFO` nor the census measures. None of it is known to be the cause, so there is no cure. */
function adviseOnUnexplainedMemory(
  { engine }: Topology,
  snapshot: Snapshot,
  memory: MasterMemoryUsage,
): Advice {
  const census = snapshot.keyCensus ?? null;
  if (census?.stopReason !== null || hasDataChanged(memory, census) || hasHistoryChanged(memory, census))
    return advise`count the keys now with ${vedette`top --census`}`;
  const names = describeMemoryHolders(snapshot, memory)
    .filter(({ kind }) => !["clients", "scripts", "functions"].includes(kind))
    .filter(({ kind }) => memory.overhead[kind] >= memory.usedBytes / 100)
    .map(({ name }) => `the names in ${name}, `);
  // Valkey 9.1 reports about 1 MB for a subscriber that has not read 29 messages of that size.
  if (engine === "valkey") names.push("large messages that a slow subscriber has not read, ");
  return advise`see ${vedette`connect ${memory.node} -- MEMORY STATS`}: the cause is unknown, and nothing measures ${names.join("")}the ACL log, the indexes of modules, or a few huge elements in a large collection`;
}
