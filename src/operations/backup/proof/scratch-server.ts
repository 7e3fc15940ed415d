import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { describeError, VedetteError } from "../../../errors.ts";
import { connect, type RedisConnection } from "../../../redis/client.ts";
import { readCommandTable } from "../../../redis/command-table.ts";
import { formatConfLine } from "../../../render/conf-syntax.ts";
import { describeExitReason } from "../../../runtimes/logs/complaints.ts";
import { parseLogLine } from "../../../runtimes/logs/log-lines.ts";
import type { ConfLine } from "../../../topology/conf-lines.ts";
import type { Context } from "../../context.ts";
import { selectSharedLoadSettings } from "../../plans/load-settings.ts";
import { pollIndefinitely } from "../../../clock.ts";
import { restrictToAofCommands } from "./aof-commands.ts";

const CONNECT_TIMEOUT_MS = 5_000;
const STOP_TIMEOUT_MS = 5_000;
const QUOTED_LOG_LINES = 6;

/** The server has read the data and does not take it. */
export class DataRejectedError extends VedetteError {}

/** The data may be well: it is the settings of the nodes with which no server loads it, or starts at all. */
export class IncompatibleSettingsError extends VedetteError {}

/** There is none for a second copy of the data. */
export class InsufficientMemoryError extends VedetteError {
  constructor(message: string) {
    super(message, {
      next: "do it while the cluster is down (vedette down), or on another machine: vedette backup verify",
    });
  }
}

export interface ScratchServerOptions {
  /** Absolute path of a plain RDB; its directory is written to. */
  rdb: string;
  databases: number;
  /** The settings that the nodes load data with (plans/load-settings.ts); if absent, those that the topology has for all of them. */
  settings?: readonly ConfLine[];
  /**
   * Reads the append-only files of this directory (Redis 7), which lies beside the RDB, and no RDB; without a directory a
   * single file, as before Redis 7.
   */
  appendOnly?: {
    dir: string | null;
    file: string;
    /** The commands that the caller needs. The server disables all others that do more than read or write data. */
    commands: readonly string[];
  };
  action: string;
  signal: AbortSignal;
}

/**
 * Loads an RDB into a server of its own, which nobody else can reach (a socket in a private directory, no port), and
 * ends it afterwards. Throws NotLoaded with what the server says when it cannot load it.
 *
 * It is started as a replica of nobody: a master would leave out keys whose time is over while it loads, and counts could
 * not be compared.
 */
export async function withScratchServer<T>(
  ctx: Context,
  options: ScratchServerOptions,
  /** `socket`: how programs of the runtime reach it. */
  work: (redis: RedisConnection, socket: string) => Promise<T>,
): Promise<T> {
  const dir = dirname(options.rdb);
  const binary = await ctx.runtime.resolveBinary("redis-server", { dir, expendable: true });
  const { nodes } = ctx.topology.redis;
  const settings = await restrictForAof(ctx, options, options.settings ?? selectSharedLoadSettings(nodes));
  const conf = join(dir, "scratch.conf");
  // Everybody can read a command line, and what a module is loaded with may be a secret.
  await writeFile(conf, renderScratchConfig({ ...options, settings }, dir), { mode: 0o600 });
  // The path of a socket has some hundred characters at most, and that of a directory may have more.
  const shortDir = await mkdtemp(join(tmpdir(), "vedette-"));
  await symlink(dir, join(shortDir, "d"));
  const server = spawn(binary.path, [...binary.args, conf], { stdio: "pipe" });
  const getOutput = captureOutput(server);
  try {
    const redis = await waitUntilLoaded(server, join(shortDir, "d", SOCKET), options, getOutput);
    try {
      return await work(redis, join(ctx.runtime.runsHere ? join(shortDir, "d") : dir, SOCKET));
    } finally {
      redis.close();
    }
  } finally {
    await stopServer(server);
    await rm(shortDir, { recursive: true, force: true });
    for (const path of [conf, join(dir, SOCKET)]) await rm(path, { force: true });
  }
}

const SOCKET = "scratch.sock";

