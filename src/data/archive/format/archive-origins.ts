import { advise, setting, vedette, type Advice } from "../../../base/remedy.ts";
import {
  formatOriginName,
  isBackupOwnedBy,
  type BackupOwnerIdentity,
} from "../../catalog/backup-ownership.ts";
import { listImportsFrom } from "../../catalog/import-policy.ts";
import {
  findAofChainsCoveringTime,
  formatWindow,
  getAofChainBytes,
  listRecoveryWindows,
  toWindowJson,
  type ArchiveChain,
  type RecoveryWindow,
} from "./archive-chain.ts";
import { getAofChainOwnershipFields } from "./chain-store.ts";

// A replacement cluster archives its own, empty data set until it is restored. Its time ranges are therefore never
// merged with those of the cluster that it replaces.

/** A recoverable time range of one cluster. */
interface LabeledWindow extends RecoveryWindow {
  /** The name from `formatOriginName`. */
  name: string;
  relation: "this cluster" | "imported" | "other cluster";
}

/** Returns the recoverable time ranges of each cluster, earliest first. */
export function listLabeledWindows(
  owner: BackupOwnerIdentity,
  chains: readonly ArchiveChain[],
): LabeledWindow[] {
  const relations = new Map(chains.map((chain) => [formatOriginName(chain), getRelation(owner, chain)]));
  return [...relations]
    .flatMap(([name, relation]) =>
      listRecoveryWindows(chains.filter((chain) => formatOriginName(chain) === name)).map((window) => ({
        ...window,
        name,
        relation,
      })),
    )
    .toSorted((a, b) => a.from - b.from);
}

function getRelation(owner: BackupOwnerIdentity, chain: ArchiveChain): LabeledWindow["relation"] {
  if (owner.source !== undefined)
    return chain.origin !== null && chain.origin.id === owner.origin?.id ? "this cluster" : "other cluster";
  if (!isBackupOwnedBy(owner, getAofChainOwnershipFields(chain))) return "other cluster";
  return findImportTime(owner, chain) === null ? "this cluster" : "imported";
}

function findImportTime({ imported }: BackupOwnerIdentity, chain: ArchiveChain): number | null {
  return listImportsFrom(imported, chain)[0]?.at ?? null;
}

/** Formats a time range with the cluster that it belongs to. */
export function formatLabeledWindow(window: LabeledWindow): string {
  return `${formatWindow(window)} (${window.name}, ${window.relation})`;
}

/** An AOF archive in `--json` output. */
export interface ArchiveJson {
  bytes: number;
  /** The recoverable time ranges. `name` identifies the cluster. */
  spans: { from: string; until: string; name: string }[];
}

/** Returns the archive's total size and recoverable time ranges for JSON output. */
export function toArchiveJson(owner: BackupOwnerIdentity, chains: readonly ArchiveChain[]): ArchiveJson {
  return {
    bytes: chains.reduce((sum, chain) => sum + getAofChainBytes(chain), 0),
    spans: listLabeledWindows(owner, chains).map((window) => ({
      ...toWindowJson(window),
      name: window.name,
    })),
  };
}

/**
 * Returns the chains of one cluster that cover `time` (Unix time in ms), the fastest first. If a cluster and its
 * replacement were both running, the replaced one has the data until it was imported. Of several imported clusters, the one
 * that was imported last counts, so that an operator can choose.
 */
export function selectChainsForTime(
  owner: BackupOwnerIdentity,
  chains: readonly ArchiveChain[],
  time: number,
): ArchiveChain[] {
  const covering = findAofChainsCoveringTime(chains, time);
  const getImportRank = (chain: ArchiveChain): number =>
    owner.imported.findLastIndex((each) => listImportsFrom([each], chain).length > 0);
  const lastImportedFirst = covering.toSorted((a, b) => getImportRank(b) - getImportRank(a));
  const preferred =
    lastImportedFirst.find((chain) => time <= (findImportTime(owner, chain) ?? -1)) ??
    covering.find((chain) => findImportTime(owner, chain) === null) ??
    lastImportedFirst[0];
  return covering.filter((chain) => chain.origin?.id === preferred?.origin?.id);
}

/** Returns a warning if another imported cluster also covers `time` (Unix time in ms), as a rehearsal can. Otherwise null. */
export function findOverlappingImportWarning(
  owner: BackupOwnerIdentity,
  chains: readonly ArchiveChain[],
  time: number,
): Advice | null {
  const [selected] = selectChainsForTime(owner, chains, time);
  const isImportedLater = (chain: ArchiveChain): boolean => time <= (findImportTime(owner, chain) ?? -1);
  const other = findAofChainsCoveringTime(chains, time).find(
    (chain) => chain.origin?.id !== selected?.origin?.id && isImportedLater(chain),
  );
  if (selected === undefined || other === undefined) return null;
  const name = formatOriginName(other);
  return advise`this is the data of ${formatOriginName(selected)}, but ${name} also covers that time; to restore that cluster instead, add --from-cluster ${name}`;
}

/**
 * Returns the advice for a time (Unix time in ms) at which the restorable chains have no data.
 *
 * @param others the chains of other clusters in the store, one of which this cluster may replace
 */
export function adviseOnArchiveTime(
  owner: BackupOwnerIdentity,
  { restorable, others }: { restorable: readonly ArchiveChain[]; others: readonly ArchiveChain[] },
  time: number,
): Advice {
  const foreign = others.filter((chain) => !restorable.includes(chain)).toSorted((a, b) => b.until - a.until);
  const namesakes = foreign.filter(({ cluster }) => cluster === owner.cluster);
  const candidates = namesakes.length > 0 ? namesakes : foreign;
  const predecessor = findAofChainsCoveringTime(candidates, time)[0] ?? candidates[0];
  const ranges = listLabeledWindows(owner, restorable).map(formatLabeledWindow);
  const isActive = ({ ended }: ArchiveChain) => ended === null;
  const isAfterLastRun =
    owner.source === undefined && restorable.some(isActive) && restorable.every(({ until }) => until < time);
  const archiveFirst = isAfterLastRun
    ? advise`if the cluster is running, run ${vedette`backup archive`} to archive its latest writes, and retry; or `
    : "";
  const ownAdvice =
    ranges.length > 0
      ? advise`${archiveFirst}choose a time from ${ranges.join(", or from ")}`
      : advise`run ${vedette`backup list`} to choose a backup instead; set ${setting("backup.pointInTime", "true")} to start archiving`;
  if (predecessor === undefined || owner.source !== undefined) return ownAdvice;
  // One of them may be a rehearsal, so recommend none.
  if (new Set(findAofChainsCoveringTime(namesakes, time).map(formatOriginName)).size > 1)
    return advise`several clusters named ${owner.cluster} have archived that time; choose one from ${vedette`backup list`}, and add --from-cluster NAME${ranges.length > 0 ? advise`; otherwise, ${ownAdvice}` : ""}`;
  const name = formatOriginName(predecessor);
  const windows = listRecoveryWindows(foreign.filter((chain) => formatOriginName(chain) === name));
  return advise`to restore the data of ${name}, whose archive covers ${windows.map(formatWindow).join(" and ") || "no time"}, add --from-cluster ${name}; otherwise, ${ownAdvice}`;
}
