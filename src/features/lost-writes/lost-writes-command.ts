import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { syncToDisk } from "../../base/disk-sync.ts";
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { pluralize } from "../../base/units.ts";
import { formatDateAndSecond } from "../../base/time-format.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import type { Context } from "../../engine/context.ts";
import { fetchCommandTable } from "../../engine/node-command-table.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import { getCommandName } from "../../data/commands/aof-scanner.ts";
import {
  findRedisCommandInfo,
  findCommandKeys,
  type RedisCommandTable,
  isDataWrite,
  isInternalCommand,
} from "../../redis/command-table.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { scanLostWrites, type LostWrites, type LostWritesStoreScan } from "../../state/lost-writes-store.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson, type Io } from "../../terminal/io.ts";
import { openContext, openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { renderTable } from "../../terminal/table.ts";
import { renderPrefixCounts } from "../../data/keys/key-prefixes.ts";
import { collectLostWrites } from "./collect-lost-writes.ts";
import { describeLostWrites } from "./describe-losses.ts";
import { parseKeyId } from "../../data/commands/command-keys.ts";
import {
  countReplayedWrites,
  replayLostWritesOperation,
  type LostWritesReplayResult,
} from "./replay-lost-writes.ts";
import {
  toLostWritesJson,
  readLostWriteCommands,
  type LostWritesListing,
  encodeReplayUnit,
  groupIntoReplayUnits,
  type LostWriteCommand,
  type LostWritesJson,
} from "./stored-commands.ts";
import { listAnswers, type LossAnswer } from "./list-answers.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { ignoreFileInGit } from "../../state/git-ignore.ts";
import { isTransactionBoundary } from "../../data/commands/transactions.ts";

/** The number of closed failovers, and of writes per failover, that the text output shows without an ID. */
const PREVIEW_COUNT = 20;
/** The maximum length shown of each command argument, in bytes. */
const MAX_SHOWN_ARG_BYTES = 200;

/**
 * Implements `vedette lost-writes`: lists, exports or reapplies the writes that failovers dropped.
 */
export async function runLostWritesCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  if (options.apply && options.export !== undefined)
    throw new UsageError("only one of --apply and --export can be used at a time");
  const ctx = options.apply ? openContext(io, options) : openPasswordOptionalContext(io, options);
  const [id] = args;
  const isComplete = await tryCollectLostWrites(io, ctx);
  // The supervisor only needs the writes collected. Skip the listing, which could read gigabytes.
  if (isStartedBySupervisor()) return isComplete ? 0 : 1;
  const selection = await selectEntries(ctx, id);
  const problems = selection.unreadable.map((each) => ({
    message: `a failover lost writes, and they cannot be shown or replayed: ${each.reason}`,
    remedy: advise`make that file readable; if it is corrupt, run ${vedette`lost-writes ${each.id} --export FILE`} to save the writes, and then ${vedette`acknowledge ${each.id} --reason TEXT --delete`}`,
  }));
  // Exporting needs no record. The user must name the entry, because it may be only temporarily unreadable.
  if (id !== undefined && problems[0] !== undefined) {
    if (options.export !== undefined) return runSelectedAction(invocation, ctx, selection, [id]);
    throw new VedetteError(problems[0].message, { next: problems[0].remedy });
  }
  for (const { message, remedy } of problems) io.log(`${message}; ${formatAdvice(remedy)}`);
  const code = await runSelectedAction(
    invocation,
    ctx,
    selection,
    selection.entries.map((entry) => entry.id),
  );
  const isList = !options.apply && options.export === undefined;
  return problems.length > 0 || (isList && !isComplete) ? 1 : code;
}

type Selection = LostWritesStoreScan & { failovers: LossAnswer[] };

