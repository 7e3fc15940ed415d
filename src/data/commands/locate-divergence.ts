import { createHash } from "node:crypto";
import { AofScanner, getCommandName, type ScannedAofCommand } from "./aof-scanner.ts";
import type { Divergence } from "../../state/failover-entries.ts";
import { isKeylessCommand } from "./command-kinds.ts";

/** Returns true unless the command is replication traffic that an AOF omits or has at other positions, such as `PING` or `SELECT`. */
export function isDataCommand({ argv }: Pick<ScannedAofCommand, "argv">): boolean {
  return (
    argv.length > 0 && !isKeylessCommand(getCommandName({ argv }), "select", "ping", "handshake", "message")
  );
}

/** Counts and hashes data commands. A replication stream and an AOF with the same writes give the same result. */
export class CommandDigest {
  /** The number of leading bytes of each argument that the caller must scan. */
  static readonly ARG_BYTES = 256;
  commands = 0;
  private readonly hash = createHash("sha256");

  add({ argv }: Pick<ScannedAofCommand, "argv">): void {
    if (!isDataCommand({ argv })) return;
    this.commands += 1;
    for (const arg of argv) this.hash.update(`${arg.length}:`).update(arg);
  }

  finish(): string {
    return this.hash.digest("base64");
  }
}

/** The append-only files of a former master, in the order in which Redis loads them. */
export interface AofLayout {
  base: { bytes: number; modifiedAtMs: number };
  increments: { bytes: number; read(start: number): Promise<AsyncIterable<Buffer>> }[];
}

/** The position in the incremental files that follows the last shared command, and the database selected there. */
export interface AofPosition {
  fileIndex: number;
  byteOffset: number;
  db: number;
  /** The timestamp that applies there (Unix seconds), or null. */
  time: number | null;
}

/**
 * Finds the divergence point in a former master's append-only files. Returns null unless these are the files that
 * the supervisor observed, and they contain exactly the shared commands after the checkpoint.
 */
export async function locateDivergenceInAof(
  checkpoint: NonNullable<Divergence["aof"]>,
  { base, increments }: AofLayout,
): Promise<AofPosition | null> {
  // A later base file comes from a rewrite or a full resync, so the observed sizes do not apply to it.
  if (base.modifiedAtMs > checkpoint.observedAt) return null;
  // A server that started without files excludes its first base file from the size, until it rewrites or restarts.
  let fileStart = checkpoint.baseBytes === 0 ? 0 : base.bytes;
  if (increments.reduce((sum, { bytes }) => sum + bytes, fileStart) < checkpoint.lastBytes) return null;
  const shared = new CommandDigest();
  let position: AofPosition | null = null;
  for (const [fileIndex, increment] of increments.entries()) {
    const checkpointOffset = checkpoint.bytes - fileStart;
    fileStart += increment.bytes;
    if (checkpointOffset > increment.bytes) continue;
    if (checkpointOffset === 0) position ??= { fileIndex, byteOffset: 0, db: 0, time: null };
    const scanner = new AofScanner({
      maxArgBytes: CommandDigest.ARG_BYTES,
      onCommand: (command) => {
        if (position === null ? command.end !== checkpointOffset : shared.commands === checkpoint.commands)
          return;
        if (position !== null) shared.add(command);
        position = { fileIndex, byteOffset: command.end, db: command.db ?? 0, time: command.time };
      },
    });
    for await (const chunk of await increment.read(0)) scanner.push(chunk);
  }
  return shared.commands === checkpoint.commands && shared.finish() === checkpoint.digest ? position : null;
}
