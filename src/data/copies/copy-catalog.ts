import { text } from "node:stream/consumers";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { SAFETY_COPY_ID_PATTERN } from "../../cluster/recovery/safety-copy-id.ts";
import { assessSafetyCopy, type AssessedSafetyCopy } from "../../cluster/recovery/safety-copy.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { listSafetyCopies, type StoredSafetyCopy } from "./stored-copies.ts";
import { MAX_AOF_MANIFEST_BYTES } from "../../redis/aof-manifest.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { RESTORE_RECORD } from "../../state/restore-record.ts";
import { assessCopyContents, findAofManifestFile, type CopyContents } from "./copy-contents.ts";

/** A safety copy with all that is known about it without loading it. */
export type CatalogedCopy = StoredSafetyCopy & AssessedSafetyCopy & CopyContents;

export interface SafetyCopyCatalog {
  /** Newest first. */
  copies: CatalogedCopy[];
  /** The nodes whose files cannot be read. They may have safety copies. */
  unknown: { node: NodeId; reason: string }[];
  /** True if a pending restore has set the earlier copies aside, so that they are not listed. */
  isRestorePending?: boolean;
}

/** Returns true if an ID names a safety copy, such as `20250102-030405-copy-redis-master`, rather than a backup. */
export function isSafetyCopyId(id: string): boolean {
  return SAFETY_COPY_ID_PATTERN.test(id);
}

/** Lists the safety copies of all data nodes. */
export async function readSafetyCopyCatalog(ctx: Context): Promise<SafetyCopyCatalog> {
  const results = await Promise.all(
    ctx.topology.redis.nodes.map(({ id: node }) =>
      readNodeCopies(ctx, node).then(
        (copies) => ({ copies, unknown: [] }),
        (error: unknown) => ({ copies: [], unknown: [{ node, reason: describeError(error) }] }),
      ),
    ),
  );
  return {
    copies: results.flatMap(({ copies }) => copies).toSorted((a, b) => b.createdAt - a.createdAt),
    unknown: results.flatMap(({ unknown }) => unknown),
    isRestorePending: (await ctx.runtime.store.read(RESTORE_RECORD)) !== null,
  };
}

/** Returns the safety copy with this ID. Throws if it does not exist, or if its node's files cannot be read. */
export async function findSafetyCopy(ctx: Context, id: string, action: string): Promise<CatalogedCopy> {
  const node = SAFETY_COPY_ID_PATTERN.exec(id)?.[1] ?? "";
  const copies = ctx.topology.redis.nodes.some((each) => each.id === node)
    ? await readNodeCopies(ctx, node).catch((cause: unknown) => {
        throw new VedetteError(`${action}: reading the safety copies of ${node}`, {
          cause,
          next: advise`the node's host, container or pod must be running; see ${vedette`status`}`,
        });
      })
    : [];
  const copy = copies.find((each) => each.id === id);
  if (copy !== undefined) return copy;
  throw new VedetteError(`${action}: ${ctx.topology.name} has no safety copy ${id}`, {
    next: advise`run ${vedette`backup list`} to list the safety copies`,
  });
}

/** Returns the safety copies among the IDs of a command line, which may also name backups. */
export function findSafetyCopies(
  ctx: Context,
  ids: readonly string[],
  action: string,
): Promise<CatalogedCopy[]> {
  return Promise.all([...new Set(ids)].filter(isSafetyCopyId).map((id) => findSafetyCopy(ctx, id, action)));
}

async function readNodeCopies({ runtime, topology }: Context, node: NodeId): Promise<CatalogedCopy[]> {
  const stored = await listSafetyCopies(runtime.data, node);
  const failovers = stored.length === 0 ? [] : await readFailoverLog(runtime.store);
  const incidents = (await runtime.store.read(INCIDENTS_RECORD)) ?? [];
  const copies = stored.map(async (copy) => {
    const file = findAofManifestFile(copy.files);
    const manifest =
      file === undefined
        ? null
        : await text(await runtime.data.read(node, `${copy.dir}/${file.name}`, 0, MAX_AOF_MANIFEST_BYTES));
    return {
      ...copy,
      ...assessSafetyCopy(copy, failovers, incidents, topology.lostWrites.keepMs),
      ...assessCopyContents(copy, manifest),
    };
  });
  return Promise.all(copies);
}