/** @param savedIds the entries whose saved writes are exported */
async function runSelectedAction(
  invocation: Invocation,
  ctx: Context,
  { failovers, entries, unreadable }: Selection,
  savedIds: string[],
): Promise<number> {
  const { io, args, options } = invocation;
  const unknown = args[0] === undefined ? undefined : failovers.find(({ isUnlisted }) => isUnlisted);
  if ((options.apply || options.export !== undefined) && unknown !== undefined)
    throw new VedetteError(
      `${options.apply ? "replaying" : "exporting"} ${unknown.id}: no writes are saved: ${unknown.summary}`,
      { next: adviseComparison(unknown) },
    );
  if (options.apply)
    return runOperationInCli(
      invocation,
      ctx,
      replayLostWritesOperation,
      { entries: args[0] === undefined ? selectOpenLosses(io, entries, failovers) : entries },
      {
        plan: ({ previews }) => renderLostWritesReplayReport(previews, false),
        result: ({ results }) => renderReplayOutcome(results),
        hasFailed: ({ results }) => results.some(([, { skipped }]) => skipped > 0),
      },
    );
  if (options.export !== undefined) {
    const sources = savedIds.map((id) => readLostWriteCommands(ctx.runtime.store, { id }, Infinity));
    if (sources.length === 0)
      throw new UsageError(`cannot write ${options.export}: there are no saved writes to export`, {
        next: advise`run ${vedette`lost-writes`} to list the entries`,
      });
    return exportWrites(io, ctx, sources, resolve(options.export));
  }
  const commandTable =
    entries.length === 0
      ? null
      : await fetchCommandTable(ctx, "checking the commands in the lost writes").catch(() => null);
  const limit = args[0] === undefined && !options.json ? PREVIEW_COUNT : Infinity;
  const values = options.values === true;
  const maxArgBytes = values && options.json ? Infinity : MAX_SHOWN_ARG_BYTES;
  const listings = await Promise.all(
    entries.map(async (entry) => readEntryForDisplay(ctx, entry, commandTable, { limit, maxArgBytes })),
  );
  if (options.json)
    printJson(io, {
      ...toLostWritesJson(ctx.topology.name, failovers, listings, values),
      unreadable,
    } satisfies LostWritesJson);
  else if (failovers.length + listings.length === 0 && unreadable.length === 0)
    io.out("no failover is recorded");
  else io.out(renderEntries({ failovers, listings, unreadable }, values, io.colors));
  return 0;
}

/**
 * Returns the saved writes that a replay without an ID includes, and names the others. Clients may have repeated the writes
 * of an "unknown", and an operator has already decided about an acknowledged loss.
 */
function selectOpenLosses(
  io: Io,
  entries: readonly LostWrites[],
  failovers: readonly LossAnswer[],
): LostWrites[] {
  return entries.filter(({ id }) => {
    const { answer, review = "closed" } = failovers.find((each) => each.id === id) ?? {};
    if (answer === "lost" && review === "open") return true;
    const reason = review === "closed" ? "its incident is closed" : "its loss is not proven";
    io.log(
      formatAdvice(
        advise`skipping ${id}, because ${reason}; to replay it anyway, run ${vedette`lost-writes ${id} --apply`}`,
      ),
    );
    return false;
  });
}

/** Returns the advice for a failover whose lost writes cannot all be listed. */
function adviseComparison({ safetyCopy }: LossAnswer): Advice {
  return safetyCopy === null
    ? advise`run ${vedette`backup list`} to see whether a node has a safety copy`
    : advise`run ${vedette`restore ${safetyCopy} --keys ${"*"} --dry-run`} to compare the safety copy with the cluster`;
}

/**
 * Collects lost writes from the safety copies that have appeared since the last collection. Returns false if that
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
 * Returns the answer and the saved writes of one failover, or of all failovers if no ID is given.
 * @throws UsageError if the ID is unknown
 */
async function selectEntries({ runtime }: Context, id: string | undefined): Promise<Selection> {
  const { entries, unreadable } = await scanLostWrites(runtime.store);
  const failovers = listAnswers(
    await readFailoverLog(runtime.store),
    (await runtime.store.read(INCIDENTS_RECORD)) ?? [],
  );
  const select = <T extends { id: string }>(all: T[]) =>
    all.filter((each) => id === undefined || each.id === id);
  if (id === undefined || select([...failovers, ...entries, ...unreadable]).length > 0)
    return { failovers: select(failovers), entries: select(entries), unreadable: select(unreadable) };
  throw new UsageError(`looking up lost writes ${id}: no entry has that ID`, {
    next: advise`run ${vedette`lost-writes`} to list the entries`,
  });
}

/**
 * Reads up to `limit` commands of an entry for display. Without a command table, the first argument of each
 * command is shown as its key.
 */
async function readEntryForDisplay(
  { runtime }: Context,
  entry: LostWrites,
  table: RedisCommandTable | null,
  { limit, maxArgBytes }: { limit: number; maxArgBytes: number },
): Promise<LostWritesListing> {
  const commands: LostWritesListing["commands"] = [];
  for await (const { db, time, argv, part } of readLostWriteCommands(runtime.store, entry, maxArgBytes)) {
    if (commands.length >= limit) break;
    if (isTransactionBoundary(part)) continue;
    const info = table && findRedisCommandInfo(table, argv);
    const keys = table === null ? argv.slice(1, 2) : ((info && findCommandKeys(info, argv)) ?? []);
    commands.push({
      time,
      db,
      command: getCommandName({ argv }).toUpperCase(),
      keys,
      argv,
    });
  }
  return { entry, commands };
}

