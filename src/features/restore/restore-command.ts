import { dirname } from "node:path";
import { formatTotalKeys } from "../../terminal/text-format.ts";
import prettyMs from "pretty-ms";
import { createRefusalError, UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, joinAdvice, vedette } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../state/state-records.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, type Io } from "../../terminal/io.ts";
import {
  assertAllHostsAvailable,
  openContext,
  openContextForPlan,
  withGeneratedSecrets,
} from "../../terminal/open-context.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import { runRedisCli } from "../../terminal/redis-cli.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";
import { includeHiddenBackup, type BackupRepository } from "../../data/catalog/backup-catalog.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import type { LostKeys } from "./keys/compare-keys.ts";
import { parseDatabases, parsePatterns } from "../../terminal/recovery/key-options.ts";
import { withKeySource } from "./keys/key-source.ts";
import { assertScriptCommands } from "../../data/keys/replace-keys.ts";
import { renderKeyRestorePlan, renderKeyRestoreResult } from "./keys/render-key-restore.ts";
import { isKeyRestoreIncomplete, restoreKeysOperation } from "./keys/restore-keys.ts";
import { requireKeyRestoreMaster } from "../../data/keys/key-master.ts";
import { RestoreLock } from "../../terminal/recovery/restore-lock.ts";
import { ARCHIVE_END, assertSingleMode, resolveSourceName } from "./restore-options.ts";
import { readArchiveEnd } from "../../data/archive/read/latest-time.ts";
import { assertOtherCluster, openSourceBackups } from "./open-source-backups.ts";
import { withScratchServer } from "../../data/scratch/scratch-server.ts";
import { commitRestoreOperation, requirePendingRestore, rollBackRestoreOperation } from "./finish-restore.ts";
import { renderRestoreOutcome, renderRollbackPlan } from "./render-finished-restore.ts";
import { resolveLatestBackup } from "./latest-backup.ts";
import { SCRATCH_DATABASE_COUNT } from "../../data/scratch/load-settings.ts";
import { prepareRestoreSource } from "./prepare-restore-source.ts";
import { listSourceWarnings, type RestoreSource, type RestoreSourceRequest } from "./restore-source.ts";
import { isSafetyCopyId } from "../../data/copies/copy-catalog.ts";
import {
  assertNoPendingRestore,
  assertDataNode,
  assertRestoreResumable,
  needsRestoreSource,
  restoreOperation,
  resumeRestoreOperation,
  type RestoreResult,
  type RestorePlan,
} from "./restore.ts";
import { assertKeepsId } from "../../data/catalog/store-writer.ts";
import { assertNoConfigRisks } from "../lifecycle/eviction-check.ts";

/** The inputs of a restore: the context of the target cluster, and the backup to restore from. */
interface RestoreArgs {
  io: Io;
  ctx: Context;
  sourceName: string;
  options: CliOptions;
  signal: AbortSignal;
}

/** Returns the keys of a failover's saved writes. That feature is in a higher layer. */
type LostKeysReader = (ctx: Context, id: string, action: string) => Promise<LostKeys>;

/**
 * Implements `vedette restore` and its `--keys`, `--commit`, `--rollback`, `--resume` and `--inspect` modes. Returns 1
 * if the cluster's data does not match the backup afterward.
 */
