import { createWriteStream, existsSync } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { unreadRecord } from "../../cluster/judge/lost-writes.ts";
import type { UnreadLostWrites as Unread } from "../../cluster/upkeep-seen.ts";
import { explain, UsageError, VedetteError } from "../../errors.ts";
import { nameOf } from "../../operations/backup/archive/aof-format.ts";
import { withNode, type Context } from "../../operations/context.ts";
import { collectLostWrites } from "../../operations/lost-writes/collect.ts";
import { encodeForExport } from "../../operations/lost-writes/export.ts";
import {
  assertKept,
  lostWritesJson,
  keptCommands,
  type ShownEntry,
} from "../../operations/lost-writes/kept-commands.ts";
import { backIn, forgetVerb, putBackVerb } from "../../operations/lost-writes/put-back.ts";
import { findCommand, findKeys, readCommandTable, type CommandTable } from "../../redis/command-table.ts";
import { surveyLostWrites, type LostWrites, type Survey } from "../../runtimes/lost-writes.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json, type Io } from "../io.ts";
import { open, openAnyway } from "../open.ts";
import { formatCommandNames, printLostWrites, printPutBack } from "../print/lost-writes.ts";
import { isBySteward } from "../steward-child.ts";

/** Unless one failover is asked for, so many writes of each are shown. */
const SHORT = 20;
/** Of each word: bytes. */
const SHOWN_BYTES = 200;

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  if ([options.apply, options.forget, options.export].filter(Boolean).length > 1)
    throw new UsageError("--apply, --forget and --export are one at a time");
  const ctx = options.apply ? open(io, options) : openAnyway(io, options);
  const [id] = args;
  const isWhole = await collect(io, ctx);
  // The steward has them collected, and reads no list of them, which may be of gigabytes.
  if (isBySteward()) return isWhole ? 0 : 1;
  const { kept, unread } = await chosen(ctx, id);
  if (id !== undefined && unread[0] !== undefined) return salvage(invocation, ctx, unread[0]);
  for (const { message, action } of unread.map(unreadRecord)) io.note(`${message}; ${action}`);
  const code = await act(invocation, ctx, kept, unread);
  const isList = !options.apply && !options.forget && options.export === undefined;
  return unread.length > 0 || (isList && !isWhole) ? 1 : code;
}

async function act(
  invocation: Invocation,
  ctx: Context,
  entries: LostWrites[],
  skipped: Unread[],
): Promise<number> {
  const { io, args, options } = invocation;
  const request = { entries };
  if (options.apply)
    return carryOut(invocation, ctx, putBackVerb, request, {
      plan: ({ found }) => printPutBack(found, false),
      result: ({ done }) => (backIn(done) === 0 ? "nothing was put back" : printPutBack(done, true)),
    });
  if (options.forget)
    return carryOut(invocation, ctx, forgetVerb, request, {
      result: ({ forgotten, count }) =>
        forgotten.length === 0 ? "nothing was deleted" : `${count} kept writes are deleted`,
    });
  if (options.export !== undefined) return exportTo(io, ctx, entries, resolve(options.export));
  const table = entries.length === 0 ? null : await fetchCommandTable(ctx).catch(() => null);
  const limit = args[0] === undefined && !options.json ? SHORT : Infinity;
  const shown = await Promise.all(entries.map(async (entry) => read(ctx, entry, table, limit)));
  const values = options.values === true;
  if (options.json) json(io, { ...lostWritesJson(ctx.topology.name, shown, values), unread: skipped });
  else if (shown.length > 0 || skipped.length === 0) io.out(printLostWrites(shown, values, io.colours));
  return 0;
}

/** The actions that need no record. It takes its name: one that cannot be read now may be whole. */
async function salvage(invocation: Invocation, ctx: Context, unread: Unread): Promise<number> {
  const { io, options } = invocation;
  const entries = [{ id: unread.id, commands: 0 }];
  if (options.export !== undefined) return exportTo(io, ctx, entries, resolve(options.export));
  const { message, action } = unreadRecord(unread);
  if (!options.forget) throw new VedetteError(message, { next: action });
  return carryOut(invocation, ctx, forgetVerb, { entries }, { result: () => `${unread.id} is deleted` });
}

/** Collects the writes that nodes have set aside since. False when they cannot be had now: what is kept already is shown all the same. */
async function collect(io: Io, ctx: Context): Promise<boolean> {
  try {
    await collectLostWrites(ctx, "vedette lost-writes");
    return true;
  } catch (error) {
    io.note(`there may be more lost writes: ${explain(error)}`);
    return false;
  }
}

/** The writes that one failover has dropped, or those of all failovers. */
async function chosen({ runtime }: Context, id: string | undefined): Promise<Survey> {
  const { kept, unread } = await surveyLostWrites(runtime.store);
  const all = [...kept, ...unread].map((each) => each.id);
  const isChosen = (each: { id: string }) => id === undefined || each.id === id;
  if (id === undefined || all.includes(id))
    return { kept: kept.filter(isChosen), unread: unread.filter(isChosen) };
  throw new UsageError(`looking for the lost writes ${id}: there are none of that name`, {
    next: all.length === 0 ? "none are kept" : `there are ${all.join(", ")}`,
  });
}

/** Returns the command table of the first data node that responds. */
async function fetchCommandTable(ctx: Context): Promise<CommandTable> {
  let cause: unknown;
  for (const node of ctx.topology.redis.nodes) {
    try {
      return await withNode(ctx, node, (redis) => readCommandTable(redis, node.directives));
    } catch (error) {
      cause = error;
    }
  }
  throw new VedetteError(
    "checking the commands in the lost writes: no data node returned its command table",
    {
      cause,
      next: "vedette up",
    },
  );
}

/** Without a command table, the first argument of each command is shown as its key. */
async function read(
  { runtime }: Context,
  entry: LostWrites,
  table: CommandTable | null,
  limit: number,
): Promise<ShownEntry> {
  const commands: ShownEntry["commands"] = [];
  for await (const { db, time, words } of keptCommands(runtime.store, entry, SHOWN_BYTES)) {
    if (commands.length >= limit) break;
    const name = nameOf({ words });
    if (name === "multi" || name === "exec") continue;
    const info = table && findCommand(table, words);
    const keys = table === null ? words.slice(1, 2) : ((info && findKeys(info, words)) ?? []);
    commands.push({
      time,
      db,
      command: name.toUpperCase(),
      keys: keys.map(String),
      words: words.map(String),
    });
  }
  return { entry, commands };
}

async function exportTo(
  io: Io,
  ctx: Context,
  entries: Pick<LostWrites, "id" | "commands">[],
  file: string,
): Promise<number> {
  const kept = entries.filter(({ commands }) => commands !== null);
  if (kept.length === 0) throw new UsageError(`writing ${file}: there are no lost writes to be written`);
  if (existsSync(file))
    throw new UsageError(`writing ${file}: it is there already`, { next: "choose another name" });
  for (const entry of kept) await assertKept(ctx.runtime.store, entry);
  const table = await fetchCommandTable(ctx);
  const omitted = new Set<string>();
  async function* all() {
    for (const entry of kept)
      yield* encodeForExport(keptCommands(ctx.runtime.store, entry, Infinity), table, omitted);
  }
  await pipeline(all, createWriteStream(file, { mode: 0o600, flags: "wx" }));
  io.out(`${file} has them as Redis reads them: redis-cli --pipe < ${file} does all of them again`);
  if (omitted.size === 0) return 0;
  io.note(
    `omitted commands that are not data writes, and their transactions: ${formatCommandNames([...omitted])}; vedette lost-writes --values shows them`,
  );
  return 1;
}
