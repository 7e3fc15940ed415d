import type { CheckpointRange, DivergencePoint } from "../../runtimes/lost-writes.ts";
import { AofScanner, type ScannedCommand } from "../backup/archive/aof-format.ts";
import { isDataCommand, fingerprintCommand, FINGERPRINT_ARG_BYTES } from "./parting.ts";

/** An increment of an old master's append-only files. */
export interface AofIncrement {
  bytes: number;
  read(): Promise<AsyncIterable<Buffer>>;
}

/** An old master's append-only files, in the order in which Redis reads them. */
export interface AofLayout {
  /** Of the file before the first increment: bytes. */
  baseBytes: number;
  increments: AofIncrement[];
}

/** Where the first command lies that the successor never got. */
export interface DivergencePosition {
  /** Among the increments. */
  file: number;
  at: number;
  /** The database that it is for. */
  db: number;
  /** So many commands from there on the successor may have got all the same. */
  doubtful?: number;
}

/** Finds the place where the histories part in the old master's files; null when nothing tells it. */
export async function locateDivergence(
  { place, ending: fingerprints, around }: DivergencePoint,
  layout: AofLayout,
): Promise<DivergencePosition | null> {
  const position = place && (await locateByCommandCount(place, fingerprints, layout));
  return (
    position ??
    (await locateByFingerprints(fingerprints, layout.increments)) ??
    (around && locateByByteCount(around, layout))
  );
}

/**
 * By its weight: commands take as many bytes in the replication stream as in the files. The stream also has what Sentinels tell each
 * other, and between two looks that is what the files lack; where it lies among the commands nobody knows, so that the place
 * may be a little too early.
 */
async function locateByByteCount(
  { bytes, rewritten, stream, after }: CheckpointRange,
  layout: AofLayout,
): Promise<DivergencePosition | null> {
  const { increments } = layout;
  const start = toFilePosition({ bytes, rewritten }, layout);
  if (start === null) return null;
  const end = after === null ? null : toFilePosition({ bytes: after.bytes, rewritten }, layout);
  const isPast = ({ end: to }: ScannedCommand, file: number, boundary: typeof start) =>
    file > boundary.file || (file === boundary.file && to > boundary.at);
  const getDataBytes = (command: ScannedCommand) =>
    isDataCommand(command) ? command.end - command.start : 0;
  let dataBytes = 0;
  if (end !== null)
    await scanIncrements(increments, start.file, (command, file) => {
      if (isPast(command, file, start) && !isPast(command, file, end)) dataBytes += getDataBytes(command);
    });
  const overheadBytes = after === null || end === null ? stream : Math.max(0, after.stream - dataBytes);
  let scannedBytes = 0;
  let position: DivergencePosition | null = null;
  let uncertainCommands = 0;
  await scanIncrements(increments, start.file, (command, file, db) => {
    if (!isPast(command, file, start)) return;
    position ??= { file, at: command.start, db };
    if (!isDataCommand(command)) return;
    scannedBytes += getDataBytes(command);
    if (scannedBytes <= stream - overheadBytes) position = { file, at: command.end, db };
    else if (scannedBytes <= stream) uncertainCommands += 1;
  });
  return { ...(position ?? getEndPosition(increments)), doubtful: uncertainCommands };
}

/** A place that a look has seen; null when the files are others than they were then. */
function toFilePosition(
  { bytes, rewritten }: { bytes: number; rewritten: number },
  { baseBytes: baseSize, increments }: AofLayout,
): { file: number; at: number } | null {
  // A server that began without any file does not count its first base, until it writes another one or starts again.
  let cumulativeBytes = rewritten === 0 ? 0 : baseSize;
  const file = increments.findIndex((increment) => {
    cumulativeBytes += increment.bytes;
    return bytes <= cumulativeBytes;
  });
  if (file === -1 || (rewritten > 0 && bytes < baseSize)) return null;
  return { file, at: bytes - (cumulativeBytes - (increments[file]?.bytes ?? 0)) };
}

/** So many commands after a place that was seen. Null when the files are others than they were then. */
async function locateByCommandCount(
  { commands, ...checkpoint }: NonNullable<DivergencePoint["place"]>,
  fingerprints: readonly string[],
  layout: AofLayout,
): Promise<DivergencePosition | null> {
  const { increments } = layout;
  const start = toFilePosition(checkpoint, layout);
  if (start === null) return null;
  let remaining = commands;
  let position: DivergencePosition | null = null;
  await scanIncrements(increments, start.file, (command, file, db) => {
    if (position !== null || (file === start.file && command.end <= start.at)) return;
    if (remaining === 0) position = { file, at: command.start, db };
    else if (isDataCommand(command)) {
      remaining -= 1;
      if (remaining === 0 && fingerprintCommand(command) === fingerprints.at(-1))
        position = { file, at: command.end, db };
      else if (remaining === 0) remaining = -1; // another command than the last one that both have
    }
  });
  // A process that was killed may have left less than its replicas had got.
  return position ?? (remaining >= 0 ? getEndPosition(increments) : null);
}

/**
 * Behind the command that ends the longest row of those with which the common history ends. Of several as long the last: where
 * all commands are alike, nothing tells them apart.
 */
async function locateByFingerprints(
  fingerprints: readonly string[],
  increments: readonly AofIncrement[],
): Promise<DivergencePosition | null> {
  const recent: string[] = [];
  let longestMatch = 0;
  let position: DivergencePosition | null = null;
  await scanIncrements(increments, 0, (command, file, db) => {
    if (!isDataCommand(command)) return;
    recent.push(fingerprintCommand(command));
    if (recent.length > fingerprints.length) recent.shift();
    let matchLength = 0;
    while (matchLength < recent.length && recent.at(-1 - matchLength) === fingerprints.at(-1 - matchLength))
      matchLength += 1;
    if (matchLength === 0 || matchLength < longestMatch) return;
    longestMatch = matchLength;
    position = { file, at: command.end, db };
  });
  return position;
}

function getEndPosition(increments: readonly AofIncrement[]): DivergencePosition {
  return { file: increments.length - 1, at: increments.at(-1)?.bytes ?? 0, db: 0 };
}

/** Tells of each command, and of the database that it is for. */
async function scanIncrements(
  increments: readonly AofIncrement[],
  firstFile: number,
  onCommand: (command: ScannedCommand, file: number, db: number) => void,
): Promise<void> {
  let db = 0;
  for (const [index, increment] of increments.entries()) {
    if (index < firstFile) continue;
    const command = (parsed: ScannedCommand) => {
      db = parsed.db ?? db;
      onCommand(parsed, index, db);
    };
    const scanner = new AofScanner({ maxArgBytes: FINGERPRINT_ARG_BYTES, onCommand: command });
    for await (const chunk of await increment.read()) scanner.push(chunk);
  }
}
