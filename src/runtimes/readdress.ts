import type { Address } from "../cluster/snapshot.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../topology/model.ts";
import { parseReplicaOf, formatEpochRecord, computeReachedEpoch } from "./records.ts";

/** A node and the address at which the others know it. */
export interface NodeAddress extends Address {
  id: NodeId;
}

/** A node's notes: its configuration and, if it is a Redis node, its role at the last start. */
export interface PersistedNodeState {
  conf: string | null;
  startRecord: string | null;
}

/** Lines in which Redis and Sentinel name others: `replicaof HOST PORT`, `sentinel known-replica NAME HOST PORT`, … */
const ADDRESS_DIRECTIVE_PATTERN =
  /^((?:replicaof|slaveof|sentinel (?:monitor|known-[a-z]+) \S+) )"?([^\s"]+)"? "?(\d+)"?/;
/** Both keep comments when they rewrite their configuration. */
const ADDRESS_COMMENT_PATTERN = /^# (\S+) is at (\S+) (\d+)$/;

/**
 * The memory of a stopped node, with every other node where the topology has it now: nodes are known by their names. What is
 * remembered of nodes that have left is dropped, and no address of theirs is taken for that of the node that has it now.
 *
 * @param placed where the nodes were when the cluster was last brought up
 */
export function rewriteNodeAddresses(
  topology: Topology,
  { conf, startRecord }: PersistedNodeState,
  lastAddresses: readonly NodeAddress[],
): PersistedNodeState {
  // The places in its own configuration win: whoever carried addresses over may have died before he came to the last configuration.
  const known = [...parseAddressComments(conf ?? ""), ...lastAddresses];
  // Of a cluster that Compose alone has started nobody has noted where it was: it is where it is.
  if (conf === null || known.length === 0) return { conf, startRecord };
  const lines = dedupeKnownNodes(
    conf.split("\n").flatMap((line) => rewriteAddressLine(topology, line, known) ?? []),
  );
  return {
    conf: withAddressComments(topology, lines.join("\n")),
    startRecord: startRecord === null ? null : toEpochOnlyStartRecord(conf, startRecord),
  };
}

/** Whether a configuration says of a node that it is elsewhere than the topology has it. */
export function hasOutdatedAddresses(topology: Topology, conf: string): boolean {
  return parseAddressComments(conf).some(({ id, host, port }) => {
    const node = findNode(topology, id);
    return node !== null && (node.host !== host || node.port !== port);
  });
}

/** A configuration that says where every node is now, of one that names the others there already. */
export function withAddressComments(topology: Topology, conf: string): string {
  const comments = listAllNodes(topology).map(({ id, host, port }) => `# ${id} is at ${host} ${port}`);
  return [...comments, ...conf.split("\n").filter((line) => !ADDRESS_COMMENT_PATTERN.test(line))].join("\n");
}

/**
 * A Sentinel has met nodes in both places that moved one after the other. It does not start with a node that is named twice
 * (createSentinelRedisInstance), and would have a master that is a replica to it as well follow itself (sentinelRefreshInstanceInfo).
 */
function dedupeKnownNodes(lines: readonly string[]): string[] {
  const parseAddress = (line: string) => ADDRESS_DIRECTIVE_PATTERN.exec(line)?.slice(2).join(" ");
  const master = lines.filter((line) => line.startsWith("sentinel monitor ")).map(parseAddress);
  const knownAddresses = new Set(master);
  return lines.filter((line) => {
    if (!line.startsWith("sentinel known-")) return true;
    const address = parseAddress(line);
    return !knownAddresses.has(address) && knownAddresses.add(address);
  });
}

/** Null for a line that says nothing any more. */
function rewriteAddressLine(topology: Topology, line: string, known: readonly NodeAddress[]): string | null {
  const [match = "", prefix = "", host = "", port] = ADDRESS_DIRECTIVE_PATTERN.exec(line) ?? [];
  if (prefix === "") return line;
  const rest = line.slice(match.length);
  const id = known.find((each) => each.host === host && each.port === Number(port))?.id;
  const node = id === undefined ? null : findNode(topology, id);
  if (node !== null) return `${prefix}${node.host} ${node.port}${rest}`;
  const isTaken = listAllNodes(topology).some((each) => each.host === host && each.port === Number(port));
  if (prefix.startsWith("sentinel known-")) return id !== undefined || isTaken ? null : line;
  return isTaken ? `${prefix}${id ?? "unknown"}.invalid ${port}${rest}` : line;
}

/** The same beside the configuration of before and beside the new one: the two cannot be replaced in one moment. */
export function toEpochOnlyStartRecord(conf: string, startRecord: string): string {
  const epoch = computeReachedEpoch(startRecord, parseReplicaOf(conf));
  return epoch === null ? startRecord : formatEpochRecord(epoch);
}

function parseAddressComments(conf: string): NodeAddress[] {
  return conf.split("\n").flatMap((line) => {
    const [, id, host, port] = ADDRESS_COMMENT_PATTERN.exec(line) ?? [];
    return id === undefined || host === undefined ? [] : [{ id, host, port: Number(port) }];
  });
}
