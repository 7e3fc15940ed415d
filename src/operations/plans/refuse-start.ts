import type { NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import type { Records, RedisRecord } from "../../runtimes/records.ts";
import type { UnreadData } from "../../runtimes/unread-data.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { DataFormat } from "../../runtimes/data-format.ts";

/**
 * Refuses to start nodes that would come up without the data that they have written, because a setting was changed. Also
 * beside others that hold it: in a restart of one after the other the last would take it along.
 *
 * @param starting nodes that are about to start, also those that still run and are to be restarted
 * @throws UsageError with each node and what cures it; nothing was touched
 */
export function refuseUnread(
  topology: Topology,
  { records, processes }: { records: Records; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): void {
  // At its end a server writes what it has not written yet.
  const running = new Set(processes.filter(({ state }) => state === "running").map(({ node }) => node));
  const left = records.redis.filter(
    ({ node, unread }) => starting.includes(node) && unread !== null && (unread.written || running.has(node)),
  );
  const [first] = left;
  if (first?.unread == null) return;
  throw new UsageError(
    `starting cluster ${topology.name}: it would not read the data that it has written\n${left.map(line).join("\n")}`,
    { next: cure(first.unread) },
  );
}

function line({ node, unread }: RedisRecord): string {
  return unread === null ? `  ${node}` : `  ${node}: ${reason(unread)}`;
}

function reason({ setting, was, is, move }: UnreadData): string {
  if (setting === "rename-command")
    return `its append-only file has ${was}, which it would not know any more`;
  if (move === null) return `${setting} was ${was} and is now ${is}`;
  const taken = move.taken ? ", where older data is" : "";
  return `its data is in ${move.from}, and it would look in ${move.to}${taken}`;
}

function cure({ setting, was, is, move }: UnreadData): string {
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
export interface Reader {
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
export function refuseNewer(
  { name, runtime }: Topology,
  reader: Reader,
  held: readonly Pick<RedisRecord, "node" | "format">[],
): void {
  const strange = held.flatMap(({ node, format }) =>
    format !== null && isStrange(reader, format) ? [{ node, format }] : [],
  );
  if (strange.length === 0) return;
  const here = reader.version ?? "the one that is installed";
  const lines = strange.map(({ node, format }) => `  ${node}: ${written(reader, format)}`);
  const wanted = strange.map(({ format }) => writer(reader, format)).find((each) => each !== null);
  const again =
    runtime === "docker"
      ? `set docker.images.redis to ${wanted ?? "the newer one"} again`
      : `install ${wanted ?? "the newer one"} again`;
  throw new VedetteError(
    `starting cluster ${name}: its data has a format that the server (${here}) cannot load; nothing was touched\n${lines.join("\n")}`,
    { next: `${again}, then vedette up: the data is well` },
  );
}

export function isStrange({ version, refuses }: Reader, { rdb, inParts }: DataFormat): boolean {
  return (rdb !== null && refuses.has(rdb)) || (inParts && isBefore7(version));
}

function isBefore7(version: string | null): boolean {
  return version !== null && Number.parseInt(version, 10) < 7;
}

function written(reader: Reader, format: DataFormat): string {
  const by = writer(reader, format);
  const what =
    format.rdb !== null && reader.refuses.has(format.rdb)
      ? `it has the format ${format.rdb}`
      : "its append-only file is in parts, as Redis 7 writes it";
  return by === null ? what : `${what}, by ${by}`;
}

/** The server that wrote the data, unless that cannot be. */
function writer({ version }: Reader, { rdb, by }: DataFormat): string | null {
  if (by === null || by === version) return null;
  return `${rdb?.startsWith("VALKEY") === true ? "Valkey" : "Redis"} ${by}`;
}
