import { VedetteError } from "../../errors.ts";
import type { DataFormat } from "../../runtimes/data-format.ts";
import type { RedisRecord } from "../../runtimes/records.ts";
import type { Topology } from "../../topology/model.ts";

/** What the server that is about to start makes of data that is there. */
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
    `starting cluster ${name}: its data was written by a newer Redis than ${here}; nothing was touched\n${lines.join("\n")}`,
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

/** Who wrote it, unless that cannot be. */
function writer({ version }: Reader, { rdb, by }: DataFormat): string | null {
  if (by === null || by === version) return null;
  return `${rdb?.startsWith("VALKEY") === true ? "Valkey" : "Redis"} ${by}`;
}
