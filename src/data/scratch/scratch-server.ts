import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollIndefinitely } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { adviseLoadingModule } from "../../config/bundled-modules.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import type { Context } from "../../engine/context.ts";
import {
  readRedisCommandTable,
  isDataWrite,
  type RedisCommandInfo,
  type RedisCommandTable,
} from "../../redis/command-table.ts";
import { connect, queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getServerInfo } from "../../redis/info.ts";
import { formatConfLine } from "../../render/redis/conf-syntax.ts";
import { findExitError } from "../../runtimes/shared/logs/log-errors.ts";
import { parseLogLine } from "../../runtimes/shared/logs/log-lines.ts";
import type { Workspace } from "../../runtimes/interface/workspace.ts";
import type { BinaryInvocation } from "../../runtimes/runtime.ts";
import { allowFieldSwitch, hideExpiredFields, showExpiredFields } from "./expired-fields.ts";
import { hideUnsafeCommands, SCRATCH_COMMAND_NAMES } from "./hidden-commands.ts";
import { selectSharedDataLoadingSettings } from "./load-settings.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import {
  spawnScratchProcess,
  startScratchProcessIn,
  type ScratchExit,
  type ScratchProcess,
} from "./scratch-process.ts";
import { InsufficientMemoryError, requireScratchMemory } from "./scratch-memory.ts";
import { MODULE_QUERY_COMMANDS, screenAof } from "./screen-aof.ts";
import { describeForeignType, findUnloadableKey, parseUnloadableType } from "./unloadable-key.ts";
import { dropsRootForServers } from "../../config/server-user.ts";
import { shareWithServerUser } from "../../runtimes/shared/os/share-with-server-user.ts";
import { isKeylessCommand } from "../commands/command-kinds.ts";

const CONNECT_TIMEOUT_MS = 5_000;
const QUOTED_LOG_LINES = 6;
const REDACTION_SETTING = "hide-user-data-from-log";

/** Shows that a server got as far as its data. It also exits with 1 if it cannot start, for example without its socket. */
const LOADING_PATTERN = /Server initialized|\bRDB\b|\bAOF\b|append only file|loading (?:the )?DB/;

/** The scratch server has read the data and rejected it. */
export class DataLoadRejectedError extends VedetteError {}

/**
 * The nodes' settings prevent a server from starting or from loading the data. The data itself may be valid.
 */
export class IncompatibleSettingsError extends VedetteError {}

export interface ScratchServerOptions {
  /**
   * The absolute path of an uncompressed, unencrypted RDB file. The scratch server writes to its directory.
   */
  rdb: string;
  databases: number;
  /** The memory that the data is expected to use, in bytes. Defaults to the size of its file. */
  memoryBytes?: number;
  /**
   * The settings that affect loading (see `selectDataLoadingSettings`). Defaults to those that the topology defines
   * for all nodes.
   */
  settings?: readonly ConfLine[];
  /**
   * Loads append-only files instead of the RDB file. `dir` is a Redis 7 AOF directory next to the RDB path,
   * or null for a single file as before Redis 7.
   */
  appendOnly?: {
    dir: string | null;
    file: string;
    /** The commands that the caller needs. The server disables all others that do more than read or write data. */
    commands: readonly string[];
  };
  /** True if the file has passed `assertNoUnsafeCommands`, and the user needs every command under its own name. */
  isChecked?: boolean;
  /** True if the caller runs `SAVE`, and then needs the result at `rdb`. */
  savesRdb?: boolean;
  action: string;
  signal: AbortSignal;
}

/**
 * Loads data into a private, temporary server, runs `work` against it, and then stops it. The server listens
 * only on a Unix socket in a private directory. If the servers have their own user, it runs as that user.
 *
 * It starts as a replica of an unreachable master, because a master drops expired keys while loading and the
 * key counts could then not be compared.
 * @throws `DataLoadRejectedError` with the server's log output if the server cannot load the data
 * @throws `InsufficientMemoryError` if there is no room for the data, or if memory runs low while the server runs
 */
