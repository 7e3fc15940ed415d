import { parseRedisConf } from "../topology/conf-lines.ts";
import { getDataLocation, type DataFileProbes } from "./unread-data.ts";

/** So much of a file tells: of an RDB who wrote it, of a manifest the base, which is its first line. */
export const FILE_HEAD_BYTES = 1_024;

/** In what a node's data is written. A server ends on a format that it does not know, or does not see the data at all. */
export interface DataFormat {
  /** The first nine bytes of an RDB, such as `REDIS0012`; null for data without one. */
  rdb: string | null;
  /** The version of the server that wrote the RDB, such as `7.4.1`; null when it does not tell. */
  by: string | null;
  /** An append-only file in parts with a manifest, which no Redis before 7 looks for. */
  inParts: boolean;
}

/**
 * In what the data is written that a node reads first; null where there is none.
 *
 * @param last the configuration with which it last ran
 */
export function detectDataFormat(
  lastConf: string,
  { readHead }: Pick<DataFileProbes, "readHead">,
): DataFormat | null {
  const { path, aofName } = getDataLocation(parseRedisConf(lastConf));
  if (aofName === null) return parseDataFormat(readHead(path), false);
  const manifest = readHead(`${path}/${aofName}.manifest`);
  if (manifest === "")
    return parseDataFormat(readHead(`${path.slice(0, path.lastIndexOf("/"))}/${aofName}`), false);
  const [, quoted, plain] = /^file (?:"([^"]*)"|(\S+)) seq \d+ type b/m.exec(manifest) ?? [];
  const base = quoted ?? plain;
  return parseDataFormat(base === undefined ? "" : readHead(`${path}/${base}`), true);
}

function parseDataFormat(header: string, isMultiPartAof: boolean): DataFormat | null {
  if (header === "" && !isMultiPartAof) return null;
  const [, rdbHeader = null] = /^(REDIS\d{4}|VALKEY\d{3})/.exec(header) ?? [];
  const [, serverVersion = null] = /^.{9}\xfa.(?:redis|valkey)-ver.([\d.]+)/s.exec(header) ?? [];
  return { rdb: rdbHeader, by: serverVersion, inParts: isMultiPartAof };
}