export async function runRestoreCommand(
  invocation: Invocation,
  readLostKeys: LostKeysReader,
): Promise<number> {
  const { io, args, options, passthroughArgs } = invocation;
  const [id] = args;
  if (args.length > 1)
    throw new UsageError(`restoring: expected one source, but got ${args.length}`, {
      next: "put a pattern, or a time with a space, in quotes",
    });
  const patterns = parsePatterns(options);
  assertSingleMode(options);
  const targetOptions = options.into === undefined ? options : { ...options, file: options.into };
  if (patterns !== undefined)
    return restoreKeys(invocation, openContext(io, targetOptions), patterns, readLostKeys);
  // Check now: taking the lease would suggest --exclude-host, and fetching the backup may take an hour.
  if (options.inspect !== true) await assertAllHostsAvailable(io, targetOptions, "restoring");
  const ctx =
    options.inspect === true ? openContext(io, targetOptions) : await openContextForPlan(io, targetOptions);
  if (options.node !== undefined) assertDataNode(ctx, options.node, "restoring");
  if (options.commit === true)
    return runOperationInCli(
      invocation,
      ctx,
      commitRestoreOperation,
      { force: options.force === true },
      { result: (outcome) => renderRestoreOutcome(ctx.topology.name, outcome) },
    );
  // The nodes restart with vedette.yaml, and a rollback must find room for the current data.
  if (options.resume !== true && options.inspect !== true) await assertNoConfigRisks(ctx, "restoring");
  if (options.rollback === true)
    return runOperationInCli(
      invocation,
      ctx,
      withGeneratedSecrets(invocation, rollBackRestoreOperation),
      { node: options.node ?? null, force: options.force === true },
      {
        plan: renderRollbackPlan,
        result: (outcome) => renderRestoreOutcome(ctx.topology.name, outcome),
      },
    );
  if (options.resume === true) return resumeRestore(invocation, ctx);
  const sourceName = resolveSourceName(id, options);
  const restoreArgs = {
    io,
    ctx,
    sourceName,
    options,
    signal: createInterruptAbortSignal(io, `restoring ${sourceName}`),
  };
  if (options.inspect === true)
    return withRestoreSource(restoreArgs, async (source, lock) => {
      await lock.release();
      return inspectBackup(restoreArgs, source, passthroughArgs);
    });
  await assertNoPendingRestore(ctx, `restoring ${sourceName}`);
  const request = {
    node: options.node ?? null,
    keepExpired: options.keepExpired === true,
    ignoreCapacity: options.ignoreCapacity === true,
  };
  const withSteps = options.dryRun === true || options.yes !== true;
  return withRestoreSource(restoreArgs, (source, lock) => {
    const renderPlan = (proposed: RestorePlan, colors: Colors) =>
      renderRestorePlan(ctx.topology.name, source, proposed, { colours: colors, withSteps });
    const presenter = { plan: renderPlan, ...resultPresenter, signal: restoreArgs.signal };
    return runOperationInCli(
      invocation,
      ctx,
      withGeneratedSecrets(invocation, restoreOperation),
      { source, ...request },
      { ...presenter, aroundPrompt: lock.aroundPrompt },
    );
  });
}

const resultPresenter = {
  result: renderRestoreResult,
  hasFailed: ({ problems }: RestoreResult) => problems.length > 0,
};

/** Implements `restore --keys`. Returns 1 if a selected key could not be copied. */
async function restoreKeys(
  invocation: Invocation,
  ctx: Context,
  patterns: readonly string[],
  readLostKeys: LostKeysReader,
): Promise<number> {
  const { io, args, options } = invocation;
  const sourceName = resolveSourceName(args[0], options);
  const action = `restoring keys from ${sourceName}`;
  const onlyDatabases = parseDatabases(options);
  const overwrite = options.overwrite === true;
  // Check now, because loading the backup may take an hour.
  if (overwrite) assertScriptCommands(ctx.topology, action);
  if (options.dryRun !== true) await assertHostsAvailable(ctx, action, []);
  requireKeyRestoreMaster(ctx, await observeCluster(ctx), action);
  const { lostWrites: id } = options;
  const lostWrites = id === undefined ? undefined : await readLostKeys(ctx, id, action);
  const signal = createInterruptAbortSignal(io, action);
  return withSourceRequest({ io, ctx, sourceName, options, signal }, (request, progressBar, lock) => {
    const onProgress = (phase: string, done: number, total: number) => {
      if (options.json !== true) progressBar.show({ phase, done, total, unit: "keys" });
      if (total === 0) progressBar.clear();
    };
    const onLoad = () => onProgress("loading", 0, 0);
    return withKeySource({ ...request, action }, onLoad, (source) => {
      printWarnings(io, source.warnings);
      return runOperationInCli(
        invocation,
        ctx,
        restoreKeysOperation,
        { source, patterns, onlyDatabases, lostWrites, overwrite, action, signal, onProgress },
        {
          plan: renderKeyRestorePlan,
          result: renderKeyRestoreResult,
          hasFailed: isKeyRestoreIncomplete,
          aroundPrompt: lock.aroundPrompt,
        },
      );
    });
  });
}

/** Fetches and verifies the backup, then calls `use` with it. */
function withRestoreSource(
  restoreArgs: RestoreArgs,
  use: (source: RestoreSource, lock: RestoreLock) => Promise<number>,
): Promise<number> {
  return withSourceRequest(restoreArgs, async (request, progressBar, lock) => {
    const source = await prepareRestoreSource(request);
    progressBar.clear();
    printWarnings(restoreArgs.io, listSourceWarnings(source));
    request.signal.throwIfAborted();
    return use(source, lock);
  });
}

function printWarnings(io: Io, warnings: readonly string[]): void {
  for (const warning of warnings) io.log(`warning: ${warning}`);
}

/**
 * Calls `use` with a request that fetches the backup to a temporary directory. Holds the backup lock, except in a dry
 * run.
 */
