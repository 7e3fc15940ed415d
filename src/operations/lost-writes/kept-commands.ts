import { createReadStream, createWriteStream, renameSync, type WriteStream } from "node:fs";
import { once } from "node:events";
import { finished } from "node:stream/promises";
import {
  commandsFile,
  forgetLostWrites,
  noteLostWrites,
  type LostWrites,
} from "../../runtimes/lost-writes.ts";
import type { Topology } from "../../topology/model.ts";
import { AofScan, nameOf } from "../backup/archive/aof-format.ts";
import { isData } from "./parting.ts";
import { isPractice, keyId, keysOf, type KeyPlaces } from "./written-keys.ts";
import { encoded } from "../../redis/replication-stream.ts";

/** A write that is kept. */
export interface KeptCommand {
  db: number;
  /** Each no longer than was asked for. */
  words: Buffer[];
  /** Wall clock ms, of the second; null where the node did not write down its time. */
  time: number | null;
}

/** Without what drills have written. @param keep of each word: bytes */
export async function* keptCommands(
  topology: Topology,
  entry: Pick<LostWrites, "id" | "commands">,
  keep: number,
): AsyncGenerator<KeptCommand> {
  if (entry.commands === null) return;
  let found: KeptCommand[] = [];
  const scan = new AofScan({
    keep,
    command: (command) => {
      const { db, words, time } = command;
      if (isData(command) && !isPractice(command))
        found.push({ db: db ?? 0, words, time: time === null ? null : time * 1000 });
    },
  });
  for await (const chunk of createReadStream(commandsFile(topology, entry), { highWaterMark: 1024 * 1024 })) {
    scan.push(chunk as Buffer);
    yield* found;
    found = [];
  }
}

/** Commands that are run together: one write, or a transaction. */
export interface Unit {
  commands: KeptCommand[];
  keys: string[];
  bytes: number;
}

/** A transaction without an end was never done, either (aof.c, loadSingleAppendOnlyFile). */
export async function* unitsOf(
  commands: AsyncIterable<KeptCommand>,
  places: KeyPlaces,
): AsyncGenerator<Unit> {
  let transaction: KeptCommand[] | null = null;
  for await (const command of commands) {
    const name = nameOf(command);
    if (name === "multi") transaction = [];
    else if (name === "exec") {
      if (transaction !== null && transaction.length > 0) yield unitOf(transaction, places);
      transaction = null;
    } else if (transaction === null) yield unitOf([command], places);
    else transaction.push(command);
  }
}

function unitOf(commands: KeptCommand[], places: KeyPlaces): Unit {
  const keys = commands.flatMap((each) => keysOf(places, each).map((key) => keyId(each.db, key)));
  const bytes = commands.flatMap(({ words }) => words).reduce((sum, { length }) => sum + length, 0);
  return { commands, keys: [...new Set(keys)], bytes };
}

/** The remainder of kept writes while others are put back: it takes their place at the end. */
export class Rest {
  private readonly file: string;
  private readonly out: WriteStream;
  private commands = 0;

  constructor(
    private readonly topology: Topology,
    private readonly entry: LostWrites,
  ) {
    this.file = commandsFile(topology, entry);
    this.out = createWriteStream(`${this.file}.rest`, { mode: 0o600 });
  }

  async add({ commands }: Unit): Promise<void> {
    this.commands += commands.length;
    const writes = commands.flatMap(({ db, words }) => [["SELECT", String(db)], words]);
    const all = commands.length > 1 ? [["MULTI"], ...writes, ["EXEC"]] : writes;
    if (!this.out.write(Buffer.concat(all.map(encoded)))) await once(this.out, "drain");
  }

  async end(): Promise<void> {
    this.out.end();
    await finished(this.out);
    renameSync(`${this.file}.rest`, this.file);
    if (this.commands === 0) forgetLostWrites(this.topology, this.entry);
    else
      noteLostWrites(this.topology, {
        ...this.entry,
        commands: this.commands,
        bytes: this.out.bytesWritten,
      });
  }
}

/** One failover, and its writes as far as they are shown. */
export interface ShownEntry {
  entry: LostWrites;
  commands: { time: number | null; db: number; command: string; keys: string[]; words: string[] }[];
}

/** `vedette lost-writes --json`. */
export function lostWritesJson(cluster: string, shown: readonly ShownEntry[], values: boolean) {
  return {
    schema: 1,
    cluster,
    lostWrites: shown.map(({ entry: { schema: _stored, ...entry }, commands }) => ({
      ...entry,
      writes: commands.map(({ words, ...command }) => ({
        ...command,
        ...(values && { arguments: words.slice(1) }),
      })),
    })),
  };
}
