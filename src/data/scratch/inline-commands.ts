// A node would run the commands inside an RDB file of Valkey 9.2 (see hidden-commands.ts), and valkey-check-rdb skips them.
import { createReadStream } from "node:fs";
import { text } from "node:stream/consumers";
import type { Context } from "../../engine/context.ts";
import { STREAM_CHUNK_BYTES } from "../store/encoding/checksum-stream.ts";
import { withScratchServer, type ScratchServerOptions } from "./scratch-server.ts";

/** The opcode and the start of a command, as parseRespCommandFromReader in the Valkey source requires it. */
const MARKER = /^\xF2\*\d+\r\n\$/;
const MARKER_START = Buffer.from("\xF2*", "latin1");
const MAX_MARKER_BYTES = 32;

/** The formats that have no such opcode. */
const PLAIN_FORMAT = /^(?:REDIS00[01]\d|VALKEY080)/;

/**
 * Returns a function that takes the chunks of an RDB file in order, and returns true if the latest one may complete the start of a
 * command. A value can contain the same bytes.
 */
export function createInlineCommandSearch(): (chunk: Buffer) => boolean {
  let isPlain: boolean | undefined;
  let tail: Buffer = Buffer.alloc(0);
  return (chunk) => {
    if ((isPlain ??= PLAIN_FORMAT.test(chunk.toString("latin1", 0, 9)))) return false;
    const data = Buffer.concat([tail, chunk]);
    tail = data.subarray(-MAX_MARKER_BYTES);
    for (let at = data.indexOf(MARKER_START); at !== -1; at = data.indexOf(MARKER_START, at + 1))
      if (MARKER.test(data.toString("latin1", at, at + MAX_MARKER_BYTES))) return true;
    return false;
  };
}

/**
 * Checks that an RDB file has no command that does more than write data. Loads it only if it may have a command.
 *
 * @throws {DataLoadRejectedError} that names the command
 */
export async function assertNoUnsafeCommands(ctx: Context, options: ScratchServerOptions): Promise<void> {
  const { rdb, signal } = options;
  if (PLAIN_FORMAT.test(await text(createReadStream(rdb, { end: 8 })))) return;
  const mayHaveCommand = createInlineCommandSearch();
  for await (const chunk of createReadStream(rdb, {
    signal,
    highWaterMark: STREAM_CHUNK_BYTES,
  }) as AsyncIterable<Buffer>)
    if (mayHaveCommand(chunk)) return withScratchServer(ctx, options, async () => {});
}
