import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { tryOrNull } from "../../errors.ts";
import { buildRedisCliTlsArgs } from "../../render/start-facts.ts";
import type { Topology } from "../../topology/model.ts";
import { listContainerAuxServices } from "../../topology/companions.ts";
import type { BinaryInfo, BinaryInvocation, BinaryRunOptions, RedisBinaryName } from "../runtime.ts";
import { requireBinary, findOnPath, getEnvWithBinariesPath } from "../state/binaries.ts";
import type { Secrets } from "../secrets.ts";
import { createPrivateDir } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { findAuxServiceBinary, AUX_SERVICE_BINARIES } from "./companion-programs.ts";

/** A program that hangs must not hold the answer back: ms. */
const VERSION_TIMEOUT_MS = 2_000;

/**
 * Becomes the program that is named behind it. Another kernel has no such file. Whoever started it may be killed, too: then
 * its input ends, and somebody must end a server that nobody knows of any more.
 */
const EXPENDABLE_WRAPPER_SCRIPT = `{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null
exec 3<&0
( (cat <&3; kill -KILL $$) >/dev/null 2>&1 & )
exec "$0" "$@" 3<&- </dev/null`;

/** One of Redis' own programs, to be run on this machine. */
export function buildLocalInvocation(
  topology: Topology,
  { tls }: Secrets,
  name: RedisBinaryName,
  { expendable = false }: BinaryRunOptions,
): BinaryInvocation {
  const path = requireBinary(name, getEnvWithBinariesPath(topology));
  return {
    // Before it is the program: loading takes memory at once, and Redis would set its own score only afterwards.
    ...(expendable ? { path: "/bin/sh", args: ["-c", EXPENDABLE_WRAPPER_SCRIPT, path] } : { path, args: [] }),
    tlsArgs: tls === null ? [] : buildRedisCliTlsArgs(tls.files),
    getAddress: ({ reach }) => reach,
  };
}

/**
 * The directory of the server that a process runs; null where the kernel does not tell. A package that was upgraded has replaced it: then
 * it is written down from the process, which has the last copy.
 */
export function preserveRunningBinary(pid: number, { replacedBinaries }: StatePaths): string | null {
  const exe = `/proc/${pid}/exe`;
  if (!existsSync(exe)) return null;
  const path = readlinkSync(exe);
  if (!path.endsWith(" (deleted)")) return dirname(path);
  const binary = readFileSync(exe);
  const dir = join(replacedBinaries, createHash("sha256").update(binary).digest("hex").slice(0, 12));
  const server = join(dir, "redis-server");
  if (existsSync(server)) return dir;
  rmSync(dir, { recursive: true, force: true }); // half of one, from a call that was killed
  createPrivateDir(dir);
  // One program under several names, which looks how it was called.
  for (const name of ["redis-check-rdb", "redis-check-aof"]) symlinkSync("redis-server", join(dir, name));
  writeFileSync(`${server}.new`, binary, { mode: 0o700 });
  renameSync(`${server}.new`, server);
  return dir;
}

/** The programs of this machine with which a cluster runs, and what they say of their version. Never throws. */
export async function collectLocalBinaryInfo(topology: Topology): Promise<BinaryInfo[]> {
  const redis = ["redis-server", "redis-cli"].map((name) => ({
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

function readVersionLine(path: string, versionFlag: string): Promise<string | null> {
  return new Promise((resolve) => {
    execFile(path, [versionFlag], { timeout: VERSION_TIMEOUT_MS }, (_, stdout, stderr) => {
      // The exporter tells it among its log lines.
      const lines = `${stdout}\n${stderr}`.split("\n").filter((line) => /\d+\.\d+/.test(line));
      resolve(lines[0]?.trim().slice(0, 200) ?? null);
    });
  });
}
