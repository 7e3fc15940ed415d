import { dirname } from "node:path";
import { UsageError } from "../../errors.ts";
import { moment } from "../../operations/backup/archive/chain.ts";
import { includeHiddenBackup, type Shelf } from "../../operations/backup/kept/catalog.ts";
import { readIdentities } from "../../operations/backup/packing/packing.ts";
import { withScratch } from "../../operations/backup/proof/scratch-server.ts";
import { withWorkDir } from "../../runtimes/work-dir.ts";
import { exclusively, type Context } from "../../operations/context.ts";
import { bringHere } from "../../operations/restore/bring-here.ts";
import { latestBackup } from "../../operations/restore/latest.ts";
import {
  assertNoRestore,
  assertRedis,
  assertResumable,
  needsSource,
  restoreVerb,
  resumeRestoreVerb,
  type RestoreResult,
  type RestorePlan,
} from "../../operations/restore/restore.ts";
import type { RestoreSource } from "../../operations/restore/source.ts";
import { commitVerb, requireRestore, rollBackVerb } from "../../operations/restore/undo.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { interruptible, type Io } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { open, openToStart } from "../open.ts";
import type { Options } from "../options.ts";
import { printRestorePlan, printRestored } from "../print/restore.ts";
import { ProgressLine } from "../progress.ts";
import { handOver } from "../redis-cli.ts";
import { readTime } from "../span.ts";
import { MANY_DATABASES } from "../../operations/restore/from-path.ts";
import type { Colours } from "../print/colours.ts";

/** The arguments of a restore: the cluster that gets the data, and where the data is. */
interface Asked {
  io: Io;
  ctx: Context;
  what: string;
  options: Options;
  signal: AbortSignal;
}

/** Fails when what the cluster holds afterwards is not what was restored. */
export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options, rest } = invocation;
  const [id] = args;
  const parallel = parallelOf(options); // before anything is fetched, which may take an hour
  assertOneWay(options);
  const place = options.into === undefined ? options : { ...options, file: options.into };
  const reads = options.dryRun === true || options.look === true;
  const ctx = reads ? open(io, place) : await openToStart(io, place);
  if (options.node !== undefined) assertRedis(ctx, options.node, "restoring");
  if (options.commit === true)
    return carryOut(invocation, ctx, commitVerb, null, {
      result: ({ what }) => `the restore of ${what} is committed; the old data is deleted`,
    });
  if (options.rollback === true)
    return carryOut(invocation, ctx, rollBackVerb, null, {
      result: () => `the old data of ${ctx.topology.name} is back`,
    });
  if (options.resume === true) return resume(invocation, ctx);
  const what = wantedOf(id, options);
  if (what === undefined)
    throw new UsageError("Which backup?", {
      next: "vedette backup list; `latest` is the newest good one, and the path of a dump.rdb will do as well",
    });
  const asked = { io, ctx, what, options, signal: interruptible(io, `restoring ${what}`) };
  if (options.look === true) return withSource(asked, (source) => lookAt(asked, source, rest));
  await assertNoRestore(ctx, `restoring ${what}`);
  const request = {
    node: options.node ?? null,
    parallel,
    keepExpired: options.keepExpired === true,
    ignoreCapacity: options.ignoreCapacity === true,
  };
  const withSteps = options.dryRun === true || options.yes !== true;
  return withSource(asked, (source) => {
    const plan = (proposed: RestorePlan, colours: Colours) =>
      printRestorePlan(ctx.topology.name, source, proposed, { colours, withSteps });
    const screens = { plan, ...restored, signal: asked.signal };
    return carryOut(invocation, ctx, restoreVerb, { source, ...request }, screens);
  });
}

const restored = {
  result: printRestored,
  failed: ({ problems }: RestoreResult) => problems.length > 0,
};

function assertOneWay({ commit, rollback, resume, look }: Options): void {
  const ways = Object.entries({ commit, rollback, resume, look }).filter(([, isAsked]) => isAsked === true);
  if (ways.length < 2) return;
  throw new UsageError(`restoring: ${ways.map(([name]) => `--${name}`).join(" and ")} exclude each other`);
}

function parallelOf({ parallel }: Options): number | null {
  if (parallel === undefined) return null;
  if (/^[1-9]\d?$/.test(parallel)) return Number(parallel);
  throw new UsageError(`reading --parallel ${parallel}: it is a number of replicas, from 1`, {
    next: "--parallel 1 has them copy one by one; without it all copy at once",
  });
}