async function exportWrites(
  io: Io,
  ctx: Context,
  sources: AsyncIterable<LostWriteCommand>[],
  file: string,
): Promise<number> {
  if (existsSync(file))
    throw new UsageError(`writing ${file}: the file already exists`, {
      next: "choose a different file name",
    });
  const table = await fetchCommandTable(ctx, "checking the commands in the lost writes");
  const omitted = new Set<string>();
  async function* encodeSources() {
    for (const source of sources) yield* encodeLostWritesForExport(source, table, omitted);
  }
  // The export must survive a power cut, because it is the only copy once the user closes the entry.
  await writeStreamToFile(encodeSources(), file, { flags: "wx", flush: true });
  ignoreFileInGit(file);
  await syncToDisk(dirname(file));
  io.out(`exported the lost writes to ${file} in RESP format`);
  io.out(
    `to replay all of them, pipe that file into ${formatAdvice(vedette`connect-master -- --pipe`)}; this overwrites newer values of their keys`,
  );
  if (omitted.size === 0) return 0;
  io.log(
    `omitted commands that are not data writes, and their transactions: ${formatCommandNames([...omitted])}; run ${formatAdvice(vedette`lost-writes --values`)} to see them`,
  );
  return 1;
}

/** The maximum width of a table cell, in characters. Wider cells make the other columns hard to read. */
const MAX_CELL_WIDTH = 60;
/** How many key names are listed before "and N more". */
const MAX_LISTED_KEYS = 10;

const ANSWER_LABELS = { none: "none lost", lost: "writes lost", unknown: "unknown" };

interface EntryList extends Pick<Selection, "failovers" | "unreadable"> {
  listings: readonly LostWritesListing[];
}

/** Renders one block for each failover. Older entries are shown only until they are closed. */
export function renderEntries(
  { failovers, listings, unreadable }: EntryList,
  showValues: boolean,
  colors: Colors,
): string {
  const blocks = failovers.flatMap((entry, index) => {
    const { id, answer, summary, review, isUnlisted } = entry;
    const saved = listings.find((each) => each.entry.id === id);
    const isClosed = review === "closed" && saved === undefined && !unreadable.some((each) => each.id === id);
    if (isClosed && index < failovers.length - PREVIEW_COUNT) return [];
    const label = entry.hasLostDrillWrites === true ? "only a drill's writes lost" : ANSWER_LABELS[answer];
    const lines = [
      `${colors.bold(id)}: ${label}${isClosed && answer !== "none" ? " (closed)" : ""}`,
      ...(saved === undefined ? [summary] : renderSavedWrites(saved, showValues, answer === "lost")),
      ...(review === "open" && (isUnlisted || answer === "unknown" || saved?.entry.incompleteReason)
        ? [formatAdvice(adviseComparison(entry))]
        : []),
    ];
    return [lines.join("\n  ")];
  });
  // Saved writes can outlive their entry in the failover log.
  for (const saved of listings.filter(({ entry }) => !failovers.some(({ id }) => id === entry.id)))
    blocks.push(
      [`${colors.bold(saved.entry.id)}: ${ANSWER_LABELS.lost}`, ...renderSavedWrites(saved, showValues)].join(
        "\n  ",
      ),
    );
  const replayId = listings.length === 1 ? (listings[0]?.entry.id ?? "") : "ID";
  if (listings.length > 0)
    blocks.push(
      `run ${formatAdvice(vedette`lost-writes ${replayId} --apply`)} to replay the writes whose keys are unchanged since the failover`,
    );
  return blocks.join("\n\n");
}

/** Renders the lost writes of a failover. Values are shown only on request, because others may see the terminal. */
function renderSavedWrites(
  { entry, commands }: LostWritesListing,
  showValues: boolean,
  isProven = true,
): string[] {
  const rows = commands.map(({ time, db, command, keys, argv: args }) => [
    formatLocalTime(time),
    db === 0 ? toSafeCell(command) : `${toSafeCell(command)} (db ${db})`,
    formatKeyCell(keys),
    ...(showValues ? [toSafeCell(args.slice(1).join(" "))] : []),
  ]);
  const columns = ["TIME", "COMMAND", "KEY", ...(showValues ? ["ARGUMENTS"] : [])];
  const hiddenCount = entry.commands - commands.length;
  return [
    formatLostWritesSummary(entry, isProven),
    `cause: ${entry.cause}`,
    `advice: ${formatAdvice(entry.advice)}`,
    ...(entry.incompleteReason === null ? [] : [`more writes may be lost: ${entry.incompleteReason}`]),
    ...(rows.length === 0 ? [] : renderTable(columns, rows)),
    ...(showValues && rows.some((row) => row.at(-1)?.endsWith("…"))
      ? [`run ${formatAdvice(vedette`lost-writes ${entry.id} --json --values`)} for the complete arguments`]
      : []),
    ...(hiddenCount > 0
      ? [`and ${hiddenCount} more; run ${formatAdvice(vedette`lost-writes ${entry.id}`)} to list them`]
      : []),
  ];
}

