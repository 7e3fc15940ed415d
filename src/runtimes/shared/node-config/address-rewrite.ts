import type { Address } from "../../../cluster/snapshot.ts";
import { listAllNodes, findNode, type NodeId, type Topology } from "../../../config/topology.ts";
import {
  parseReplicaOf,
  formatEpochOnlyStartRecord,
  computeReachedEpoch,
} from "../../interface/node-records.ts";

/** A node ID with the address by which the other nodes know it. */
export interface NodeAddress extends Address {
  id: NodeId;
}

/**
 * A node's persisted state: its configuration and, for a Redis node, the record of its role at the last
 * start.
 */
export interface NodeConfAndStartRecord {
  conf: string | null;
  startRecord: string | null;
}

/**
 * Matches the directives that contain another node's address, such as `replicaof HOST PORT` and
 * `sentinel known-replica NAME HOST PORT`.
 */
const ADDRESS_DIRECTIVE_PATTERN =
  /^((?:replicaof|slaveof|sentinel (?:monitor|known-[a-z]+) \S+) )"?([^\s"]+)"? "?(\d+)"?/;
/**
 * Matches the comment that records a node's address. Redis and Sentinel preserve comments when they rewrite
 * their configuration.
 */
const ADDRESS_COMMENT_PATTERN = /^# (\S+) is at (\S+) (\d+)$/;

/**
 * Returns a stopped node's persisted state with every other node's address updated to the current topology.
 * Nodes are matched by name. Entries for removed nodes are dropped, so that their address is not attributed
 * to the node that uses it now.
 *
 * @param lastAddresses the node addresses when the cluster was last started
 */
export function rewriteNodeAddresses(
  topology: Topology,
  { conf, startRecord }: NodeConfAndStartRecord,
  lastAddresses: readonly NodeAddress[],
): NodeConfAndStartRecord {
  // The addresses recorded in this configuration take precedence, because an earlier rewrite may have been
  // interrupted before it reached every node.
  const known = [...parseAddressComments(conf ?? ""), ...lastAddresses];
  // A cluster that was started only by Compose has no recorded addresses, so assume that it has not moved.
  if (conf === null || known.length === 0) return { conf, startRecord };
  const lines = dedupeKnownNodes(
    conf.split("\n").flatMap((line) => rewriteAddressLine(topology, line, known) ?? []),
  );
  return {
    conf: withAddressComments(topology, lines.join("\n")),
    startRecord: startRecord === null ? null : toEpochOnlyStartRecord(conf, startRecord),
  };
}

/** Returns true if a configuration records an address for any node that differs from the topology. */
export function hasOutdatedAddresses(topology: Topology, conf: string): boolean {
  return parseAddressComments(conf).some(({ id, host, port }) => {
    const node = findNode(topology, id);
    return node !== null && (node.host !== host || node.port !== port);
  });
}

/** Returns true if a configuration records the address of a node that is no longer in the topology. */
export function hasRemovedNodes(topology: Topology, conf: string): boolean {
  return parseAddressComments(conf).some(({ id }) => findNode(topology, id) === null);
}

/**
 * Returns the configuration with comments that record each node's current address. Its directives must
 * already use those addresses.
 */
export function withAddressComments(topology: Topology, conf: string): string {
  const comments = listAllNodes(topology).map(({ id, host, port }) => `# ${id} is at ${host} ${port}`);
  return [...comments, ...conf.split("\n").filter((line) => !ADDRESS_COMMENT_PATTERN.test(line))].join("\n");
}

/**
 * Removes duplicate `sentinel known-*` lines. If nodes moved one at a time, a Sentinel knows them at both
 * addresses. It refuses to start with a duplicate (`createSentinelRedisInstance`), and would make a master
 * that is also listed as a replica replicate from itself (`sentinelRefreshInstanceInfo`).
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

/** Returns the line with its address updated, or null if the line is obsolete. */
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

/**
 * Converts a start record to a form that gives the same epoch with the old and the new configuration, because
 * the two files cannot be replaced atomically.
 */
export function toEpochOnlyStartRecord(conf: string, startRecord: string): string {
  const epoch = computeReachedEpoch(startRecord, parseReplicaOf(conf));
  return epoch === null ? startRecord : formatEpochOnlyStartRecord(epoch);
}

/**
 * Returns the node addresses that `withAddressComments` has recorded in the first lines of a configuration. A client can add
 * such a comment further down (assets/lib/rebuild-config.sh).
 */
export function parseAddressComments(conf: string): NodeAddress[] {
  const addresses: NodeAddress[] = [];
  for (const line of conf.split("\n")) {
    const [, id, host, port] = ADDRESS_COMMENT_PATTERN.exec(line) ?? [];
    if (id === undefined || host === undefined) break;
    addresses.push({ id, host, port: Number(port) });
  }
  return addresses;
}
