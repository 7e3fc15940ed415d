import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import { parseAofManifest } from "../../redis/aof-manifest.ts";
import type { DataFile } from "../../runtimes/interface/node-data.ts";
import { escapeControlChars } from "../../base/control-characters.ts";

/** What the names of a safety copy's files, its manifest and its label say about it. Only a load finds other damage. */
export interface CopyContents {
  /** The RDB file, or the base file of an AOF. An AOF need not have one. */
  base: DataFile | null;
  /** The incremental files of an AOF in their order, up to the first missing one. */
  increments: DataFile[];
  /** Why the copy is damaged. */
  damage: string[];
  /** Why the copy may lack the node's last writes. */
  gaps: string[];
}

type CopyListing = { format: "aof" | "rdb"; label: SafetyCopyLabel | null; files: readonly DataFile[] };

/** The last writes of a server that had not finished its first AOF rewrite. They continue no file that Redis has saved. */
const TEMP_INCREMENT_PATTERN = /^temp-.*\.incr$/;

const GAP_BY_END: Partial<Record<SafetyCopyLabel["end"], string>> = {
  outdated: "the node had stopped writing to these files, so they may lack its last writes",
  "power-cut": "the node's host lost power, so the files may lack its last writes",
};

/** Returns the AOF manifest among the files of a copy. */
export function findAofManifestFile(files: readonly DataFile[]): DataFile | undefined {
  return files.find(({ name }) => name.endsWith(".manifest"));
}

/** Returns the file of a copy that has writes which no restore can load. */
export function findUnloadableWrites(files: readonly DataFile[]): DataFile | undefined {
  return files.find(({ name, bytes }) => bytes > 0 && TEMP_INCREMENT_PATTERN.test(name));
}

/**
 * Determines which files of a safety copy a restore loads, and what is wrong with it.
 * @param manifest the content of its AOF manifest, or null if it has none
 */
export function assessCopyContents(
  { format, label, files }: CopyListing,
  manifest: string | null,
): CopyContents {
  const temporary = files.filter(({ name }) => TEMP_INCREMENT_PATTERN.test(name));
  const data = files.filter((file) => !temporary.includes(file) && file !== findAofManifestFile(files));
  const contents = format === "aof" ? selectAofFiles(data, manifest) : selectRdbFile(data);
  const endGap = label === null ? undefined : GAP_BY_END[label.end];
  return {
    ...contents,
    damage: [...contents.damage, ...(label === null ? ["its label cannot be read"] : [])],
    gaps: [
      ...(endGap === undefined ? [] : [endGap]),
      ...contents.gaps,
      ...temporary.map(
        ({ name }) => `the node's last writes are in ${escapeControlChars(name)}, which cannot be loaded`,
      ),
    ],
  };
}

function selectRdbFile([file, ...others]: readonly DataFile[]): CopyContents {
  if (file !== undefined && others.length === 0) return { base: file, increments: [], damage: [], gaps: [] };
  const problem = file === undefined ? "it has no data file" : "it has several RDB files";
  return { base: null, increments: [], damage: [problem], gaps: [] };
}

function selectAofFiles(files: readonly DataFile[], manifest: string | null): CopyContents {
  const listed = manifest === null ? null : parseAofManifest(manifest);
  if (manifest === null || listed === null || (listed.base === null && listed.increments.length === 0))
    return { ...inferAofFiles(files), damage: ["its AOF manifest is missing or invalid"], gaps: [] };
  const names = [...(listed.base === null ? [] : [listed.base]), ...listed.increments];
  const missing = names.filter((name) => !files.some((file) => file.name === name));
  // Commands that follow a missing file would apply to the wrong data.
  const usable = names
    .slice(0, missing[0] === undefined ? undefined : names.indexOf(missing[0]))
    .flatMap((name) => files.filter((file) => file.name === name));
  // The manifest also names the history files of a finished rewrite, which the base file replaces.
  const unlisted = files.filter(({ name, bytes }) => bytes > 0 && !manifest.includes(name));
  return {
    base: usable.find(({ name }) => name === listed.base) ?? null,
    increments: usable.filter(({ name }) => name !== listed.base),
    damage: missing.map((name) => `${escapeControlChars(name)} is missing`),
    gaps: unlisted.map(({ name }) => `its manifest omits ${escapeControlChars(name)}, which is not loaded`),
  };
}

/** Orders the files of an AOF by the sequence numbers in their names. With several base files, the order is unknown. */
function inferAofFiles(files: readonly DataFile[]): Pick<CopyContents, "base" | "increments"> {
  const [base, ...otherBases] = files.filter(({ name }) => /\.\d+\.base\.(?:rdb|aof)$/.test(name));
  if (base === undefined || otherBases.length > 0) return { base: null, increments: [] };
  const getSequence = ({ name }: DataFile) => Number(/\.(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
  const increments = files.filter((file) => getSequence(file) > 0);
  return { base, increments: increments.toSorted((a, b) => getSequence(a) - getSequence(b)) };
}