export async function withScratchServer<T>(
  ctx: Context,
  options: ScratchServerOptions,
  /** `socket` is the path at which the runtime's binaries reach the server. */
  work: (redis: RedisConnection, socket: string) => Promise<T>,
): Promise<T> {
  const { rdb, appendOnly, signal } = options;
  const { binaries } = ctx.runtime;
  const dir = dirname(rdb);
  const binary = await binaries.resolve("redis-server", { dir, expendable: true });
  const { nodes } = ctx.topology.redis;
  const configured = withModulePaths(options.settings ?? selectSharedDataLoadingSettings(nodes), binary);
  const { settings: restricted, showsExpiredFields } = await prepareAofLoad(ctx, options, configured);
  // An empty server shows which commands the binary has.
  const hidesCommands = options.isChecked !== true && (appendOnly !== undefined || existsSync(rdb));
  const settings = hidesCommands ? hideUnsafeCommands(restricted) : restricted;
  const conf = join(dir, "scratch.conf");
  // A server with another user starts in the directory, and may be unable to open it by its path.
  const dropsRoot = dropsRootForServers(ctx.topology, process.geteuid?.());
  const serverDir = binaries.openWorkspace === undefined && !dropsRoot ? dir : ".";
  // Use a configuration file, because a command line is world-readable and module arguments may be secret.
  await writeFile(conf, renderScratchConfig({ ...options, settings }, serverDir), { mode: 0o600 });
  // Socket paths are limited to about 100 characters, so reach the directory through a short symlink.
  const shortDir = await mkdtemp(join(tmpdir(), "vedette-"));
  await symlink(dir, join(shortDir, "d"));
  const socket = join(shortDir, "d", SOCKET);
  let workspace: Workspace | undefined;
  let server: ScratchProcess | undefined;
  let endWatch = () => {};
  let shortage = null as InsufficientMemoryError | null;
  try {
    workspace = await binaries.openWorkspace?.({ holdsData: true, signal });
    const watchMemory = await requireScratchMemory(ctx, options, { binary, workspace });
    const data = appendOnly?.dir ?? appendOnly?.file ?? basename(rdb);
    if (dropsRoot) shareWithServerUser(dir, [basename(conf), basename(rdb), data]);
    server =
      workspace === undefined
        ? spawnScratchProcess(binary, conf)
        : await startScratchProcessIn(workspace, binary, { conf, data, socket });
    endWatch = watchMemory((error) => {
      shortage = error;
      void server?.stop();
    });
    const redis = await waitUntilLoaded(
      ctx,
      server,
      socket,
      options,
      hidesCommands ? SCRATCH_COMMAND_NAMES : {},
    );
    try {
      if (showsExpiredFields) await hideExpiredFields(redis);
      const { usesImages } = RUNTIME_TRAITS[ctx.topology.runtime];
      const result = await work(redis, usesImages ? join(dir, SOCKET) : socket);
      if (options.savesRdb === true) await workspace?.download(dir, basename(rdb));
      // `work` may have treated the lost connection as a result.
      if (shortage !== null) ctx.report(`warning: ${shortage.message}`, { level: "warn" });
      return result;
    } finally {
      redis.close();
    }
  } catch (error) {
    throw shortage ?? error;
  } finally {
    endWatch();
    await (server?.stop() ?? workspace?.close());
    await rm(shortDir, { recursive: true, force: true });
    for (const path of [conf, join(dir, SOCKET)]) await rm(path, { force: true });
  }
}

const SOCKET = "scratch.sock";

/** Returns the settings with each module at the path where `binary` finds it. */
export function withModulePaths(
  settings: readonly ConfLine[],
  binary: Pick<BinaryInvocation, "getModulePath">,
): ConfLine[] {
  return settings.map((line) => {
    if (line.name !== "loadmodule") return line;
    const [path = "", ...moduleArgs] = line.args;
    return { ...line, args: [binary.getModulePath?.(path) ?? path, ...moduleArgs] };
  });
}

