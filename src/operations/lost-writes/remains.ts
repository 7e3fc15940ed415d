import type { RedisSeen, Snapshot } from "../../cluster/snapshot.ts";
import { isSought, isTold, readPartings, streamOf, type Parting } from "../../runtimes/lost-writes.ts";
import { heldDir, type DataFile } from "../../runtimes/node-data.ts";
import type { RedisNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";

/** The remains of a node's last writes as master. */
export interface Remains {
  node: RedisNode;
  parting: Parting;
  /** Its append-only files as they were, under their own names; `held` are the names of all that is to be released with them. */
  files: readonly DataFile[];
  held: readonly string[];
  /** `EPOCH.` before the names of `files`, as they are held. */
  prefix: string;
  /** False: it went on where it was, in the history of its successor, and had nothing of its own. */
  copied: boolean;
}

/**
 * Whether an old master has copied the data of another one since; null while nobody can tell. One that can go on where it was keeps
 * the name of its history as the second one (replicationCacheMasterUsingMyself), one that copies forgets it
 * (replicationAttachToNewMaster).
 */
export function hasCopied(parting: Parting, seen: RedisSeen | undefined): boolean | null {
  if (parting.copied !== null) return parting.copied;
  if (seen?.role !== "replica" || seen.link !== "up" || !seen.replId2) return null;
  return parting.replId === null ? /^0+$/.test(seen.replId2) : seen.replId2 !== parting.replId;
}

/** Of all nodes that can be asked and have come so far that nothing more is added to it. */
export async function findRemains(ctx: Context, snapshot: Snapshot): Promise<Remains[]> {
  const partings = await readPartings(ctx.runtime.store);
  const found: Remains[] = [];
  for (const node of ctx.topology.redis.nodes) {
    const seen = snapshot.nodes.find((each) => each.node === node.id);
    if (seen?.state !== "up") continue;
    const own = partings.filter(({ from, to }) => from === node.id || to === node.id);
    const groups = byEpoch(await ctx.runtime.data.list(node.id, heldDir("lost-writes")));
    const takenBy = new Map<Parting, number[]>();
    for (const epoch of groups.keys()) {
      // The one that was held while its failover was under way has the epoch before it.
      const left = own.findLast((each) => each.from === node.id && each.epoch <= epoch + 1);
      const parting = left ?? unknownParting(ctx, snapshot, node);
      takenBy.set(parting, [...(takenBy.get(parting) ?? []), epoch]);
    }
    for (const parting of own)
      if (parting.from === node.id && !takenBy.has(parting) && (await leavesMemory(ctx, node, parting)))
        takenBy.set(parting, []);
    for (const [parting, epochs] of takenBy) {
      if (own.includes(parting) && isSought(parting, ctx.clock.now())) continue;
      const isLast = parting === own.at(-1) || !own.includes(parting);
      // A node that was promoted again has followed in between, though nobody may have looked then.
      const copied = hasCopied(parting, isLast ? seen : undefined) ?? (isLast ? null : true);
      if (copied === null) continue;
      // A node that was ended before it followed was held twice: with the same files. The manifest is set aside last.
      const isWhole = (epoch: number) => groups.get(epoch)?.some(({ name }) => name.endsWith(".manifest"));
      const first = epochs.toSorted((a, b) => a - b).find(isWhole);
      if (first === undefined && epochs.length > 0) continue;
      const held = epochs.flatMap((epoch) => (groups.get(epoch) ?? []).map(({ held: name }) => name));
      found.push({ node, parting, files: groups.get(first ?? -1) ?? [], held, prefix: `${first}.`, copied });
    }
  }
  return found;
}

async function leavesMemory(
  { runtime: { store } }: Context,
  node: RedisNode,
  parting: Parting,
): Promise<boolean> {
  if (await isTold(store, parting)) return false;
  return (await streamOf(store, parting).exists()) || (!node.appendOnly && parting.gone > 0);
}

function byEpoch(files: readonly DataFile[]): Map<number, (DataFile & { held: string })[]> {
  const groups = new Map<number, (DataFile & { held: string })[]>();
  for (const file of files) {
    const [, epoch, name] = /^(\d+)\.(.+)$/.exec(file.name) ?? [];
    if (epoch === undefined || name === undefined) continue;
    groups.set(Number(epoch), [...(groups.get(Number(epoch)) ?? []), { ...file, name, held: file.name }]);
  }
  return groups;
}

/** Nobody was there to note where the histories parted. */
function unknownParting({ clock }: Context, { epoch, master }: Snapshot, { id }: RedisNode): Parting {
  const unknown = { offset: -1, place: null, around: null, ending: [], db: null };
  return {
    epoch: epoch ?? 0,
    from: id,
    to: master?.node ?? id,
    at: clock.now(),
    ...unknown,
    gone: 0,
    replId: null,
    copied: null,
  };
}
