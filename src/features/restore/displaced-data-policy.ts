import prettyBytes from "pretty-bytes";
import { formatList } from "../../cluster/cluster-view.ts";
import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import type { NodeId } from "../../config/topology.ts";
import type { DataDiskUsage, FileSizes } from "../../runtimes/interface/node-data.ts";
import type { PreviousData, RestoreRecord, RolledBackData } from "../../state/restore-record.ts";
import { selectLoadedFiles } from "./data-files.ts";

/** One data set that a restore or a rollback has set aside, as the nodes still have it. */
export interface DisplacedData {
  replacedBy: NonNullable<SafetyCopyLabel["replacedBy"]>;
  stamp: number;
  master: NodeId | null;
  /** The nodes that were in sync with the master, and whose files are complete. Best first. */
  currentNodes: readonly NodeId[];
  /** Each node's set-aside files, and the path from which it loaded its data; see `getStartupDataPath`. */
  nodes: readonly { id: NodeId; files: FileSizes; dataPath: string }[];
}

/** The set-aside files of one node that become one safety copy. */
export interface CopySource {
  node: NodeId;
  paths: string[];
}

/**
 * Selects the files that become safety copies, the best copy first. Of the nodes that shared the master's replication
 * history, two are enough to survive the loss of a disk. Any other node may have other writes, in its AOF or in its RDB file.
 */
export function selectCopySources({ master, currentNodes, nodes }: DisplacedData): CopySource[] {
  const listLoaded = ({ files, dataPath }: DisplacedData["nodes"][number]): string[] =>
    Object.keys(selectLoadedFiles(files, dataPath));
  const best = currentNodes
    .flatMap((id) => nodes.filter((node) => node.id === id))
    .filter((node) => listLoaded(node).length > 0)
    .slice(0, 2);
  const others = nodes
    .filter(({ id }) => best.length === 0 || !currentNodes.includes(id))
    .toSorted((a, b) => Number(b.id === master) - Number(a.id === master))
    .flatMap((node) => {
      const loaded = listLoaded(node);
      const unloaded = Object.keys(node.files).filter((path) => !loaded.includes(path));
      const lastWrites = unloaded.filter((path) => /^[^/]+\/temp-[^/]*\.incr$/.test(path));
      const rdbFiles = unloaded.filter((path) => /^(?!temp-)[^/]+\.rdb$/.test(path));
      return [[...loaded, ...lastWrites], ...rdbFiles.map((path) => [path])].map((paths) => ({
        node: node.id,
        paths,
      }));
    });
  const first = best.map((node) => ({ node: node.id, paths: listLoaded(node) }));
  return [...first, ...others].filter(({ paths }) => paths.length > 0);
}

/**
 * Returns an unused name for a safety copy. A running node names its own copies after the present second, so this is an
 * earlier one.
 *
 * @param used the paths below the node's `held/copies`
 * @param now Unix time in ms
 */
export function chooseCopyName(used: readonly string[], now: number): string {
  const taken = new Set(used.map((path) => Number.parseInt(path, 10)));
  let second = Math.floor(now / 1000) - 2;
  while (taken.has(second)) second -= 1;
  return String(second);
}

/** Returns true if a rollback that begins in this phase replaces data that clients may have written to. */
export function mayHaveNewWrites({ phase, rolledBackData }: RestoreRecord): boolean {
  return ["start", "done", "rollback-start"].includes(phase) || rolledBackData.length > 0;
}

/**
 * Returns the record's data sets with the one that this rollback must set aside, if any.
 *
 * @param observed the present state of the nodes. The master may have changed since an interruption.
 * @param now Unix time in ms
 */
export function planRolledBackData(
  { phase, stamp, rolledBackData }: RestoreRecord,
  observed: Pick<RolledBackData, "master" | "currentNodes" | "dataPaths">,
  now: number,
): RolledBackData[] {
  if (phase === "aside" || phase === "install" || phase === "rollback")
    return rolledBackData.map((each) => (each.isMoved ? each : { ...each, ...observed }));
  const lastStamp = rolledBackData.at(-1)?.stamp ?? stamp;
  return [...rolledBackData, { stamp: Math.max(now, lastStamp + 1), ...observed, isMoved: false }];
}

/**
 * Returns why a disk has no room for a rollback that keeps the current data, or null. The master copies its previous files,
 * except for RDB files, which it links. The full resync of each replica writes an RDB file and a new AOF.
 */
export function findRollbackSpaceProblem(
  { files }: Pick<PreviousData, "files">,
  master: NodeId,
  usages: ReadonlyMap<NodeId, Pick<DataDiskUsage, "disk" | "freeBytes">>,
): string | null {
  const sizes = Object.entries(files[master] ?? {});
  const sumBytes = (entries: typeof sizes): number => entries.reduce((sum, [, bytes]) => sum + bytes, 0);
  const getNeededBytes = (id: NodeId): number =>
    id === master ? sumBytes(sizes.filter(([path]) => !path.endsWith(".rdb"))) : 2 * sumBytes(sizes);
  for (const { disk, freeBytes } of usages.values()) {
    const nodes = [...usages].flatMap(([id, usage]) => (usage.disk === disk ? [id] : []));
    const needed = nodes.reduce((sum, id) => sum + getNeededBytes(id), 0);
    if (freeBytes < needed)
      return `the disk of ${formatList(nodes)} has ${prettyBytes(freeBytes)} free, but the previous data needs ${prettyBytes(needed)} next to the current data`;
  }
  return null;
}