/** Returns the settings with which a server loads an AOF safely and exactly. Asks an empty scratch server what the binary has. */
async function prepareAofLoad(
  ctx: Context,
  options: ScratchServerOptions,
  configured: readonly ConfLine[],
): Promise<{ settings: readonly ConfLine[]; showsExpiredFields: boolean }> {
  const { rdb, appendOnly, action, signal } = options;
  if (appendOnly === undefined) return { settings: configured, showsExpiredFields: false };
  const empty = {
    rdb: join(dirname(rdb), `${randomUUID()}.rdb`),
    databases: 1,
    settings: [],
    action,
    signal,
  };
  const [table, redaction, info] = await withScratchServer(ctx, empty, (redis) =>
    Promise.all([
      readRedisCommandTable(redis),
      redis.call("CONFIG", "GET", REDACTION_SETTING),
      queryInfo(redis, "server"),
    ]),
  );
  // Valkey 9.2 would not say which command it has rejected.
  const unredacted =
    Array.isArray(redaction) && redaction[1] === "yes"
      ? [...configured, { name: REDACTION_SETTING, args: ["no"] }]
      : configured;
  const settings = await restrictForAof(ctx, { ...options, appendOnly }, unredacted, table);
  const showsExpiredFields =
    appendOnly.dir !== null &&
    (await showExpiredFields(getServerInfo(info), join(dirname(rdb), appendOnly.dir), appendOnly.file));
  return { settings: showsExpiredFields ? allowFieldSwitch(settings) : settings, showsExpiredFields };
}

/**
 * Returns settings that allow only the commands that an AOF needs, because an AOF is untrusted input.
 * @throws {DataLoadRejectedError} if a module needs further commands, and the AOF may contain one of them
 */
async function restrictForAof(
  ctx: Context,
  {
    rdb,
    appendOnly,
    action,
    signal,
  }: ScratchServerOptions & Required<Pick<ScratchServerOptions, "appendOnly">>,
  settings: readonly ConfLine[],
  table: RedisCommandTable,
): Promise<ConfLine[]> {
  const needed = ["INFO", ...appendOnly.commands];
  if (!settings.some(({ name }) => name === "loadmodule"))
    return restrictToAofCommands(settings, table, needed);
  const problem = await screenAof(ctx, dirname(rdb), appendOnly, signal);
  if (problem !== null)
    throw "command" in problem
      ? createForbiddenCommandError(action, problem.command)
      : new DataLoadRejectedError(`${action}: the AOF is damaged: ${problem.damage}`, {
          next: advise`restore an earlier time or a backup (${vedette`backup list`})`,
        });
  // The AOF was searched only for the original names.
  const renamesQuery = ({ name, args: [from = ""] }: ConfLine) =>
    name === "rename-command" && MODULE_QUERY_COMMANDS.includes(from.toLowerCase());
  return restrictToAofCommands(
    settings.filter((line) => !renamesQuery(line)),
    table,
    [...needed, ...MODULE_QUERY_COMMANDS],
  );
}

function createForbiddenCommandError(action: string, command: string): VedetteError {
  return new DataLoadRejectedError(
    `${action}: the file contains the command ${command.replaceAll(/\p{C}/gu, "?").toUpperCase()}, which is unknown or not allowed in a restore; it was not run`,
    {
      next: advise`check who can write to that location, then restore an earlier time or a backup (${vedette`backup list`}); if it is a module command, load the module (${setting("redis.modules")} or ${setting("redis.config.loadmodule")})`,
    },
  );
}

function renderScratchConfig(
  { rdb, databases, appendOnly, settings = [] }: ScratchServerOptions,
  dir: string,
): string {
  const data: Record<string, string> =
    appendOnly === undefined
      ? { appendonly: "no" }
      : {
          appendonly: "yes",
          appendfilename: appendOnly.file,
          ...(appendOnly.dir !== null && { appenddirname: appendOnly.dir }),
        };
  const overrides = Object.entries({
    port: "0",
    dir,
    unixsocket: SOCKET,
    unixsocketperm: "700",
    dbfilename: basename(rdb),
    save: "",
    databases: String(databases),
    ...data,
    "replica-serve-stale-data": "yes",
    maxmemory: "0",
    daemonize: "no",
  }).map(([name, value]): ConfLine => ({ name, args: [value] }));
  const lines = [...settings, ...overrides, { name: "replicaof", args: ["127.0.0.1", "1"] }];
  return lines.map((line) => `${formatConfLine(line)}\n`).join("");
}

