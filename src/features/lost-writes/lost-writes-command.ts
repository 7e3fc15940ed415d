import { createWriteStream, existsSync } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { pluralize } from "../../base/units.ts";
import {
  createUnreadableLostWritesFinding,
  describeLostWrites,
} from "../../cluster/checks/lost-writes-checks.ts";
import type { UnreadableLostWrites as Unread } from "../../cluster/maintenance-status.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { getCommandName } from "../../redis/aof-format.ts";
import {
  findRedisCommandInfo,
  findCommandKeys,
  readRedisCommandTable,
  type RedisCommandTable,
  isDataWrite,
} from "../../redis/command-table.ts";
import { scanLostWrites, type LostWrites, type LostWritesStoreScan } from "../../state/lost-writes-store.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson, type Io } from "../../terminal/io.ts";
import { openContext, openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { renderTable } from "../../terminal/table.ts";
import { collectLostWrites } from "./collect-lost-writes.ts";
import { parseKeyId } from "./key-states.ts";
import {
  countReplayedWrites,
  deleteLostWritesOperation,
  describeDeletedWrites,
  replayLostWritesOperation,
  type LostWritesReplayResult,
} from "./replay-lost-writes.ts";
import {
  assertLostWritesStored,
  toLostWritesJson,
  readLostWriteCommands,
  type LostWritesListing,
  encodeReplayUnit,
  groupIntoReplayUnits,
  type LostWriteCommand,
} from "./stored-commands.ts";

/** The number of writes shown per failover, unless one failover is selected by ID. */
const PREVIEW_COMMAND_COUNT = 20;
/** The maximum length shown of each command argument, in bytes. */
const MAX_SHOWN_ARG_BYTES = 200;

/**
 * Implements `vedette lost-writes`: lists, exports, reapplies or deletes the writes that failovers dropped.
 */
export async function runLostWritesCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  if ([options.apply, options.delete, options.export].filter(Boolean).length > 1)
    throw new UsageError("only one of --apply, --delete and --export can be used at a time");
  const ctx = options.apply ? openContext(io, options) : openPasswordOptionalContext(io, options);
  const [id] = args;
  const isComplete = await tryCollectLostWrites(io, ctx);
  // The supervisor only needs the writes collected. Skip the listing, which could read gigabytes.
  if (isStartedBySupervisor()) return isComplete ? 0 : 1;
  const { entries, unreadable } = await selectLostWrites(ctx, id);
  if (id !== undefined && unreadable[0] !== undefined)
    return handleUnreadableEntry(invocation, ctx, unreadable[0]);
  for (const { message, action } of unreadable.map(createUnreadableLostWritesFinding))
    io.log(`${message}; ${action}`);
  const code = await runSelectedAction(invocation, ctx, entries, unreadable);
  const isList = !options.apply && !options.delete && options.export === undefined;
  return unreadable.length > 0 || (isList && !isComplete) ? 1 : code;
}

async function runSelectedAction(
  invocation: Invocation,
  ctx: Context,
  entries: LostWrites[],
  skipped: Unread[],
): Promise<number> {
  const { io, args, options } = invocation;
  const request = { entries };
  if (options.apply)
    return runOperationInCli(invocation, ctx, replayLostWritesOperation, request, {
      plan: ({ previews }) => renderLostWritesReplayReport(previews, false),
      result: ({ results }) =>
        countReplayedWrites(results) === 0
          ? "no writes were replayed"
          : renderLostWritesReplayReport(results, true),
    });
  if (options.delete)
    return runOperationInCli(invocation, ctx, deleteLostWritesOperation, request, {
      result: ({ deleted, count }) =>
        deleted.length === 0
          ? "nothing was deleted"
          : `deleted ${describeDeletedWrites(count, deleted.length)}`,
    });
  if (options.export !== undefined) return exportLostWrites(io, ctx, entries, resolve(options.export));
  const commandTable = entries.length === 0 ? null : await fetchCommandTable(ctx).catch(() => null);
  const limit = args[0] === undefined && !options.json ? PREVIEW_COMMAND_COUNT : Infinity;
  const shownEntries = await Promise.all(
    entries.map(async (entry) => readEntryForDisplay(ctx, entry, commandTable, limit)),
  );
  const values = options.values === true;
  if (options.json)
    printJson(io, { ...toLostWritesJson(ctx.topology.name, shownEntries, values), unreadable: skipped });
  else if (shownEntries.length > 0 || skipped.length === 0)
    io.out(renderLostWrites(shownEntries, values, io.colors));
  return 0;
}

/**
 * Exports or deletes an entry whose record is unreadable; neither action needs the record. The user must name
 * the entry explicitly, because it may be intact and only temporarily unreadable.
 */
async function handleUnreadableEntry(
  invocation: Invocation,
  ctx: Context,
  unreadable: Unread,
): Promise<number> {
  const { io, options } = invocation;
  const entries = [{ id: unreadable.id, commands: 0 }];
  if (options.export !== undefined) return exportLostWrites(io, ctx, entries, resolve(options.export));
  const { message, action } = createUnreadableLostWritesFinding(unreadable);
  if (!options.delete) throw new VedetteError(message, { next: action });
  return runOperationInCli(
    invocation,
    ctx,
    deleteLostWritesOperation,
    { entries },
    { result: () => `${unreadable.id} was deleted` },
  );
}

