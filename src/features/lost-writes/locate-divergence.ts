import type { CheckpointRange, DivergencePoint } from "../../state/lost-writes-store.ts";
import { AofScanner, type ScannedAofCommand } from "../../redis/aof-format.ts";
import { isDataCommand, fingerprintCommand, FINGERPRINT_ARG_BYTES } from "./record-divergence.ts";

/** An incremental append-only file of a former master. */
export interface IncrementalAofFile {
  bytes: number;
  read(): Promise<AsyncIterable<Buffer>>;
}

/** The append-only files of a former master, in the order in which Redis loads them. */
export interface AofLayout {
  /** Size of the base file, which precedes the incremental files. */
  baseBytes: number;
  increments: IncrementalAofFile[];
}

/** The position in the append-only files of the first command that the new master never received. */
export interface AofDivergencePosition {
  /** Index in the list of incremental files. */
  fileIndex: number;
  byteOffset: number;
  /** The database that is selected at this position. */
  db: number;
  /** Number of commands after this position that the new master may have received after all. */
  uncertainCommands?: number;
}

/**
 * Finds the divergence point in a former master's append-only files. Tries counting commands from a
 * checkpoint, then matching the last shared commands, then estimating from byte counts. Returns null if all
 * three fail.
 */
export async function locateDivergenceInAof(
  { aofPosition, lastSharedCommands: fingerprints, checkpoints }: DivergencePoint,
  layout: AofLayout,
): Promise<AofDivergencePosition | null> {
  const position = aofPosition && (await locateByCommandCount(aofPosition, fingerprints, layout));
  return (
    position ??
    (await locateByFingerprints(fingerprints, layout.increments)) ??
    (checkpoints && locateByByteCount(checkpoints, layout))
  );
}

/**
 * Estimates the divergence point from byte counts: a command has the same size in the replication stream as
 * in the append-only files.
 *
 * The stream also carries Sentinel hello messages. Their total size between two observations is the amount by
 * which the stream grew more than the files. Their positions among the commands are unknown, so the estimate
 * may be slightly too early.
 */
async function locateByByteCount(
  { bytes, baseBytes, streamBytes, after }: CheckpointRange,
  layout: AofLayout,
): Promise<AofDivergencePosition | null> {
  const { increments } = layout;
  const start = toFilePosition({ bytes, baseBytes }, layout);
  if (start === null) return null;
  const end = after === null ? null : toFilePosition({ bytes: after.bytes, baseBytes }, layout);
  const isPast = ({ end: to }: ScannedAofCommand, file: number, boundary: typeof start) =>
    file > boundary.file || (file === boundary.file && to > boundary.at);
  const getDataBytes = (command: ScannedAofCommand) =>
    isDataCommand(command) ? command.end - command.start : 0;
  let dataBytes = 0;
  if (end !== null)
    await scanIncrements(increments, start.file, (command, file) => {
      if (isPast(command, file, start) && !isPast(command, file, end)) dataBytes += getDataBytes(command);
    });
  const overheadBytes =
    after === null || end === null ? streamBytes : Math.max(0, after.streamBytes - dataBytes);
  let scannedBytes = 0;
  let position: AofDivergencePosition | null = null;
  let uncertainCommands = 0;
  await scanIncrements(increments, start.file, (command, file, db) => {
    if (!isPast(command, file, start)) return;
    position ??= { fileIndex: file, byteOffset: command.start, db };
    if (!isDataCommand(command)) return;
    scannedBytes += getDataBytes(command);
    if (scannedBytes <= streamBytes - overheadBytes)
      position = { fileIndex: file, byteOffset: command.end, db };
    else if (scannedBytes <= streamBytes) uncertainCommands += 1;
  });
  return { ...(position ?? getEndPosition(increments)), uncertainCommands };
}

/**
 * Converts an observed total AOF size to a file index and byte offset. Returns null if the files no longer
 * match the observation.
 */
