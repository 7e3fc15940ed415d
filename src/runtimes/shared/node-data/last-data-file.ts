import { basename } from "node:path/posix";
import { parseWorkingConf, type ConfLine } from "../../../config/conf-parser.ts";
import { readRdbAuxFields } from "../../../redis/rdb-keys.ts";
import { getDataLocation, type DataFileProbes } from "./orphaned-data.ts";
import { parseAofManifestLines } from "../../../redis/aof-manifest.ts";

/** The last file that a node loads. `path` is relative to the data directory. */
export type LastDataFile =
  | { format: "aof"; sequence: number; path: string }
  | { format: "rdb"; replId: string | null; offset: number | null };

/**
 * Finds the last file that a node would load at its next start. Returns null if it has neither an RDB file nor a multi-part AOF.
 *
 * @param lastConf the configuration that the node last ran with, whose `appendonly` still applies (deferAofChange)
 * @param nextConf the configuration that it would start with
 */
export function findLastDataFile(
  lastConf: string,
  nextConf: string,
  { readHead }: Pick<DataFileProbes, "readHead">,
): LastDataFile | null {
  const isAofSwitch = ({ name }: ConfLine): boolean => name === "appendonly";
  const { path, aofName } = getDataLocation([
    ...parseWorkingConf(nextConf).filter((line) => !isAofSwitch(line)),
    ...parseWorkingConf(lastConf).filter(isAofSwitch),
  ]);
  if (aofName === null) return parseRdbPosition(readHead(path));
  const manifest = readHead(`${path}/${aofName}.manifest`);
  const sequence = parseAofManifestLines(manifest).findLast((line) => line?.type === "i")?.sequence;
  if (sequence === undefined) return null;
  const file = `${basename(path)}/${aofName}.${sequence}.incr.aof`;
  return { format: "aof", sequence, path: file };
}

function parseRdbPosition(head: string): LastDataFile | null {
  if (head === "") return null;
  const fields = readRdbAuxFields(Buffer.from(head, "latin1"));
  const [replId = "", offset = ""] = [fields.get("repl-id"), fields.get("repl-offset")];
  return /^[\da-f]{40}$/.test(replId) && /^\d{1,16}$/.test(offset)
    ? { format: "rdb", replId, offset: Number(offset) }
    : { format: "rdb", replId: null, offset: null };
}
