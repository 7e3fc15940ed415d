import { parseWorkingConf } from "../../../config/conf-parser.ts";
import { getDataLocation, type DataFileProbes } from "./orphaned-data.ts";
import { parseAofManifestLines } from "../../../redis/aof-manifest.ts";

/**
 * The number of bytes to read from the start of a file. That is enough for the server version in an RDB file,
 * and for the base file in the first line of an AOF manifest.
 */
export const FILE_HEAD_BYTES = 1_024;

/**
 * The on-disk format of a node's data. A server that does not support the format exits or does not find the
 * data.
 */
export interface OnDiskDataFormat {
  /** The first nine bytes of the RDB file, such as `REDIS0012`. Null if the data has no RDB part. */
  rdbHeader: string | null;
  /**
   * The version of the server that wrote the RDB file, such as `7.4.1`. Null if the file does not record it.
   */
  serverVersion: string | null;
  /** True for a multi-part AOF with a manifest, which Redis versions before 7 ignore. */
  isMultiPartAof: boolean;
}

/**
 * Detects the format of the file that a node loads first. Returns null if the node has no data.
 *
 * @param lastConf the configuration that the node last ran with
 */
export function detectOnDiskDataFormat(
  lastConf: string,
  { readHead }: Pick<DataFileProbes, "readHead">,
): OnDiskDataFormat | null {
  const { path, aofName } = getDataLocation(parseWorkingConf(lastConf));
  if (aofName === null) return parseDataFormat(readHead(path), false);
  const manifest = readHead(`${path}/${aofName}.manifest`);
  if (manifest === "")
    return parseDataFormat(readHead(`${path.slice(0, path.lastIndexOf("/"))}/${aofName}`), false);
  const base = parseAofManifestLines(manifest).find((line) => line?.type === "b")?.name;
  return parseDataFormat(base === undefined ? "" : readHead(`${path}/${base}`), true);
}

function parseDataFormat(header: string, isMultiPartAof: boolean): OnDiskDataFormat | null {
  if (header === "" && !isMultiPartAof) return null;
  const [, rdbHeader = null] = /^(REDIS\d{4}|VALKEY\d{3})/.exec(header) ?? [];
  const [, serverVersion = null] = /^.{9}\xfa.(?:redis|valkey)-ver.([\d.]+)/s.exec(header) ?? [];
  return { rdbHeader, serverVersion, isMultiPartAof };
}
