import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { tryOrNull, UsageError, VedetteError } from "../../base/errors.ts";
import { listContainerAuxServices } from "../../config/aux-services.ts";
import type { Topology } from "../../config/topology.ts";
import { getEngineBinaryName, type ServerEngine } from "../../config/settings/server-engine.ts";
import { buildRedisCliTlsArgs } from "../../render/node-start-env.ts";
import { createPrivateDir, withFileErrorAdvice, removeTree } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import type { Secrets } from "../interface/credentials.ts";
import {
  requireRedisBinaries,
  requireBinary,
  findOnPath,
  getEnvWithBinariesPath,
  type RedisBinaries,
} from "../control-plane/processes/binaries.ts";
import { getServerEnv } from "../shared/os/child-environment.ts";
import type { ControlHostState } from "../control-plane/control-plane.ts";
import { spawnDetached } from "../control-plane/processes/detached-process.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";
import type {
  RedisBinaryProvider,
  BinaryInfo,
  BinaryInvocation,
  BinaryRunOptions,
  RedisBinaryName,
} from "../runtime.ts";
import {
  configValidationCache,
  type ConfigValidationSandbox,
  type SandboxFiles,
} from "../interface/validation-sandbox.ts";
import type { WorkspaceOpener } from "../interface/workspace.ts";
import { findAuxServiceBinary, AUX_SERVICE_BINARIES } from "./aux-service-binaries.ts";
import { dropsRootForServers } from "../../config/server-user.ts";
import { AS_SERVER_USER, assertServerUserCanStart } from "./unprivileged-servers.ts";

/** The timeout for a version query, in ms, so that a hung binary cannot block the result. */
const VERSION_TIMEOUT_MS = 2_000;

/**
 * A wrapper that raises its OOM score and then execs the given command. `oom_score_adj` exists only on Linux.
 * The wrapper also kills the command when standard input closes, so that no orphaned server remains if the
 * parent is killed. Like Redis, that watcher ignores the hangup of a terminal.
 */
const EXPENDABLE_WRAPPER_SCRIPT = `{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null
exec 3<&0
( trap '' HUP; (cat <&3; kill -KILL $$) >/dev/null 2>&1 & )
exec "$0" "$@" 3<&- </dev/null`;

/** Runs the server `$0` without root's privileges in the directory `$1`, which has the configuration `$2`. */
const UNPRIVILEGED_WRAPPER_SCRIPT = `cd "$1" && exec ${AS_SERVER_USER} "$0" "/proc/self/cwd/\${2##*/}"`;

/** Returns the command that runs a Redis binary on this host. */
export function buildLocalBinaryInvocation(
  topology: Topology,
  { tls }: Secrets,
  name: RedisBinaryName,
  { expendable = false, dir }: BinaryRunOptions,
): BinaryInvocation {
  const path = requireBinary(getEngineBinaryName(topology.engine, name), getEnvWithBinariesPath(topology));
  const dropsRoot = dir !== undefined && dropsRootForServers(topology, process.geteuid?.());
  const command = dropsRoot ? ["/bin/sh", "-c", UNPRIVILEGED_WRAPPER_SCRIPT, path, dir] : [path];
  return {
    // Set the OOM score before the exec: loading allocates memory immediately, and Redis sets its own score
    // only afterwards.
    ...(expendable
      ? { path: "/bin/sh", args: ["-c", EXPENDABLE_WRAPPER_SCRIPT, ...command] }
      : { path, args: [] }),
    tlsArgs: tls === null ? [] : buildRedisCliTlsArgs(tls.files),
    getAddress: ({ connectAddress }) => connectAddress,
  };
}

/** The directory of a process's binary, or the hash of the binary if a package upgrade has replaced it. */
export type RunningBinary = { dir: string } | { deletedHash: string };

