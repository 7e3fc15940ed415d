import type { RedisSeen, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";

/** Where a backup is taken from, and why there. */
export interface BackupSource {
  node: NodeId;
  role: "master" | "replica";
  lagBytes: number | null;
  why: string;
}

/**
 * The replica with a link to its master that is least behind; only without any the master, whose fork and saving every
 * client would feel. Null when there is neither.
 */
export function chooseSource(snapshot: Snapshot): BackupSource | null {
  const lag = ({ lagBytes }: RedisSeen) => lagBytes ?? Number.MAX_SAFE_INTEGER;
  const linked = snapshot.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && node.link === "up",
  );
  const [best] = linked.toSorted((a, b) => lag(a) - lag(b));
  if (best !== undefined)
    return sourceOf(best, "replica", `the most caught-up replica (${behind(best.lagBytes)})`);
  const master = snapshot.nodes.find((node) => node.node === snapshot.master?.node && node.role === "master");
  if (master?.state !== "up") return null;
  return sourceOf(master, "master", "the master, since no replica has a link to it");
}

/** The node that somebody asked for; null when it cannot give a whole data set now. */
export function askedSource(snapshot: Snapshot, id: NodeId): BackupSource | null {
  const node = snapshot.nodes.find((each) => each.node === id);
  if (node?.state !== "up" || node.role === null) return null;
  if (node.role === "replica" && node.link !== "up") return null;
  return sourceOf(node, node.role, "asked for");
}

function sourceOf(node: RedisSeen, role: "master" | "replica", why: string): BackupSource {
  return { node: node.node, role, lagBytes: role === "master" ? 0 : node.lagBytes, why };
}

function behind(bytes: number | null): string {
  return bytes === null ? "how far it is behind is unknown" : `${bytes} bytes behind`;
}