function formatLostWritesSummary(lost: LostWrites, isProven: boolean): string {
  const { from, until } = lost;
  const when =
    from === until
      ? `at ${formatLocalTime(until)}`
      : `between ${formatLocalTime(from)} and ${formatLocalTime(until)}`;
  return `${describeLostWrites(lost, isProven)}, ${when}`;
}

/**
 * Renders the writes that `vedette lost-writes --apply` can reapply or has reapplied, and those that it
 * skips.
 */
function renderLostWritesReplayReport(
  reports: readonly (readonly [LostWrites, LostWritesReplayResult])[],
  done: boolean,
): string {
  if (reports.length === 0)
    return formatAdvice(
      advise`no open, proven loss has saved writes; ${vedette`history --incidents`} shows any other losses`,
    );
  const lines = reports.flatMap(([{ id }, { replayed, skipped, causes, changedKeys, unsupported }]) => [
    `${id}: ${pluralize(replayed, "write")} ${done ? "replayed" : "can be replayed"}${skipped > 0 ? `, ${skipped} skipped (still saved)` : ""}`,
    ...(changedKeys.length > 0
      ? [`  keys that were or may have been modified since the failover: ${formatKeyList(changedKeys)}`]
      : []),
    ...(unsupported.length > 0
      ? [
          `  commands that are never replayed (their entire transaction is skipped): ${formatCommandNames(unsupported)}`,
        ]
      : []),
    ...(causes.untracked === undefined
      ? []
      : [
          "  it is unknown which keys were modified since the failover: the master has written more than its replication backlog holds (repl-backlog-size), was flushed, or was replaced",
        ]),
    ...(causes.interrupted === undefined
      ? []
      : [`  writes to keys that an interrupted replay may already have written: ${causes.interrupted}`]),
    ...(causes.dependent === undefined
      ? []
      : [`  writes that follow a skipped write to one of their keys, or its expiry: ${causes.dependent}`]),
    ...(done || replayed === 0
      ? []
      : [
          "  a deletion of a missing key leaves no trace, so this also creates sessions that users have logged out of since",
        ]),
  ]);
  return lines.join("\n");
}

/** Renders what a replay has brought back, what it has not, and what to do about the rest. */
function renderReplayOutcome(results: readonly (readonly [LostWrites, LostWritesReplayResult])[]): string {
  const headline =
    countReplayedWrites(results) === 0
      ? "no writes were replayed"
      : renderLostWritesReplayReport(results, true);
  if (results.length === 0) return headline;
  const rest = results.flatMap(([{ id, incompleteReason }, { skipped, prefixes, nextSteps }]) => [
    ...(skipped === 0
      ? []
      : [
          `not recovered: ${pluralize(skipped, "write")} of ${id}${prefixes.length === 0 ? "" : ", to these keys:"}`,
          ...renderPrefixCounts(prefixes, "    "),
          ...nextSteps.map((step) => `  ${formatAdvice(step)}`),
        ]),
    ...(incompleteReason === null
      ? []
      : [`${id} may have lost more writes than were saved: ${incompleteReason}`]),
  ]);
  const acknowledge = vedette`acknowledge ${results.map(([{ id }]) => id)} --reason TEXT`;
  return [
    headline,
    ...rest,
    formatAdvice(advise`to close the incident and end any alert, run ${acknowledge}`),
  ].join("\n");
}

/** Formats command names from a lost-writes file, which can contain terminal control characters. */
function formatCommandNames(names: readonly string[]): string {
  return names.map((name) => toSafeCell(name.toUpperCase())).join(", ");
}

function formatKeyCell([first, ...others]: readonly Buffer[]): string {
  if (first === undefined) return "-";
  const shown = [first, ...others.slice(0, 2)].map((key) => escapeName(key)).join(" ");
  return others.length > 2 ? `${shown} and ${others.length - 2} more` : shown;
}

function formatKeyList(keys: readonly string[]): string {
  const names = keys.slice(0, MAX_LISTED_KEYS).map((id) => {
    const { db, name: key } = parseKeyId(id);
    return db === 0 ? escapeName(key) : `${escapeName(key)} (db ${db})`;
  });
  const hiddenCount = keys.length - names.length;
  return names.join(", ") + (hiddenCount > 0 ? ` and ${hiddenCount} more` : "");
}

/**
 * Formats a time in the local zone, as `history` prints it. The Swedish locale produces an ISO-style date.
 */
function formatLocalTime(time: number | null): string {
  return time === null ? "-" : formatDateAndSecond(time);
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
    return info === null || !isDataWrite(info) || isInternalCommand(info);
  };
  for await (const unit of groupIntoReplayUnits(commands, table)) {
    const forbidden = unit.commands.filter(isForbidden);
    for (const command of forbidden) omitted.add(getCommandName(command));
    if (forbidden.length === 0) yield encodeReplayUnit(unit);
  }
}
