import { foreignCure, foreignNodes, foreignSentence } from "../../cluster/foreign.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "../../cluster/snapshot.ts";
import { nameAt, whyNoMaster } from "../../cluster/view.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId, Topology } from "../../topology/model.ts";

/** A node to connect to, and what it is at this moment, as a sentence. */
export interface Chosen {
  node: NodeId;
  host: string;
  port: number;
  /** `redis-slave-1 is master now, at 127.0.0.1:6380` */
  sentence: string;
}

/** The node that a person wants to speak with: by its name, or whichever has the role now. */
export type NodeRequest = { node: NodeId } | { role: "master" | "replica" };

/** Throws when nobody has that role, or when the node does not answer. */
export function chooseNode(topology: Topology, snapshot: Snapshot, request: NodeRequest): Chosen {
  const seen = requested(snapshot, request);
  const { node, host, port } = seen;
  const at = `${host}:${port}`;
  if (!answers(seen)) {
    const why = seen.authError ? "it rejects the password of this cluster" : (seen.reason ?? "it is down");
    throw new VedetteError(`connecting to ${node} at ${at}: ${why}`, { next: nextStep(seen) });
  }
  return { node, host, port, sentence: `${node} ${whatNow(topology, snapshot, seen)}, at ${at}` };
}

function requested(snapshot: Snapshot, request: NodeRequest): RedisSeen | SentinelSeen {
  if ("role" in request) return request.role === "master" ? namedMaster(snapshot) : bestReplica(snapshot);
  const seen = [...snapshot.nodes, ...snapshot.sentinels].find(({ node }) => node === request.node);
  if (seen === undefined) throw new VedetteError(`connecting to ${request.node}: there is no such node`);
  return seen;
}

function namedMaster(snapshot: Snapshot): RedisSeen {
  const found = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  if (found !== undefined) return found;
  throw new VedetteError(`connecting to the master of ${snapshot.cluster}: ${whyNoMaster(snapshot)}`, {
    next: "type `vedette status` to see why",
  });
}

/** The linked replica that lags least, by bytes and then by when it last heard from its master. */
function bestReplica(snapshot: Snapshot): RedisSeen {
  const { nodes, cluster } = snapshot;
  const far = Number.MAX_SAFE_INTEGER;
  const [best] = nodes
    .filter(({ state, role, link }) => state === "up" && role === "replica" && link === "up")
    .toSorted(
      (a, b) => (a.lagBytes ?? far) - (b.lagBytes ?? far) || (a.lagSeconds ?? far) - (b.lagSeconds ?? far),
    );
  if (best !== undefined) return best;
  const others = foreignNodes(snapshot);
  const why = others.length > 0 ? foreignSentence(others) : "none is linked to its master";
  throw new VedetteError(`connecting to a replica of ${cluster}: ${why}`, {
    next: "type `vedette status` to see why, or name a node: `vedette connect NODE`",
  });
}

function answers(seen: RedisSeen | SentinelSeen): boolean {
  if ("up" in seen) return seen.up;
  return seen.state === "up" || seen.state === "loading";
}

function nextStep({ node, authError, pid, foreign }: RedisSeen | SentinelSeen): string {
  if (foreign !== null) return foreignCure(foreign);
  if (authError)
    return "the node runs with another password than security of vedette.yaml says: vedette restart --all-at-once has all nodes take it";
  return pid === null ? `start it with \`vedette start ${node}\`` : `look at \`vedette logs ${node}\``;
}

function whatNow(topology: Topology, snapshot: Snapshot, seen: RedisSeen | SentinelSeen): string {
  if ("up" in seen) {
    const named = seen.master === null ? "nobody" : nameAt(topology, seen.master);
    return `is a Sentinel and names ${named} as master`;
  }
  if (seen.state === "loading") return "reads its data set";
  if (seen.role === "replica") return `is a replica now${ofWhom(topology, seen)}`;
  if (seen.fenced) return "is master now, but refuses writes until the Sentinels confirm it";
  return snapshot.master?.node === seen.node
    ? "is master now"
    : "calls itself master, but the Sentinels do not name it";
}

function ofWhom(topology: Topology, { follows, link, lagBytes }: RedisSeen): string {
  const master = follows === null ? "" : ` of ${nameAt(topology, follows)}`;
  if (link !== "up") return `${master} (link ${link ?? "unknown"})`;
  return `${master} (${lagBytes === null ? "linked" : `${lagBytes} bytes behind`})`;
}
