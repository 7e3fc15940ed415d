import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { AofScanner } from "./aof-scanner.ts";

/** The end of an incremental AOF file that no server would load. */
export interface AofTail {
  /** The length of the part before it, which has only complete commands and transactions. */
  loadableBytes: number;
  bytes: number;
  /** False if a crash explains it: one unfinished command or transaction, or the zeros that a power cut leaves. */
  isDamage: boolean;
}

const MAX_SEARCHED_BYTES = 64 * 1024 * 1024;

/**
 * Returns the unloadable end of an incremental AOF file, or null if there is none.
 *
 * Redis takes a damaged length for an unfinished last command, and silently cuts off all commands after it (aof.c,
 * loadSingleAppendOnlyFile). The start of another command in the tail tells the two cases apart.
 */
export async function findAofTail(file: string, signal: AbortSignal): Promise<AofTail | null> {
  const scanner = new AofScanner();
  for await (const chunk of createReadStream(file, { signal })) scanner.push(chunk as Buffer);
  const { size } = await stat(file);
  const { completeBytes: start, committedBytes: loadableBytes, parseError } = scanner;
  if (loadableBytes === size) return null;
  const tail = (
    await buffer(createReadStream(file, { start, end: start + MAX_SEARCHED_BYTES, signal }))
  ).toString("latin1");
  const hasLaterCommand = /\*\d+\r\n\$\d+\r\n/.test(tail.slice(1));
  return {
    loadableBytes,
    bytes: size - loadableBytes,
    isDamage: hasLaterCommand || (parseError !== null && !tail.endsWith("\0")),
  };
}
