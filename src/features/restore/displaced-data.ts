import { basename } from "node:path/posix";
import { VedetteError } from "../../base/errors.ts";
import { SAFETY_COPY_KEEP_MS } from "../../cluster/recovery/safety-copy.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { formatReplacedDataLabel, identifyCopy } from "../../data/copies/stored-copies.ts";
import {
  getTaskHardLinkDir,
  type FileSizes,
  type SafetyCopyFile,
} from "../../runtimes/interface/node-data.ts";
import type { RestoreRecord } from "../../state/restore-record.ts";
import { getStartupDataPath, selectLoadedFiles } from "./data-files.ts";
import { chooseCopyName, selectCopySources, type DisplacedData } from "./displaced-data-policy.ts";
import { listIntactNodes } from "./rollback-source.ts";

const COPIES_PREFIX = `${getTaskHardLinkDir("copies")}/`;

/** A safety copy that a commit or a rollback has created. `expiresAt` is ISO 8601 in UTC. */
export interface DisplacedDataCopy {
  id: string;
  /** The operation that replaced this data. The copy has the data from before it. */
  replacedBy: DisplacedData["replacedBy"];
  expiresAt: string;
}

/**
 * Hard-links the data that a restore and its rollbacks have set aside into safety copies, and returns the nodes' earlier safety
 * copies to their place. The set-aside data can then be deleted. It can be repeated after an interruption.
 *
 * @param nodes the nodes whose data from before the restore is to be deleted
 * @returns the new copies: those of the latest data set first, and its best copy first
 */
export async function keepDisplacedData(
  ctx: Context,
  record: RestoreRecord,
  nodes: readonly NodeId[],
): Promise<DisplacedDataCopy[]> {
  const dataSets = await readDisplacedData(ctx, record, nodes);
  const sources = dataSets.flatMap((set) => selectCopySources(set).map((source) => ({ set, ...source })));
  const copies: DisplacedDataCopy[] = [];
  for (const { id } of ctx.topology.redis.nodes) {
    const files = dataSets.flatMap((set) => planEarlierCopyLinks(set, id));
    const present = listCopyPaths(await ctx.runtime.data.listFileSizes(id, null));
    for (const [rank, { set, node, paths }] of sources.entries()) {
      if (node !== id) continue;
      const name = chooseCopyName([...present, ...files.map(({ path }) => path)], ctx.clock.now());
      // The label comes first, because a copy without one would never expire.
      const label = formatReplacedDataLabel(id === set.master ? "master" : "replica", set.replacedBy);
      files.push(
        { path: `${name}.label`, content: { text: label } },
        ...paths.map((path) => toLink(set, path, `${name}/${basename(path)}`)),
      );
      const copy = identifyCopy(id, name);
      const expiresAt = new Date(copy.createdAt + SAFETY_COPY_KEEP_MS).toISOString();
      copies[rank] = { id: copy.id, replacedBy: set.replacedBy, expiresAt };
    }
    if (files.length === 0) continue;
    await ctx.runtime.data.addSafetyCopyFiles(id, files).catch((cause: unknown) => {
      throw new VedetteError(`keeping the set-aside data of ${id} as a safety copy`, {
        cause,
        next: "nothing was deleted; if the disk is full, free a few kilobytes, and run the command again",
      });
    });
  }
  return copies;
}

/** Lists the set-aside data sets, the latest first. */
async function readDisplacedData(
  { topology, runtime }: Context,
  { stamp, oldDataPaths, previousData, previousMaster, rolledBackData }: RestoreRecord,
  nodes: readonly NodeId[],
): Promise<DisplacedData[]> {
  const readNodes = (
    setAsideAt: number,
    dataPaths: Record<NodeId, string>,
  ): Promise<DisplacedData["nodes"]> =>
    Promise.all(
      topology.redis.nodes.map(async ({ id, directives }) => ({
        id,
        files: await runtime.data.listFileSizes(id, setAsideAt),
        dataPath: dataPaths[id] ?? getStartupDataPath(directives),
      })),
    );
  const previous = (await readNodes(stamp, oldDataPaths)).filter(({ id }) => nodes.includes(id));
  const loaded = Object.fromEntries(
    previous.map(({ id, files, dataPath }) => [id, selectLoadedFiles(files, dataPath)]),
  );
  const intactNodes = previousData === null ? [] : listIntactNodes(previousData, loaded);
  const currentNodes = previousData?.currentNodes.filter((id) => intactNodes.includes(id)) ?? [];
  const dataSets: DisplacedData[] = [
    { replacedBy: "restore", stamp, master: previousMaster, currentNodes, nodes: previous },
  ];
  for (const each of rolledBackData)
    dataSets.unshift({
      replacedBy: "rollback",
      stamp: each.stamp,
      master: each.master,
      currentNodes: each.currentNodes,
      nodes: await readNodes(each.stamp, each.dataPaths),
    });
  return dataSets;
}

function planEarlierCopyLinks(set: DisplacedData, node: NodeId): SafetyCopyFile[] {
  const paths = listCopyPaths(set.nodes.find(({ id }) => id === node)?.files ?? {});
  // A running node may drop such a copy as soon as it sees the label, so the labels come last.
  const isLabel = (path: string) => Number(path.endsWith(".label"));
  return paths
    .toSorted((a, b) => isLabel(a) - isLabel(b))
    .map((path) => toLink(set, COPIES_PREFIX + path, path));
}

function listCopyPaths(files: FileSizes): string[] {
  return Object.keys(files).flatMap((path) =>
    path.startsWith(COPIES_PREFIX) ? path.slice(COPIES_PREFIX.length) : [],
  );
}

function toLink({ stamp }: DisplacedData, source: string, path: string): SafetyCopyFile {
  return { path, content: { link: `aside-${stamp}/${source}` } };
}