/** An AOF is untrusted input. Queries an empty server for its commands, and returns settings that allow only those of an AOF. */
async function restrictForAof(
  ctx: Context,
  { rdb, appendOnly, action, signal }: ScratchServerOptions,
  settings: readonly ConfLine[],
): Promise<readonly ConfLine[]> {
  if (appendOnly === undefined) return settings;
  const empty = {
    rdb: join(dirname(rdb), `${randomUUID()}.rdb`),
    databases: 1,
    settings: [],
    action,
    signal,
  };
  const table = await withScratchServer(ctx, empty, (redis) => readCommandTable(redis));
  return restrictToAofCommands(settings, table, ["INFO", ...appendOnly.commands]);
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

/** Why a server ended before it had loaded its data. */
export function createScratchExitError(
  action: string,
  {
    code,
    exitSignal,
    output,
    cause,
  }: { code: number | null; exitSignal: string | null; output: string; cause?: unknown },
): VedetteError {
  // `docker run` ends with 137 then.
  if (exitSignal === "SIGKILL" || code === 137)
    return new InsufficientMemoryError(
      `${action}: the server for it was killed, as the kernel does when memory runs out`,
    );
  const type = /no matching module(?: type)? '([^']+)'/.exec(output)?.[1];
  if (type !== undefined)
    return new IncompatibleSettingsError(
      `${action}: it has data of a module (${type}) that the nodes do not load`,
      {
        next: "name that module in vedette.yaml (redis.config.loadmodule), then do it again",
      },
    );
  if (/Can't load module from|FATAL CONFIG FILE ERROR/.test(output)) {
    const reason = describeExitReason(output.split("\n").map((line) => parseLogLine("", line, null)));
    return new IncompatibleSettingsError(
      `${action}: no server starts with the settings that the nodes have: ${reason}`,
      {
        next: "put that right (redis.config in vedette.yaml): the nodes would not start again either",
      },
    );
  }
  // Valkey's Lua module also logs "unknown command" at startup, without the words "append only file".
  const aofError = output
    .split("\n")
    .findLast((line) => /append only file/.test(line) && /unknown command/i.test(line));
  const command = /unknown command '([^']*)'/i.exec(aofError ?? "")?.[1];
  if (command !== undefined)
    return new DataRejectedError(
      `${action}: the AOF contains the command ${command.replaceAll(/\p{C}/gu, "?").toUpperCase()}, which is unknown or not allowed in a restore; it was not run`,
      {
        next: "check who can write to that location, then restore an earlier time or a backup (vedette backup list); if it is a module command, load the module (redis.config.loadmodule)",
      },
    );
  // A server that cannot load an RDB has redis-check-rdb read it, and ends as that does: with 0 where it finds no fault
  // (rdb.c, rdbReportError). `docker run` has other codes for its own troubles.
  const isRejected = code === 1 || (code === 0 && output.includes("Internal error in RDB"));
  if (isRejected)
    return new DataRejectedError(`${action}: a server cannot load it${formatLastErrors(output)}`);
  return new VedetteError(`${action}: the server for it did not stay${formatLastErrors(output)}`, { cause });
}

/** The server's last complaints, a line each. */
function formatLastErrors(output: string): string {
  return output
    .split("\n")
    .filter((line) => /[#*] |rror|FATAL/.test(line))
    .slice(-QUOTED_LOG_LINES)
    .map((line) => `\n  ${line.slice(0, 300)}`)
    .join("");
}

function captureOutput(server: ChildProcess): () => string {
  let text = "";
  for (const stream of [server.stdout, server.stderr])
    stream?.setEncoding("utf8").on("data", (chunk: string) => (text = (text + chunk).slice(-8_000)));
  return () => text;
}

async function waitUntilLoaded(
  server: ChildProcess,
  path: string,
  { action, signal }: ScratchServerOptions,
  getOutput: () => string,
): Promise<RedisConnection> {
  let failure: unknown = null;
  server.once("error", (error) => (failure = error));
  const hasExited = () => failure !== null || server.exitCode !== null || server.signalCode !== null;
  return pollIndefinitely({ intervalMs: 50, signal }, async () => {
    if (hasExited())
      throw createScratchExitError(action, {
        code: server.exitCode,
        exitSignal: server.signalCode,
        output: getOutput(),
        cause: failure ?? undefined,
      });
    const redis = await connect({ host: "127.0.0.1", port: 0, path, timeoutMs: CONNECT_TIMEOUT_MS }).catch(
      () => null,
    );
    if (redis === null) return null;
    const info = await redis.call("INFO", "persistence").catch((error: unknown) => describeError(error));
    if (/^loading:0/m.test(String(info))) return redis;
    redis.close();
    return null;
  });
}

async function stopServer(server: ChildProcess): Promise<void> {
  if (server.pid === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const exited = once(server, "exit");
  server.kill("SIGTERM");
  const killTimer = setTimeout(() => server.kill("SIGKILL"), STOP_TIMEOUT_MS);
  await exited;
  clearTimeout(killTimer);
}