function toFilePosition(
  { bytes, baseBytes }: { bytes: number; baseBytes: number },
  { baseBytes: baseSize, increments }: AofLayout,
): { file: number; at: number } | null {
  // A server that started without any files excludes its first base file from the size, until it rewrites the
  // AOF or restarts.
  let cumulativeBytes = baseBytes === 0 ? 0 : baseSize;
  const file = increments.findIndex((increment) => {
    cumulativeBytes += increment.bytes;
    return bytes <= cumulativeBytes;
  });
  if (file === -1 || (baseBytes > 0 && bytes < baseSize)) return null;
  return { file, at: bytes - (cumulativeBytes - (increments[file]?.bytes ?? 0)) };
}

/**
 * Finds the divergence point by skipping a known number of commands after a checkpoint. Returns null if the
 * files no longer match the checkpoint.
 */
async function locateByCommandCount(
  { commands, ...checkpoint }: NonNullable<DivergencePoint["aofPosition"]>,
  fingerprints: readonly string[],
  layout: AofLayout,
): Promise<AofDivergencePosition | null> {
  const { increments } = layout;
  const start = toFilePosition(checkpoint, layout);
  if (start === null) return null;
  let remaining = commands;
  let position: AofDivergencePosition | null = null;
  await scanIncrements(increments, start.file, (command, file, db) => {
    if (position !== null || (file === start.file && command.end <= start.at)) return;
    if (remaining === 0) position = { fileIndex: file, byteOffset: command.start, db };
    else if (isDataCommand(command)) {
      remaining -= 1;
      if (remaining === 0 && fingerprintCommand(command) === fingerprints.at(-1))
        position = { fileIndex: file, byteOffset: command.end, db };
      else if (remaining === 0) remaining = -1; // mismatch: this is not the last shared command
    }
  });
  // A killed process may have written fewer commands to disk than its replicas received.
  return position ?? (remaining >= 0 ? getEndPosition(increments) : null);
}

/**
 * Finds the divergence point as the end of the longest run of commands that matches the last shared commands.
 * On a tie it picks the last run, because identical commands cannot be distinguished.
 */
async function locateByFingerprints(
  fingerprints: readonly string[],
  increments: readonly IncrementalAofFile[],
): Promise<AofDivergencePosition | null> {
  const recent: string[] = [];
  let longestMatch = 0;
  let position: AofDivergencePosition | null = null;
  await scanIncrements(increments, 0, (command, file, db) => {
    if (!isDataCommand(command)) return;
    recent.push(fingerprintCommand(command));
    if (recent.length > fingerprints.length) recent.shift();
    let matchLength = 0;
    while (matchLength < recent.length && recent.at(-1 - matchLength) === fingerprints.at(-1 - matchLength))
      matchLength += 1;
    if (matchLength === 0 || matchLength < longestMatch) return;
    longestMatch = matchLength;
    position = { fileIndex: file, byteOffset: command.end, db };
  });
  return position;
}

function getEndPosition(increments: readonly IncrementalAofFile[]): AofDivergencePosition {
  return { fileIndex: increments.length - 1, byteOffset: increments.at(-1)?.bytes ?? 0, db: 0 };
}

/** Calls back for each command in the incremental files, with its file index and database. */
async function scanIncrements(
  increments: readonly IncrementalAofFile[],
  firstFile: number,
  onCommand: (command: ScannedAofCommand, file: number, db: number) => void,
): Promise<void> {
  let db = 0;
  for (const [index, increment] of increments.entries()) {
    if (index < firstFile) continue;
    const command = (parsed: ScannedAofCommand) => {
      db = parsed.db ?? db;
      onCommand(parsed, index, db);
    };
    const scanner = new AofScanner({ maxArgBytes: FINGERPRINT_ARG_BYTES, onCommand: command });
    for await (const chunk of await increment.read()) scanner.push(chunk);
  }
}