/** The backup or point in time to restore, in the form in which it is noted. */
function wantedOf(id: string | undefined, { toTime }: Options): string | undefined {
  if (toTime === undefined) return id;
  const doing = `reading --to-time ${toTime}`;
  if (id !== undefined)
    throw new UsageError(`${doing}: the archive is not a part of a backup; leave ${id} out`);
  const time = readTime(toTime, Date.now());
  if (time === null)
    throw new UsageError(
      `${doing}: it is a time (2026-01-31T12:00:03Z, without a zone it is local) or a duration (10m ago is 10m)`,
    );
  return moment(time);
}

/** Brings the data here, loads it, and hands it over. */
async function withSource(asked: Asked, use: (source: RestoreSource) => Promise<number>): Promise<number> {
  const { io, ctx, what, options, signal } = asked;
  const doing = `restoring ${what}`;
  // A backup belongs to the cluster that it was taken from, wherever it goes.
  const { ctx: home, store, owner } = await openBackups(io, options);
  const looks = options.look === true || options.dryRun === true;
  const chosen = what === "latest" ? await latest(io, { store, owner }, options.yes === true, looks) : what;
  const identities = readIdentities(home.topology, options.identity ?? null);
  const line = new ProgressLine(io);
  const bringAndUse = async (dir: string) => {
    const onBytes = (done: number, total: number) => {
      if (options.json !== true) line.show({ phase: "fetching", done, total, unit: "bytes" });
    };
    const keepExpired = options.keepExpired === true;
    const from = {
      store,
      owner,
      what: chosen,
      identities,
      keepExpired,
      force: options.force === true,
      cwd: process.cwd(),
    };
    const source = await bringHere({ ctx, ...from, dir, doing, signal, onBytes });
    line.end();
    for (const problem of source.ignoredProblems ?? [])
      io.note(`warning: ${problem} (ignored because of --force)`);
    signal.throwIfAborted();
    return use(source);
  };
  return exclusively(ctx, "backup", () =>
    withWorkDir(ctx.topology, "backup", bringAndUse).finally(() => line.end()),
  );
}

/** The id that `latest` stands for. @param looks nothing is replaced: the newest will do, and the others are told of */
async function latest(io: Io, shelf: Shelf, yes: boolean, looks: boolean): Promise<string> {
  const { id, notes, doubts, choices } = await latestBackup(
    await includeHiddenBackup(shelf, "latest", (warning) => io.note(warning)),
  );
  for (const note of notes) io.note(note);
  if (doubts === "") return id;
  if (looks) {
    io.note(doubts);
    return id;
  }
  if (yes || !io.interactive)
    throw new UsageError(`Which backup? ${doubts}`, {
      next: choices.map((each) => `vedette restore ${each}`).join(", or "),
    });
  const { askWhich } = await import("../prompts.ts");
  const chosen = await askWhich(`${doubts}. Which one?`, choices);
  if (chosen !== null) return chosen;
  throw new UsageError("restoring latest: no backup was chosen; nothing was touched");
}

async function resume(invocation: Invocation, ctx: Context): Promise<number> {
  const { io, options } = invocation;
  const record = await requireRestore(ctx);
  assertResumable(record);
  const { what, place, keepExpired } = record;
  const signal = interruptible(io, `restoring ${what}`);
  const screens = { plan: () => `goes on with the restore of ${what}`, ...restored, signal };
  const goOn = (source: RestoreSource | null) =>
    carryOut(invocation, ctx, resumeRestoreVerb, { record, source }, screens);
  if (!needsSource(record)) return goOn(null);
  const force = options.force === true || record.force === true;
  const from = {
    ...options,
    keepExpired,
    force,
    ...(place !== null && options.to === undefined && { to: place }),
  };
  return withSource({ io, ctx, what, options: from, signal }, goOn);
}

/** redis-cli on a server that has loaded a backup; behind `--`, a command for it. No cluster is touched. */
async function lookAt(
  { io, ctx, signal }: Asked,
  { rdb, what }: RestoreSource,
  command: readonly string[],
): Promise<number> {
  const use = { rdb, databases: MANY_DATABASES, doing: `looking into ${what}`, signal };
  return withScratch(ctx, use, async (_, socket) => {
    if (command.length === 0) io.note(`a server of its own has loaded ${what}; it ends with redis-cli`);
    const terminal = io.terminal && io.interactive;
    const { path, args } = await ctx.runtime.program("redis-cli", { dir: dirname(rdb), terminal });
    const { REDISCLI_AUTH: _others, ...env } = process.env; // a cluster's, and this server has none
    return handOver({ program: path, args: [...args, "-s", socket, ...command], env });
  });
}