/** What to do with data in a format that the cluster's server does not support. */
export const OTHER_SERVER_ADVICE =
  "restore it into a cluster that runs the product which wrote it, in the same or a newer version";

/**
 * Creates the error that explains why a scratch server exited before it had loaded its data.
 * @param exampleKey a key of the type that it could not load (`findUnloadableKey`)
 */
export function createScratchExitError(
  action: string,
  { code, exitSignal, output, cause }: ScratchExit,
  exampleKey: string | null = null,
): VedetteError {
  // `docker run` exits with 137 after SIGKILL.
  if (exitSignal === "SIGKILL" || code === 137)
    return new InsufficientMemoryError(action, {
      reason: "the temporary server was killed (SIGKILL), probably by the kernel's OOM killer",
      next: "free up memory for one more copy of the data where this command runs",
    });
  const type = parseUnloadableType(output);
  const example = exampleKey === null ? "" : `, for example the key ${exampleKey}`;
  if (type !== null && "foreignType" in type)
    return new DataLoadRejectedError(
      `${action}: Valkey cannot load ${describeForeignType(type.foreignType)} from Redis${example}`,
      {
        next: "delete or replace all keys of that type on the source, then retry; or keep this data on Redis",
      },
    );
  if (type !== null)
    return new IncompatibleSettingsError(
      `${action}: the data requires a module (${type.moduleType}) that the nodes do not load${example}`,
      {
        next: advise`load the module in ${CONFIG_FILE} (${adviseLoadingModule(type.moduleType)}), or delete its data on the source; then retry`,
      },
    );
  if (/Can't load module from|FATAL CONFIG FILE ERROR/.test(output)) {
    const reason =
      findExitError(output.split("\n").map((line) => parseLogLine("", line, null)))?.message ??
      "unknown reason";
    return new IncompatibleSettingsError(
      `${action}: the server fails to start with the nodes' settings: ${reason}`,
      {
        next: advise`fix ${setting("redis.config")} in ${CONFIG_FILE}, or the nodes will also fail at their next start`,
      },
    );
  }
  // Valkey's Lua module also logs "unknown command" at startup, without the words "append only file".
  const aofError = output
    .split("\n")
    .findLast((line) => /append only file|inline command/.test(line) && /unknown command/i.test(line));
  const command = /unknown command '([^']*)'/i.exec(aofError ?? "")?.[1];
  if (command !== undefined) return createForbiddenCommandError(action, command);
  const version = /Can't handle RDB format version (\d+)/.exec(output)?.[1];
  // Valkey reserves the RDB versions 12 to 79 for Redis.
  if (Number(version) < 80 && Number(/Valkey version=(\d+)/.exec(output)?.[1]) >= 9)
    return new DataLoadRejectedError(
      `${action}: the data has RDB version ${version} of Redis, which Valkey loads only with rdb-version-check relaxed`,
      {
        next: advise`set ${setting("redis.config.rdb-version-check", "relaxed")} in ${CONFIG_FILE}, run ${APPLY_CONFIG}, then retry`,
      },
    );
  if (version !== undefined)
    return new DataLoadRejectedError(
      `${action}: the data has RDB version ${version}, which this cluster's server cannot read`,
      {
        next: OTHER_SERVER_ADVICE,
      },
    );
  // A server that cannot load an RDB file runs `redis-check-rdb` on it and exits with that code, which is 0
  // if the check finds no error (rdb.c, rdbReportError). `docker run` uses other codes for its own failures.
  const isRejected =
    (code === 1 && LOADING_PATTERN.test(output)) || (code === 0 && output.includes("Internal error in RDB"));
  if (isRejected)
    return new DataLoadRejectedError(`${action}: the server rejected the data${formatLastErrors(output)}`);
  return new VedetteError(`${action}: the temporary server exited unexpectedly${formatLastErrors(output)}`, {
    cause,
  });
}

