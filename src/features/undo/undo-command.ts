import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { fetchCommandTable } from "../../engine/node-command-table.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { formatArchiveTime } from "../archive/archive-chain.ts";
import { readAgeIdentities } from "../backup/encoding/backup-encoding.ts";
import { openBackupContext } from "../backup/open-backups.ts";
import { requireKeyRestoreMaster } from "../restore/keys/restore-keys.ts";
import { RestoreLock } from "../restore/restore-lock.ts";
import { assertScriptCommands } from "./replace-keys.ts";
import { renderUndoPlan, renderUndoResult } from "./render-undo.ts";
import { withReplay } from "./replay.ts";
import { isUndoIncomplete, undoWritesOperation } from "./undo-writes.ts";
import {
  assertKnownCommands,
  createFutureError,
  formatKeyRestore,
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

/** Implements `vedette restore --undo FROM..TO`. Returns 1 if an affected key remains unchanged. */
export async function runUndoCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { overwrite = false, dryRun: isDryRun = false } = options;
  const filter = parseUndoOptions(args[0], options, Date.now());
  const action = `undoing the writes of ${formatArchiveTime(filter.from)}..${formatArchiveTime(filter.until)}`;
  const { ctx, store, owner } = await openBackupContext(io, options);
  if (!ctx.topology.backup.pointInTime) throw createNoArchiveError(action, filter);
  const identities = readAgeIdentities(ctx.topology, options.identity ?? null);
  // Check now, because the replay may take an hour.
  if (!isDryRun) await assertHostsAvailable(ctx, action, []);
  requireKeyRestoreMaster(ctx, await observeCluster(ctx), action);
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
          overwrite,
          isDryRun,
          onPhase: showProgress,
        },
        (loaded) =>
          runOperationInCli(
            invocation,
            ctx,
            undoWritesOperation,
            { loaded, filter, action, signal, onProgress },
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

/** @throws {UsageError} unless the arguments are a past period and a key pattern, without options of another mode */
function parseUndoOptions(period: string | undefined, options: CliOptions, now: number): WriteFilter {
  const other = Object.entries(OTHER_OPTIONS).find(([, name]) => options[name] !== undefined);
  if (other !== undefined) throw new UsageError(`undoing writes: --undo and ${other[0]} cannot be combined`);
  const [from, until, ...rest] = period?.split("..") ?? [];
  if (!from || !until || rest.length > 0)
    throw new UsageError(
      "undoing writes: --undo needs a period with a start and an end, such as 2026-01-31T12:00:03Z..2026-01-31T12:03:00Z or 10m..7m",
      { next: advise`run ${vedette`backup writes`} to find it` },
    );
  if (options.keys === undefined)
    throw new UsageError("undoing writes: --undo requires --keys", {
      next: "pass a pattern in quotes, such as --keys 'cart:*'",
    });
  const filter = parseWriteFilter([from, until], options, now);
  if (filter.until > now) throw createFutureError(filter.until, now);
  return filter;
}
