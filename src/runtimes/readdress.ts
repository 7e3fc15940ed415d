import type { Address } from "../cluster/snapshot.ts";
import { allNodes, findNode, type NodeId, type Topology } from "../topology/model.ts";
import { followed, formatEpochRecord, livedEpoch } from "./records.ts";

/** A node and the address at which the others know it. */
export interface Placed extends Address {
  id: NodeId;
}

/** A node's notes: its configuration and, if it is a Redis node, its role at the last start. */
export interface Memory {
  conf: string | null;
  started: string | null;
}

/** Lines in which Redis and Sentinel name others: `replicaof HOST PORT`, `sentinel known-replica NAME HOST PORT`, … */
const NAMED = /^((?:replicaof|slaveof|sentinel (?:monitor|known-[a-z]+) \S+) )"?([^\s"]+)"? "?(\d+)"?/;
/** Both keep comments when they rewrite their configuration. */
const PLACE = /^# (\S+) is at (\S+) (\d+)$/;

/**
 * The memory of a stopped node, with every other node where the topology has it now: nodes are known by their names. What is
 * remembered of nodes that have left is dropped, and no address of theirs is taken for that of the node that has it now.
 *
 * @param placed where the nodes were when the cluster was last brought up
 */
export function readdressed(
  topology: Topology,
  { conf, started }: Memory,
  placed: readonly Placed[],
): Memory {
  // The places in its own configuration win: whoever carried addresses over may have died before he came to the last configuration.
  const known = [...placesIn(conf ?? ""), ...placed];
  // Of a cluster that Compose alone has started nobody has noted where it was: it is where it is.
  if (conf === null || known.length === 0) return { conf, started };
  const lines = eachOnce(conf.split("\n").flatMap((line) => withPlaceNow(topology, line, known) ?? []));
  return {
    conf: withPlaces(topology, lines.join("\n")),
    started: started === null ? null : startedAnywhere(conf, started),
  };
}

/** Whether a configuration says of a node that it is elsewhere than the topology has it. */
export function hasOtherPlaces(topology: Topology, conf: string): boolean {
  return placesIn(conf).some(({ id, host, port }) => {
    const node = findNode(topology, id);
    return node !== null && (node.host !== host || node.port !== port);
  });
}

/** A configuration that says where every node is now, of one that names the others there already. */
export function withPlaces(topology: Topology, conf: string): string {
  const places = allNodes(topology).map(({ id, host, port }) => `# ${id} is at ${host} ${port}`);
  return [...places, ...conf.split("\n").filter((line) => !PLACE.test(line))].join("\n");
}

/**
 * A Sentinel has met nodes in both places that moved one after the other. It does not start with a node that is named twice
 * (createSentinelRedisInstance), and would have a master that is a replica to it as well follow itself (sentinelRefreshInstanceInfo).
 */
function eachOnce(lines: readonly string[]): string[] {
  const addressIn = (line: string) => NAMED.exec(line)?.slice(2).join(" ");
  const master = lines.filter((line) => line.startsWith("sentinel monitor ")).map(addressIn);
  const met = new Set(master);
  return lines.filter((line) => {
    if (!line.startsWith("sentinel known-")) return true;
    const address = addressIn(line);
    return !met.has(address) && met.add(address);
  });
}

/** Null for a line that says nothing any more. */
function withPlaceNow(topology: Topology, line: string, known: readonly Placed[]): string | null {
  const [all = "", before = "", host = "", port] = NAMED.exec(line) ?? [];
  if (before === "") return line;
  const rest = line.slice(all.length);
  const id = known.find((each) => each.host === host && each.port === Number(port))?.id;
  const node = id === undefined ? null : findNode(topology, id);
  if (node !== null) return `${before}${node.host} ${node.port}${rest}`;
  const isTaken = allNodes(topology).some((each) => each.host === host && each.port === Number(port));
  if (before.startsWith("sentinel known-")) return id !== undefined || isTaken ? null : line;
  return isTaken ? `${before}${id ?? "unknown"}.invalid ${port}${rest}` : line;
}

/** The same beside the configuration of before and beside the new one: the two cannot be replaced in one moment. */
export function startedAnywhere(conf: string, started: string): string {
  const epoch = livedEpoch(started, followed(conf));
  return epoch === null ? started : formatEpochRecord(epoch);
}

function placesIn(conf: string): Placed[] {
  return conf.split("\n").flatMap((line) => {
    const [, id, host, port] = PLACE.exec(line) ?? [];
    return id === undefined || host === undefined ? [] : [{ id, host, port: Number(port) }];
  });
}