async function withSourceRequest(
  restoreArgs: RestoreArgs,
  use: (request: RestoreSourceRequest, progressBar: ProgressBar, lock: RestoreLock) => Promise<number>,
): Promise<number> {
  const { io, ctx, sourceName, options, signal } = restoreArgs;
  const activity = `restoring ${sourceName}`;
  const databases = parseDatabases(options);
  const isSelected = (db: number) =>
    databases?.includes(db) ?? !ctx.topology.backup.cacheDatabases.includes(db);
  // Backups belong to the source cluster, even when `--into` restores them into another one.
  const { ctx: sourceCtx, store, owner } = await openSourceBackups(io, options);
  const isReadOnly = options.inspect === true || options.dryRun === true;
  if (options.inspect !== true && (options.keys ?? options.into ?? options.resume) === undefined)
    assertOtherCluster(owner, activity);
  if (owner.source === undefined && (sourceName === "latest" || sourceName === ARCHIVE_END))
    await assertKeepsId(sourceCtx, store, activity);
  const readEnd = async () => {
    const position = await sourceCtx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    return formatArchiveTime(
      await readArchiveEnd({ store, owner }, activity, (line) => io.log(line), position),
    );
  };
  const resolvedName =
    sourceName === "latest"
      ? await selectLatestBackup(io, { store, owner }, options.yes === true, isReadOnly)
      : sourceName === ARCHIVE_END
        ? await readEnd()
        : sourceName;
  const identities = readAgeIdentities(sourceCtx.topology, options.identity ?? null);
  const progressBar = new ProgressBar(io);
  const lock = new RestoreLock(ctx, signal);
  const fetchAndUse = async (dir: string) => {
    const onBytes = (done: number, total: number) => {
      if (options.json !== true) progressBar.show({ phase: "fetching", done, total, unit: "bytes" });
    };
    const keepExpired = options.keepExpired === true;
    const sourceOptions = {
      store,
      owner,
      source: resolvedName,
      identities,
      keepExpired,
      force: options.force === true,
      acceptsIncomplete: options.inspect === true || options.keys !== undefined,
      beforeFlushOf: options.beforeFlush === true ? isSelected : undefined,
      sourceCtx,
      cwd: process.cwd(),
    };
    return use({ ctx, ...sourceOptions, dir, action: activity, signal, onBytes }, progressBar, lock);
  };
  if (options.dryRun !== true) await lock.acquire();
  try {
    return await withUnlockedTempDir(ctx.topology, fetchAndUse);
  } finally {
    progressBar.clear();
    await lock.release();
  }
}

/**
 * Resolves `latest` to a backup ID. If the choice is ambiguous, prompts the user, or throws if prompting is
 * not possible.
 * @param isReadOnly true if no data will be replaced; the newest backup is then used, with a warning
 */
async function selectLatestBackup(
  io: Io,
  repository: BackupRepository,
  yes: boolean,
  isReadOnly: boolean,
): Promise<string> {
  const { id, notices, ambiguity, candidateIds } = await resolveLatestBackup(
    await includeHiddenBackup(repository, "latest", (warning) => io.log(warning)),
  );
  for (const note of notices) io.log(note);
  if (ambiguity === "") return id;
  if (isReadOnly) {
    io.log(ambiguity);
    return id;
  }
  if (yes || !io.interactive)
    throw new UsageError(`restoring latest: the choice of backup is ambiguous: ${ambiguity}`, {
      next: advise`run ${joinAdvice(
        candidateIds.map((choice) => vedette`restore ${choice}`),
        " or ",
      )}`,
    });
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const selected = await promptChoice(`${ambiguity}. Which backup do you want to restore?`, candidateIds);
  if (selected !== null) return selected;
  throw new UsageError("restoring latest: no backup was chosen; nothing was changed");
}

async function resumeRestore(invocation: Invocation, ctx: Context): Promise<number> {
  const { io, options } = invocation;
  const record = await requirePendingRestore(ctx);
  assertRestoreResumable(record);
  const { source: sourceName, storeLocation, keepExpired, fromCluster } = record;
  const signal = createInterruptAbortSignal(io, `restoring ${sourceName}`);
  const presenter = { plan: () => `resuming the restore of ${sourceName}`, ...resultPresenter, signal };
  const continueRestore = (source: RestoreSource | null) =>
    runOperationInCli(
      invocation,
      ctx,
      withGeneratedSecrets(invocation, resumeRestoreOperation),
      { record, source },
      presenter,
    );
  if (!needsRestoreSource(record)) return continueRestore(null);
  if (isSafetyCopyId(sourceName))
    throw createRefusalError(
      `resuming the restore of ${sourceName}: the restore sets that safety copy aside with the node's other data`,
      advise`run ${vedette`restore --rollback`}, which returns the copy; then repeat the restore`,
    );
  const force = options.force === true || record.force === true;
  const sourceOptions = {
    ...options,
    keepExpired,
    force,
    ...(fromCluster !== undefined && { fromCluster }),
    ...(storeLocation !== null && options.store === undefined && { store: storeLocation }),
  };
  return withRestoreSource({ io, ctx, sourceName, options: sourceOptions, signal }, continueRestore);
}