/**
 * Collects lost writes from the files that nodes have saved since the last collection. Returns false if that
 * fails; previously collected writes can still be shown.
 */
async function tryCollectLostWrites(io: Io, ctx: Context): Promise<boolean> {
  try {
    await collectLostWrites(ctx, "vedette lost-writes");
    return true;
  } catch (error) {
    io.log(
      `could not collect the latest lost writes, so the list may be incomplete: ${describeError(error)}`,
    );
    return false;
  }
}

/**
 * Returns the lost writes of one failover, or of all failovers if no ID is given.
 * @throws UsageError if the ID is unknown
 */
async function selectLostWrites({ runtime }: Context, id: string | undefined): Promise<LostWritesStoreScan> {
  const { entries, unreadable } = await scanLostWrites(runtime.store);
  const ids = [...entries, ...unreadable].map((entry) => entry.id);
  const isSelected = (entry: { id: string }) => id === undefined || entry.id === id;
  if (id === undefined || ids.includes(id))
    return { entries: entries.filter(isSelected), unreadable: unreadable.filter(isSelected) };
  throw new UsageError(`looking up lost writes ${id}: no entry has that ID`, {
    next: ids.length === 0 ? "no lost writes are currently saved" : `choose one of: ${ids.join(", ")}`,
  });
}

/** Returns the command table of the first data node that responds. */
async function fetchCommandTable(ctx: Context): Promise<RedisCommandTable> {
  let cause: unknown;
  for (const node of ctx.topology.redis.nodes) {
    try {
      return await withNodeConnection(ctx, node, (redis) => readRedisCommandTable(redis, node.directives));
    } catch (error) {
      cause = error;
    }
  }
  throw new VedetteError(
    "checking the commands in the lost writes: no data node returned its command table",
    {
      cause,
      next: "run `vedette up` to start the cluster",
    },
  );
}

/**
 * Reads up to `limit` commands of an entry for display. Without a command table, the first argument of each
 * command is shown as its key.
 */
async function readEntryForDisplay(
  { runtime }: Context,
  entry: LostWrites,
  table: RedisCommandTable | null,
  limit: number,
): Promise<LostWritesListing> {
  const commands: LostWritesListing["commands"] = [];
  for await (const { db, time, argv } of readLostWriteCommands(runtime.store, entry, MAX_SHOWN_ARG_BYTES)) {
    if (commands.length >= limit) break;
    const name = getCommandName({ argv });
    if (name === "multi" || name === "exec") continue;
    const info = table && findRedisCommandInfo(table, argv);
    const keys = table === null ? argv.slice(1, 2) : ((info && findCommandKeys(info, argv)) ?? []);
    commands.push({
      time,
      db,
      command: name.toUpperCase(),
      keys: keys.map(String),
      argv: argv.map(String),
    });
  }
  return { entry, commands };
}

async function exportLostWrites(
  io: Io,
  ctx: Context,
  entries: Pick<LostWrites, "id" | "commands">[],
  file: string,
): Promise<number> {
  const exportable = entries.filter(({ commands }) => commands !== null);
  if (exportable.length === 0)
    throw new UsageError(`cannot write ${file}: there are no lost writes to export`);
  if (existsSync(file))
    throw new UsageError(`writing ${file}: the file already exists`, {
      next: "choose a different file name",
    });
  for (const entry of exportable) await assertLostWritesStored(ctx.runtime.store, entry);
  const table = await fetchCommandTable(ctx);
  const omitted = new Set<string>();
  async function* encodeEntries() {
    for (const entry of exportable)
      yield* encodeLostWritesForExport(
        readLostWriteCommands(ctx.runtime.store, entry, Infinity),
        table,
        omitted,
      );
  }
  await pipeline(encodeEntries, createWriteStream(file, { mode: 0o600, flags: "wx" }));
  io.out(
    `exported the lost writes to ${file} in RESP format; to replay all of them, run \`redis-cli --pipe < ${file}\``,
  );
  if (omitted.size === 0) return 0;
  io.log(
    `omitted commands that are not data writes, and their transactions: ${formatCommandNames([...omitted])}; run \`vedette lost-writes --values\` to see them`,
  );
  return 1;
}

/** The maximum width of a table cell, in characters. Wider cells make the other columns hard to read. */
const MAX_CELL_WIDTH = 60;
/** How many key names are listed before "and N more". */
const MAX_LISTED_KEYS = 10;

/**
 * Renders the lost writes of each failover. Values are shown only on request, because others may be able to
 * see the terminal.
 */