/** Identifies the binary that a process runs. Returns null if `/proc` does not show it. */
export function identifyRunningBinary(pid: number): RunningBinary | null {
  const exe = `/proc/${pid}/exe`;
  if (!existsSync(exe)) return null;
  const path = readlinkSync(exe);
  return path.endsWith(" (deleted)")
    ? { deletedHash: hashBinary(readFileSync(exe)) }
    : { dir: dirname(path) };
}

/** Returns the directory of the saved copy of a server binary, or null if there is none. */
export function findSavedBinary(hash: string, { replacedBinaries }: StatePaths): string | null {
  return existsSync(join(replacedBinaries, hash, "redis-server")) ? join(replacedBinaries, hash) : null;
}

/** Saves a copy of a server binary, to which a rollback can return after a package upgrade has replaced it. */
export function saveServerBinary(file: string, paths: StatePaths): void {
  const binary = readFileSync(file);
  const hash = hashBinary(binary);
  if (findSavedBinary(hash, paths) !== null) return;
  const dir = join(paths.replacedBinaries, hash);
  const server = join(dir, "redis-server");
  rmSync(dir, { recursive: true, force: true }); // remove a partial copy from an interrupted call
  createPrivateDir(dir);
  // These are the same binary, which chooses its mode from the name that it is invoked with.
  for (const name of [
    "redis-check-rdb",
    "redis-check-aof",
    "valkey-server",
    "valkey-check-rdb",
    "valkey-check-aof",
  ])
    symlinkSync("redis-server", join(dir, name));
  writeFileSync(`${server}.new`, binary, { flush: true });
  // The server user may have to run it. The parent directory keeps all others out.
  for (const path of [paths.replacedBinaries, dir, `${server}.new`]) chmodSync(path, 0o755);
  renameSync(`${server}.new`, server);
}

function hashBinary(binary: Buffer): string {
  return createHash("sha256").update(binary).digest("hex").slice(0, 12);
}

/** Returns the local binaries that a cluster uses, with their versions. Never throws. */
export async function collectLocalBinaryInfo(topology: Topology): Promise<BinaryInfo[]> {
  const redis = [`${topology.engine}-server`, `${topology.engine}-cli`].map((name) => ({
    name,
    path: tryOrNull(() => findOnPath(name, getEnvWithBinariesPath(topology))),
    versionFlag: "--version",
  }));
  const kinds = [...new Set(listContainerAuxServices(topology).map(({ kind }) => kind))];
  const auxBinaries = kinds.map((kind) => {
    const found = findAuxServiceBinary(kind, process.env);
    return {
      name: kind,
      path: "path" in found ? found.path : null,
      versionFlag: AUX_SERVICE_BINARIES[kind].versionFlag ?? "--version",
    };
  });
  return Promise.all(
    [...redis, ...auxBinaries].map(async ({ name, path, versionFlag }) => ({
      name,
      path,
      version: path === null ? null : await readVersionLine(path, versionFlag),
    })),
  );
}

/**
 * Returns the output of `redis-server --version`.
 * @param binaries the directory that must contain the server, or null to search PATH
 * @throws {VedetteError} if the server is missing, untrusted or does not run
 */
export async function readServerVersion(engine: ServerEngine, binaries: string | null): Promise<string> {
  const name = `${engine}-server`;
  if (binaries !== null && findOnPath(name, { PATH: binaries }) === null)
    throw new UsageError(`looking for ${name}: the binary was not found in ${binaries}`, {
      next: "install the same server in that directory on every host",
    });
  const server = requireBinary(name, getEnvWithBinariesPath({ binaries }));
  const line = await readVersionLine(server, "--version");
  if (line?.includes(" v=") === true) return line;
  throw new VedetteError(`running ${server} --version: ${line ?? "it printed no version"}`);
}

