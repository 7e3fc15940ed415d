import type { Around, Parting } from "../../runtimes/lost-writes.ts";
import { AofScan, type ScannedCommand } from "../backup/archive/aof-format.ts";
import { isData, markOf, TELLING_BYTES } from "./parting.ts";

/** An increment of an old master's append-only files. */
export interface Increment {
  bytes: number;
  read(): Promise<AsyncIterable<Buffer>>;
}

/** An old master's append-only files, in the order in which Redis reads them. */
export interface Layout {
  /** Of the file before the first increment: bytes. */
  base: number;
  increments: Increment[];
}

/** Where the first command lies that the successor never got. */
export interface PartingPoint {
  /** Among the increments. */
  file: number;
  at: number;
  /** The database that it is for. */
  db: number;
  /** So many commands from there on the successor may have got all the same. */
  doubtful?: number;
}

/** Finds the place where the histories part in the old master's files; null when nothing tells it. */
export async function findParting(
  { place, ending, around }: Parting,
  layout: Layout,
): Promise<PartingPoint | null> {
  const found = place && (await counted(place, ending, layout));
  return found ?? (await searched(ending, layout.increments)) ?? (around && weighed(around, layout));
}

/**
 * By its weight: commands take as many bytes in the replication stream as in the files. The stream also has what Sentinels tell each
 * other, and between two looks that is what the files lack; where it lies among the commands nobody knows, so that the place
 * may be a little too early.
 */
async function weighed(
  { bytes, rewritten, stream, after }: Around,
  layout: Layout,
): Promise<PartingPoint | null> {
  const { increments } = layout;
  const begin = seenPlace({ bytes, rewritten }, layout);
  if (begin === null) return null;
  const end = after === null ? null : seenPlace({ bytes: after.bytes, rewritten }, layout);
  const passed = ({ end: to }: ScannedCommand, file: number, place: typeof begin) =>
    file > place.file || (file === place.file && to > place.at);
  const sizeOf = (command: ScannedCommand) => (isData(command) ? command.end - command.start : 0);
  let written = 0;
  if (end !== null)
    await scan(increments, begin.file, (command, file) => {
      if (passed(command, file, begin) && !passed(command, file, end)) written += sizeOf(command);
    });
  const others = after === null || end === null ? stream : Math.max(0, after.stream - written);
  let weight = 0;
  let found: PartingPoint | null = null;
  let doubtful = 0;
  await scan(increments, begin.file, (command, file, db) => {
    if (!passed(command, file, begin)) return;
    found ??= { file, at: command.start, db };
    if (!isData(command)) return;
    weight += sizeOf(command);
    if (weight <= stream - others) found = { file, at: command.end, db };
    else if (weight <= stream) doubtful += 1;
  });
  return { ...(found ?? endOf(increments)), doubtful };
}

/** A place that a look has seen; null when the files are others than they were then. */
function seenPlace(
  { bytes, rewritten }: { bytes: number; rewritten: number },
  { base, increments }: Layout,
): { file: number; at: number } | null {
  // A server that began without any file does not count its first base, until it writes another one or starts again.
  let before = rewritten === 0 ? 0 : base;
  const file = increments.findIndex((each) => {
    before += each.bytes;
    return bytes <= before;
  });
  if (file === -1 || (rewritten > 0 && bytes < base)) return null;
  return { file, at: bytes - (before - (increments[file]?.bytes ?? 0)) };
}

/** So many commands after a place that was seen. Null when the files are others than they were then. */
async function counted(
  { commands, ...seen }: NonNullable<Parting["place"]>,
  ending: readonly string[],
  layout: Layout,
): Promise<PartingPoint | null> {
  const { increments } = layout;
  const from = seenPlace(seen, layout);
  if (from === null) return null;
  let left = commands;
  let found: PartingPoint | null = null;
  await scan(increments, from.file, (command, file, db) => {
    if (found !== null || (file === from.file && command.end <= from.at)) return;
    if (left === 0) found = { file, at: command.start, db };
    else if (isData(command)) {
      left -= 1;
      if (left === 0 && markOf(command) === ending.at(-1)) found = { file, at: command.end, db };
      else if (left === 0) left = -1; // another command than the last one that both have
    }
  });
  // A process that was killed may have left less than its replicas had got.
  return found ?? (left >= 0 ? endOf(increments) : null);
}

/**
 * Behind the command that ends the longest row of those with which the common history ends. Of several as long the last: where
 * all commands are alike, nothing tells them apart.
 */
async function searched(
  ending: readonly string[],
  increments: readonly Increment[],
): Promise<PartingPoint | null> {
  const recent: string[] = [];
  let best = 0;
  let found: PartingPoint | null = null;
  await scan(increments, 0, (command, file, db) => {
    if (!isData(command)) return;
    recent.push(markOf(command));
    if (recent.length > ending.length) recent.shift();
    let alike = 0;
    while (alike < recent.length && recent.at(-1 - alike) === ending.at(-1 - alike)) alike += 1;
    if (alike === 0 || alike < best) return;
    best = alike;
    found = { file, at: command.end, db };
  });
  return found;
}

function endOf(increments: readonly Increment[]): PartingPoint {
  return { file: increments.length - 1, at: increments.at(-1)?.bytes ?? 0, db: 0 };
}

/** Tells of each command, and of the database that it is for. */
async function scan(
  increments: readonly Increment[],
  first: number,
  tell: (command: ScannedCommand, file: number, db: number) => void,
): Promise<void> {
  let db = 0;
  for (const [at, increment] of increments.entries()) {
    if (at < first) continue;
    const command = (found: ScannedCommand) => {
      db = found.db ?? db;
      tell(found, at, db);
    };
    const scanned = new AofScan({ keep: TELLING_BYTES, command });
    for await (const chunk of await increment.read()) scanned.push(chunk);
  }
}
