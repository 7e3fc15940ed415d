import type { NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import type { NodeRecords, RedisRecord } from "../../runtimes/records.ts";
import type { OrphanedData } from "../../runtimes/unread-data.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { DataFormat } from "../../runtimes/data-format.ts";

/**
 * Refuses to start nodes that would come up without the data that they have written, because a setting was changed. Also
 * beside others that hold it: in a restart of one after the other the last would take it along.
 *
 * @param starting nodes that are about to start, also those that still run and are to be restarted
 * @throws UsageError with each node and what cures it; nothing was touched
 */
export function assertDataWillBeLoaded(
  topology: Topology,
  { records, processes }: { records: NodeRecords; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): void {
  // At its end a server writes what it has not written yet.
  const running = new Set(processes.filter(({ state }) => state === "running").map(({ node }) => node));
  const affected = records.redis.filter(
    ({ node, unread }) => starting.includes(node) && unread !== null && (unread.written || running.has(node)),
  );
  const [first] = affected;
  if (first?.unread == null) return;
  throw new UsageError(
    `starting cluster ${topology.name}: it would not read the data that it has written\n${affected.map(formatNodeLine).join("\n")}`,
    { next: suggestFix(first.unread) },
  );
}

function formatNodeLine({ node, unread }: RedisRecord): string {
  return unread === null ? `  ${node}` : `  ${node}: ${describeUnreadData(unread)}`;
}

function describeUnreadData({ setting, was, is, move }: OrphanedData): string {
  if (setting === "rename-command")
    return `its append-only file has ${was}, which it would not know any more`;
  if (move === null) return `${setting} was ${was} and is now ${is}`;
  const conflictText = move.taken ? ", where older data is" : "";
  return `its data is in ${move.from}, and it would look in ${move.to}${conflictText}`;
}

function suggestFix({ setting, was, is, move }: OrphanedData): string {
  switch (setting) {
    case "dir":
    case "appenddirname":
    case "dbfilename":
      return `${move?.taken === true ? "set the older data aside, " : ""}stop the cluster if it runs, and move each of these to its new place (mkdir -p, then mv); or put the setting back`;
    case "appendonly":
      return `put appendonly: ${was} back and start; on the running cluster \`vedette up\` switches to ${is} without a loss`;
    case "appendfilename":
      return `put appendfilename: ${was} back: Redis keeps a list of its files under that name`;
    case "rename-command":
      return `leave ${was} its name until the append-only files are written anew: on the running cluster, \`vedette connect NODE -- BGREWRITEAOF\` for every node`;
    case "databases":
      return `put databases: ${was} back: keys of a database that is no more would go into another one`;
  }
}

/** The server that is about to start, as a reader of the data that is there. */
export interface ServerFormatSupport {
  /** Such as `7.0.15`; null when it does not tell. */
  version: string | null;
  /** Formats on which it would end. */
  refuses: ReadonlySet<string>;
}

/**
 * Refuses to start nodes whose data a newer Redis has written, or another one: a server ends on what it does not know, and
 * one before Redis 7 comes up empty beside an append-only file in parts, as a master that then empties the others.
 *
 * @throws VedetteError with each node, and with what to install; nothing was touched
 */
export function assertDataFormatSupported(
  { name, runtime }: Topology,
  server: ServerFormatSupport,
  records: readonly Pick<RedisRecord, "node" | "format">[],
): void {
  const unsupported = records.flatMap(({ node, format }) =>
    format !== null && isUnsupportedDataFormat(server, format) ? [{ node, format }] : [],
  );
  if (unsupported.length === 0) return;
  const installedVersion = server.version ?? "the one that is installed";
  const lines = unsupported.map(({ node, format }) => `  ${node}: ${describeDataFormat(server, format)}`);
  const requiredServer = unsupported
    .map(({ format }) => describeWritingServer(server, format))
    .find((each) => each !== null);
  const reinstallHint =
    runtime === "docker"
      ? `set docker.images.redis to ${requiredServer ?? "the newer one"} again`
      : `install ${requiredServer ?? "the newer one"} again`;
  throw new VedetteError(
    `starting cluster ${name}: its data has a format that the server (${installedVersion}) cannot load; nothing was touched\n${lines.join("\n")}`,
    { next: `${reinstallHint}, then vedette up: the data is well` },
  );
}

export function isUnsupportedDataFormat(
  { version, refuses }: ServerFormatSupport,
  { rdb, inParts }: DataFormat,
): boolean {
  return (rdb !== null && refuses.has(rdb)) || (inParts && isBefore7(version));
}

function isBefore7(version: string | null): boolean {
  return version !== null && Number.parseInt(version, 10) < 7;
}

function describeDataFormat(server: ServerFormatSupport, format: DataFormat): string {
  const writtenBy = describeWritingServer(server, format);
  const description =
    format.rdb !== null && server.refuses.has(format.rdb)
      ? `it has the format ${format.rdb}`
      : "its append-only file is in parts, as Redis 7 writes it";
  return writtenBy === null ? description : `${description}, by ${writtenBy}`;
}

/** The server that wrote the data, unless that cannot be. */
function describeWritingServer({ version }: ServerFormatSupport, { rdb, by }: DataFormat): string | null {
  if (by === null || by === version) return null;
  return `${rdb?.startsWith("VALKEY") === true ? "Valkey" : "Redis"} ${by}`;
}