function readVersionLine(path: string, versionFlag: string): Promise<string | null> {
  return new Promise((resolve) => {
    execFile(
      path,
      [versionFlag],
      { env: getServerEnv(), timeout: stretchTimeout(VERSION_TIMEOUT_MS) },
      (_, stdout, stderr) => {
        // The exporter prints its version among its log lines.
        const lines = `${stdout}\n${stderr}`.split("\n").filter((line) => /\d+\.\d+/.test(line));
        resolve(lines[0]?.trim().slice(0, 200) ?? null);
      },
    );
  });
}

/** Creates the part of a runtime that runs the Redis binaries that are installed on this host. */
export function createLocalBinaryProvider(
  { topology, secrets }: ControlHostState,
  getSource: RedisBinaryProvider["getSource"],
  openWorkspace?: WorkspaceOpener,
): RedisBinaryProvider {
  return {
    openWorkspace,
    resolve: async (name, options = {}) => buildLocalBinaryInvocation(topology, secrets, name, options),
    getValidationSandbox: async () =>
      createLocalValidationSandbox(topology, requireRedisBinaries(topology), openWorkspace),
    getSource,
  };
}

/** Returns a validation sandbox that runs the local binaries in a temporary directory, or else in a workspace. */
export function createLocalValidationSandbox(
  topology: Topology,
  { server, cli }: RedisBinaries,
  openWorkspace?: WorkspaceOpener,
): ConfigValidationSandbox {
  if (dropsRootForServers(topology, process.geteuid?.())) assertServerUserCanStart(topology, server);
  const file = realpathSync(server);
  const { size, mtimeMs } = statSync(file);
  return {
    view: topology,
    // Links to one build can be in directories with different tools.
    serverBuildId: `${server} ${file} ${size} ${mtimeMs}`,
    ...configValidationCache,
    async run(files) {
      const dir = withFileErrorAdvice("creating a temporary directory for the config dry run", () =>
        mkdtempSync(join(tmpdir(), "vedette-config-test-")),
      );
      try {
        writeSandboxFiles(dir, files);
        const args = [resolvePackageFile("assets/config-test.sh"), server, cli];
        return await (openWorkspace === undefined
          ? runDetachedScript([...args, dir])
          : runScriptInWorkspace(openWorkspace, args, dir));
      } catch (cause) {
        throw new VedetteError(`testing the configuration in ${dir}`, { cause });
      } finally {
        await removeTree(dir);
      }
    },
  };
}

/**
 * Runs a shell script and returns its output. The script is detached, so it can finish and delete its
 * directory even if this process group is killed.
 */
async function runDetachedScript(args: readonly string[]): Promise<string> {
  const child = spawnDetached("sh", args, { env: getServerEnv(), stdio: ["ignore", "pipe", "pipe"] });
  const { stdout, stderr } = child;
  if (stdout === null || stderr === null) throw new Error("the child process has no stdout or stderr pipe");
  const [output, errorOutput, [code]] = await Promise.all([text(stdout), text(stderr), once(child, "close")]);
  if (code === 0) return output;
  throw createScriptError(code, errorOutput);
}

/** Runs a shell script on a copy of `dir`, whose absolute path becomes its last argument, and returns its output. */
async function runScriptInWorkspace(
  openWorkspace: WorkspaceOpener,
  args: readonly string[],
  dir: string,
): Promise<string> {
  await using workspace = await openWorkspace({ holdsData: false });
  await workspace.upload(dirname(dir), basename(dir));
  const { code, stdout, stderr } = await workspace.run([
    "/bin/sh",
    "-c",
    'exec sh "$@" "$PWD/$0" </dev/null',
    basename(dir),
    ...args,
  ]);
  if (code === 0) return stdout;
  throw createScriptError(code, stderr);
}

function createScriptError(code: unknown, errorOutput: string): VedetteError {
  return new VedetteError(`assets/config-test.sh exited with code ${String(code)}: ${errorOutput.trim()}`);
}

function writeSandboxFiles(dir: string, files: SandboxFiles): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, path), content, { mode: 0o600 });
  }
}