/** Formats the server's last warning and error log lines, one per line. Every crash report suspects the RAM. */
function formatLastErrors(output: string): string {
  return output
    .split("\n")
    .filter((line) => /[#*] |rror|FATAL|Assertion/.test(line) && !line.includes("Suspect RAM error"))
    .slice(-QUOTED_LOG_LINES)
    .map((line) => `\n  ${line.slice(0, 300)}`)
    .join("");
}

/** Returns a key of the type that a scratch server has rejected, or null. A failed search must not hide that error. */
async function findExampleKey(
  ctx: Context,
  { rdb, appendOnly, signal }: ScratchServerOptions,
  { output }: ScratchExit,
): Promise<string | null> {
  const type = parseUnloadableType(output);
  if (type === null) return null;
  try {
    if (appendOnly?.dir == null) return await findUnloadableKey(ctx, rdb, type, signal);
    const aofDir = join(dirname(rdb), appendOnly.dir);
    const base = (await readdir(aofDir)).find((name) => name.endsWith(".base.rdb"));
    return base === undefined ? null : await findUnloadableKey(ctx, join(aofDir, base), type, signal);
  } catch {
    return null;
  }
}

async function waitUntilLoaded(
  ctx: Context,
  server: ScratchProcess,
  path: string,
  options: ScratchServerOptions,
  commandNames: Readonly<Record<string, string>>,
): Promise<RedisConnection> {
  const { action, signal } = options;
  return pollIndefinitely({ intervalMs: 50, signal }, async () => {
    const exit = server.getExit();
    if (exit !== null) throw createScratchExitError(action, exit, await findExampleKey(ctx, options, exit));
    const redis = await connect({
      host: "127.0.0.1",
      port: 0,
      path,
      commandNames,
      timeoutMs: stretchTimeout(CONNECT_TIMEOUT_MS),
    }).catch(() => null);
    if (redis === null) return null;
    const info = await redis.call("INFO", "persistence").catch((error: unknown) => describeError(error));
    if (/^loading:0/m.test(String(info))) return redis;
    redis.close();
    return null;
  });
}

/**
 * Commands that an AOF can contain in addition to writes. Function libraries are part of the data set, and an RDB contains them
 * too. Loading a library only registers its functions; `FCALL` is disabled.
 */
const AOF_COMMAND_KINDS = ["select", "transaction", "function", "ping", "message"] as const;

/**
 * Returns `settings` plus directives that disable every command that does more than read or write data.
 *
 * A server runs any command that it finds in an AOF, without ACL or protected-command checks (aof.c, loadSingleAppendOnlyFile), and
 * exits at a command that it does not know. This covers base files, increments and commands after an RDB preamble.
 * `rename-command` cannot disable the commands of modules, because modules are loaded after the configuration.
 *
 * @param table the commands of the same binary
 * @param needed further commands to keep enabled
 */
export function restrictToAofCommands(
  settings: readonly ConfLine[],
  table: RedisCommandTable,
  needed: readonly string[],
): ConfLine[] {
  const allowed = new Set(needed.map((name) => name.toLowerCase()));
  const isAllowed = (command: RedisCommandInfo) => {
    if (
      allowed.has(command.name) ||
      isKeylessCommand(command.name, ...AOF_COMMAND_KINDS) ||
      command.flags.includes("module")
    )
      return true;
    // Subcommands cannot be disabled individually.
    const variants = [command, ...command.subcommands.values()];
    return (
      variants.some((variant) => isDataWrite(variant) || isDataRead(variant)) &&
      !variants.some(({ flags }) => flags.includes("admin"))
    );
  };
  const disabled = [...table.values()].filter((command) => !isAllowed(command)).map(({ name }) => name);
  const renamesDisabled = ({ name, args: [from = ""] }: ConfLine) =>
    name === "rename-command" && disabled.includes(from.toLowerCase());
  return [
    ...disabled.map((command) => ({ name: "rename-command", args: [command, ""] })),
    ...settings.filter((line) => !renamesDisabled(line)),
  ];
}

/**
 * Returns true for a command that only reads data. An AOF contains no reads, but a module's write command may
 * call them when it is replayed.
 */
function isDataRead({ flags, categories }: RedisCommandInfo): boolean {
  return flags.includes("readonly") && !categories.includes("@scripting");
}