/**
 * Implements `restore --inspect`: runs redis-cli against a temporary server that has loaded the backup, passing
 * on any command after `--`. Does not touch the cluster.
 */
async function inspectBackup(
  { io, ctx, signal }: RestoreArgs,
  { rdb, size, source: sourceName }: RestoreSource,
  command: readonly string[],
): Promise<number> {
  const serverOptions = {
    rdb,
    databases: SCRATCH_DATABASE_COUNT,
    memoryBytes: size.memoryBytes,
    isChecked: true,
    action: `inspecting ${sourceName}`,
    signal,
  };
  return withScratchServer(ctx, serverOptions, async (_, socket) => {
    if (command.length === 0)
      io.log(`loaded ${sourceName} into a temporary server, which stops when you exit redis-cli`);
    const terminal = io.terminal && io.interactive;
    const { path, args } = await ctx.runtime.binaries.resolve("redis-cli", { dir: dirname(rdb), terminal });
    const { REDISCLI_AUTH: _clusterPassword, ...env } = process.env; // the temporary server has no password
    return runRedisCli({ binary: path, args: [...args, "-s", socket, ...command], env }, [
      "SIGTERM",
      "SIGHUP",
    ]);
  });
}

/**
 * Renders a restore plan: the data to be restored and the data that it replaces. Lists the individual steps
 * if `withSteps` is set, for a dry run or a confirmation prompt.
 */
function renderRestorePlan(
  cluster: string,
  { source: sourceName, keys, size, expired, ignoredProblems, fromCluster }: RestoreSource,
  { record, steps }: RestorePlan,
  { colours: colors, withSteps }: { colours: Colors; withSteps: boolean },
): string {
  const keyCount = formatTotalKeys(keys);
  const expiredNotice = `${expired} of ${keyCount} ${expired === 1 ? "has" : "have"} expired since the data was saved`;
  const lines = [
    `${colors.bold(sourceName)}${fromCluster === undefined ? "" : ` of ${fromCluster}`}: ${keyCount}, ${formatBytes(size.memoryBytes)} in memory; ${describeVerification(ignoredProblems, colors)}.`,
    ...(expired === 0
      ? []
      : record.keepExpired
        ? [`${expiredNotice}. Expired keys will be restored without a TTL.`]
        : [
            colors.yellow(
              `${expiredNotice} and will not be restored. Pass --keep-expired to restore expired keys without a TTL.`,
            ),
          ]),
    colors.yellow(
      `This replaces all data in ${colors.bold(cluster)}, and the cluster is down during the restore. You can roll back to the current data until you commit the restore.`,
    ),
    `${record.master} loads the data and becomes master; the other nodes resync from it.`,
    "",
  ];
  return lines.join("\n") + (withSteps ? renderPlanSteps(`restore ${sourceName}`, steps, colors) : "");
}

function describeVerification(ignoredProblems: RestoreSource["ignoredProblems"], colors: Colors): string {
  if (ignoredProblems === null) return "the data loads, but was not compared with its source";
  return ignoredProblems.length === 0
    ? "the backup passed verification"
    : colors.red("the backup has NOT passed verification");
}

/** Renders the result of a restore, with the commands to commit it or roll it back. */
export function renderRestoreResult(result: RestoreResult, colors: Colors): string {
  const { cluster, source: sourceName, master, keys, expected, problems, epoch, durationMs } = result;
  const expiredCount = sumKeyCounts(expected) - sumKeyCounts(keys);
  const headline =
    problems.length === 0
      ? colors.green(
          `restored ${sourceName} to ${cluster}: ${formatTotalKeys(keys)}${expiredCount > 0 ? `; another ${expiredCount} had expired, or clients have deleted them` : ", as expected"}`,
        )
      : colors.red(`${cluster} is missing keys after the restore of ${sourceName}: ${problems.join("; ")}`);
  return [
    headline,
    `  master ${master}, config epoch ${epoch}, in ${prettyMs(durationMs)}`,
    `  run ${formatAdvice(vedette`restore --commit`)} to keep the restored data, or ${formatAdvice(vedette`restore --rollback`)} to return to the previous data`,
    "",
  ].join("\n");
}