function renderLostWrites(
  entries: readonly LostWritesListing[],
  showValues: boolean,
  colors: Colors,
): string {
  if (entries.length === 0) return "no lost writes to replay or delete";
  const blocks = entries.map(({ entry, commands }) => {
    const rows = commands.map(({ time, db, command, keys, argv: args }) => [
      formatLocalTime(time),
      db === 0 ? toSafeCell(command) : `${toSafeCell(command)} (db ${db})`,
      toSafeCell(keys.join(" ") || "-"),
      ...(showValues ? [toSafeCell(args.slice(1).join(" "))] : []),
    ]);
    const columns = ["TIME", "COMMAND", "KEY", ...(showValues ? ["ARGUMENTS"] : [])];
    const hiddenCount = (entry.commands ?? 0) - commands.length;
    return [
      colors.bold(entry.id),
      `  ${formatLostWritesSummary(entry)}`,
      `  cause: ${entry.cause}`,
      `  advice: ${entry.advice}`,
      ...(entry.uncertainCount > 0
        ? [`  ${entry.to} may already have received the first ${entry.uncertainCount} of these writes`]
        : []),
      ...(entry.incompleteReason === null
        ? []
        : [`  ${entry.commands === null ? "no" : "not all"} writes were saved: ${entry.incompleteReason}`]),
      ...(rows.length === 0 ? [] : renderTable(columns, rows).map((line) => `  ${line}`)),
      ...(hiddenCount > 0
        ? [`  and ${hiddenCount} more; run \`vedette lost-writes ${entry.id}\` to list them`]
        : []),
    ].join("\n");
  });
  const next = entries.some(({ entry }) => entry.commands !== null)
    ? "run `vedette lost-writes --apply` to replay the writes whose keys are unchanged since the failover,\nor `vedette lost-writes --delete` to delete the saved writes"
    : "no writes can be replayed; run `vedette lost-writes --delete` to clear the WRITES_DROPPED warning";
  return `${blocks.join("\n\n")}\n\n${next}`;
}

function formatLostWritesSummary(lost: LostWrites): string {
  const { from, until } = lost;
  const when =
    from === until
      ? `at ${formatLocalTime(until)}`
      : `between ${formatLocalTime(from)} and ${formatLocalTime(until)}`;
  return `${describeLostWrites(lost)}, ${when}`;
}

/**
 * Renders the writes that `vedette lost-writes --apply` can reapply or has reapplied, and those that it
 * skips.
 */
function renderLostWritesReplayReport(
  reports: readonly (readonly [LostWrites, LostWritesReplayResult])[],
  done: boolean,
): string {
  if (reports.length === 0) return "no lost writes to replay";
  const lines = reports.flatMap(([{ id }, { replayed, skipped, changedKeys, unsupported }]) => [
    `${id}: ${pluralize(replayed, "write")} ${done ? "replayed" : "can be replayed"}${skipped > 0 ? `, ${skipped} skipped (still saved)` : ""}`,
    ...(changedKeys.length > 0
      ? [`  keys that were or may have been modified since the failover: ${formatKeyList(changedKeys)}`]
      : []),
    ...(unsupported.length > 0
      ? [
          `  commands that are never replayed (their entire transaction is skipped): ${formatCommandNames(unsupported)}`,
        ]
      : []),
  ]);
  return lines.join("\n");
}

/** Formats command names from a lost-writes file, which can contain terminal control characters. */
function formatCommandNames(names: readonly string[]): string {
  return names.map((name) => toSafeCell(name.toUpperCase())).join(", ");
}

function formatKeyList(keys: readonly string[]): string {
  const names = keys.slice(0, MAX_LISTED_KEYS).map((id) => {
    const { db, key } = parseKeyId(id);
    return db === 0 ? toSafeCell(key.toString()) : `${toSafeCell(key.toString())} (db ${db})`;
  });
  const hiddenCount = keys.length - names.length;
  return names.join(", ") + (hiddenCount > 0 ? ` and ${hiddenCount} more` : "");
}

/**
 * Formats a time in the local zone, as `history` prints it. The Swedish locale produces an ISO-style date.
 */
function formatLocalTime(time: number | null): string {
  return time === null ? "-" : new Date(time).toLocaleString("sv-SE");
}

/** Replaces control characters with `?` and truncates the text to the maximum cell width. */
function toSafeCell(text: string): string {
  const plain = text.replaceAll(/\p{C}/gu, "?");
  return plain.length > MAX_CELL_WIDTH ? `${plain.slice(0, MAX_CELL_WIDTH - 1)}…` : plain;
}

/**
 * Encodes lost writes for `redis-cli --pipe`. The operator runs that with admin permissions, so the stored bytes are never copied:
 * a command that is not a data write is omitted, together with its transaction.
 *
 * @param omitted receives the names of the commands that are not data writes
 */
async function* encodeLostWritesForExport(
  commands: AsyncIterable<LostWriteCommand>,
  table: RedisCommandTable,
  omitted: Set<string>,
): AsyncGenerator<Buffer> {
  const isForbidden = ({ argv }: LostWriteCommand) => {
    const info = findRedisCommandInfo(table, argv);
    return info === null || !isDataWrite(info);
  };
  for await (const unit of groupIntoReplayUnits(commands, table)) {
    const forbidden = unit.commands.filter(isForbidden);
    for (const command of forbidden) omitted.add(getCommandName(command));
    if (forbidden.length === 0) yield encodeReplayUnit(unit);
  }
}
