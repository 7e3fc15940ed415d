import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { NodeId } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { fetchCommandTable } from "../../engine/node-command-table.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { queryInfo } from "../../redis/connection.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { openBackupContext } from "../../terminal/recovery/open-backups.ts";
import { parseKeyCounts } from "../../data/catalog/key-counts.ts";
import { getDatabaseCount } from "../../data/scratch/load-settings.ts";
import { assertScriptCommands } from "../../data/keys/replace-keys.ts";
import { requireKeyRestoreMaster } from "../../data/keys/key-master.ts";
import { RestoreLock } from "../../terminal/recovery/restore-lock.ts";
import { renderUndoPlan, renderUndoResult } from "./render-undo.ts";
import { withReplay } from "./replay.ts";
import { parseAcceptances } from "./skip-reasons.ts";
import { isUndoIncomplete, undoWritesOperation } from "./undo-writes.ts";
import {
  assertKnownCommands,
  createFutureError,
  formatKeyRestore,
  formatPeriod,
  parseWriteFilter,
  type WriteFilter,
} from "./write-filter.ts";

/** The options of `restore` that belong to its other modes, by their flags. */
const OTHER_OPTIONS = {
  "--before-flush": "beforeFlush",
  "--commit": "commit",
  "--force": "force",
  "--from-cluster": "fromCluster",
  "--ignore-capacity": "ignoreCapacity",
  "--inspect": "inspect",
  "--into": "into",
  "--keep-expired": "keepExpired",
  "--lost-writes": "lostWrites",
  "--node": "node",
  "--resume": "resume",
  "--rollback": "rollback",
  "--store": "store",
  "--to-time": "toTime",
} as const satisfies Record<string, keyof CliOptions>;

/** Implements `vedette restore --undo FROM..TO...`. Returns 1 if an affected key remains unchanged. */
export async function runUndoCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { dryRun: isDryRun = false } = options;
  const filter = parseUndoOptions(args, options, Date.now());
  const [accepted, intoDb] = [parseAcceptances(options), parseIntoDb(options, filter)];
  const action = `undoing the writes of ${filter.periods.map(formatPeriod).join(" and ")}`;
  const { ctx, store, owner } = await openBackupContext(io, options);
  if (!ctx.topology.backup.pointInTime) throw createNoArchiveError(action, filter);
  const identities = readAgeIdentities(ctx.topology, options.identity ?? null);
  // Check now, because the replay may take an hour.
  if (!isDryRun) await assertHostsAvailable(ctx, action, []);
  const master = requireKeyRestoreMaster(ctx, await observeCluster(ctx), action);
  const emptyDatabases = await listEmptyDatabases(ctx, master);
  if (intoDb !== null && !emptyDatabases.includes(intoDb))
    throw createRefusalError(
      `${action}: --into-db needs an empty database, so that it overwrites nothing, and ${intoDb} has keys or does not exist`,
      `pass one of the empty databases: ${emptyDatabases.join(", ") || "there is none"}`,
    );
  assertScriptCommands(ctx.topology, action);
  const table = await fetchCommandTable(ctx, action);
  assertKnownCommands(filter, table);
  if (isDryRun) io.log("a dry run archives nothing, so it may lack the writes of the last seconds");
  const signal = createInterruptAbortSignal(io, action);
  const progressBar = new ProgressBar(io);
  const showProgress = (phase: string, done = 0, total = 0): void => {
    if (options.json !== true) progressBar.show({ phase, done, total, unit: "keys" });
    if (total === 0) progressBar.clear();
  };
  const onProgress = (done: number, total: number): void => showProgress("changing keys", done, total);
  const lock = new RestoreLock(ctx, signal);
  const presenter = {
    plan: renderUndoPlan,
    result: renderUndoResult,
    hasFailed: isUndoIncomplete,
    aroundPrompt: lock.aroundPrompt,
  };
  if (!isDryRun) await lock.acquire();
  try {
    return await withUnlockedTempDir(ctx.topology, (dir) =>
      withReplay(
        {
          ctx,
          store,
          owner,
          identities,
          filter,
          table,
          dir,
          action,
          signal,
          accepted,
          intoDb,
          isDryRun,
          onPhase: showProgress,
        },
        (loaded) =>
          runOperationInCli(
            invocation,
            ctx,
            undoWritesOperation,
            { loaded, emptyDatabases, action, signal, onProgress },
            presenter,
          ),
      ),
    );
  } finally {
    progressBar.clear();
    await lock.release();
  }
}

function createNoArchiveError(action: string, filter: WriteFilter): Error {
  return createRefusalError(
    `${action}: an undo needs the archive, and backup.pointInTime is not set`,
    advise`run ${formatKeyRestore(filter, null)} to copy the missing keys back`,
  );
}

async function listEmptyDatabases(ctx: Context, master: NodeId): Promise<number[]> {
  const { keys } = parseKeyCounts(
    await withNodeConnection(ctx, master, (redis) => queryInfo(redis, "keyspace")),
  );
  const count = getDatabaseCount(ctx.topology.redis.nodes[0]);
  return Array.from({ length: count }, (_, db) => db).filter((db) => keys[`db${db}`] === undefined);
}

/** @throws {UsageError} unless the arguments are past periods and a key pattern, without options of another mode */
function parseUndoOptions(args: readonly string[], options: CliOptions, now: number): WriteFilter {
  const other = Object.entries(OTHER_OPTIONS).find(([, name]) => options[name] !== undefined);
  if (other !== undefined) throw new UsageError(`undoing writes: --undo and ${other[0]} cannot be combined`);
  const periods = (args.length === 0 ? [""] : args).map((period): [string, string] => {
    const [from, until, ...rest] = period.split("..");
    if (from && until && rest.length === 0) return [from, until];
    throw new UsageError(
      `undoing writes: --undo needs a period with a start and an end, such as 2026-01-31T12:00:03Z..2026-01-31T12:03:00Z or 10m..7m${period && `, and ${JSON.stringify(period)} is none`}`,
      { next: advise`run ${vedette`backup writes`} to find it, and put each pattern in quotes` },
    );
  });
  if (options.keys === undefined)
    throw new UsageError("undoing writes: --undo requires --keys", {
      next: "pass a pattern in quotes, such as --keys 'cart:*'",
    });
  const filter = parseWriteFilter(periods, options, now);
  if (filter.until > now) throw createFutureError(filter.until, now);
  return filter;
}

function parseIntoDb({ intoDb }: CliOptions, { databases, periods }: WriteFilter): number | null {
  if (intoDb === undefined) return null;
  if (periods.length > 1) throw new UsageError("undoing writes: --into-db takes one period");
  if (/^\d+$/.test(intoDb) && databases?.length === 1 && databases[0] !== Number(intoDb))
    return Number(intoDb);
  throw new UsageError(
    "undoing writes: --into-db needs the number of a database, and another single one in --db",
    {
      next: "use values such as --db 0 --into-db 15",
    },
  );
}
