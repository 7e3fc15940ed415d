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
import { orNull } from "../../errors.ts";
import { tlsArguments } from "../../render/start-facts.ts";
import type { Topology } from "../../topology/model.ts";
import { contained } from "../../topology/companions.ts";
import type { ProgramFact, Program, ProgramUse, RedisProgram } from "../runtime.ts";
import { findBinary, lookUp, withPrograms } from "../state/binaries.ts";
import type { Secrets } from "../secrets.ts";
import { makeDir } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { findProgram, PROGRAMS } from "./companion-programs.ts";

/** A program that hangs must not hold the answer back: ms. */
const ASK_DEADLINE_MS = 2_000;

/**
 * Becomes the program that is named behind it. Another kernel has no such file. Whoever started it may be killed, too: then
 * its input ends, and somebody must end a server that nobody knows of any more.
 */
const EXPENDABLE = `{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null
exec 3<&0
( (cat <&3; kill -KILL $$) >/dev/null 2>&1 & )
exec "$0" "$@" 3<&- </dev/null`;

/** One of Redis' own programs, to be run on this machine. */
export function programHere(
  topology: Topology,
  { tls }: Secrets,
  name: RedisProgram,
  { expendable = false }: ProgramUse,
): Program {
  const path = findBinary(name, withPrograms(topology));
  return {
    // Before it is the program: loading takes memory at once, and Redis would set its own score only afterwards.
    ...(expendable ? { path: "/bin/sh", args: ["-c", EXPENDABLE, path] } : { path, args: [] }),
    tls: tls === null ? [] : tlsArguments(tls.files),
    address: ({ reach }) => reach,
  };
}

/**
 * The directory of the server that a process runs; null where the kernel does not tell. A package that was upgraded has replaced it: then
 * it is written down from the process, which has the last copy.
 */
export function keptPrograms(pid: number, { programs }: StatePaths): string | null {
  const exe = `/proc/${pid}/exe`;
  if (!existsSync(exe)) return null;
  const path = readlinkSync(exe);
  if (!path.endsWith(" (deleted)")) return dirname(path);
  const program = readFileSync(exe);
  const dir = join(programs, createHash("sha256").update(program).digest("hex").slice(0, 12));
  const server = join(dir, "redis-server");
  if (existsSync(server)) return dir;
  rmSync(dir, { recursive: true, force: true }); // half of one, from a call that was killed
  makeDir(dir);
  // One program under several names, which looks how it was called.
  for (const name of ["redis-check-rdb", "redis-check-aof"]) symlinkSync("redis-server", join(dir, name));
  writeFileSync(`${server}.new`, program, { mode: 0o700 });
  renameSync(`${server}.new`, server);
  return dir;
}

/** The programs of this machine with which a cluster runs, and what they say of their version. Never throws. */
export async function programsHere(topology: Topology): Promise<ProgramFact[]> {
  const redis = ["redis-server", "redis-cli"].map((name) => ({
    name,
    path: orNull(() => lookUp(name, withPrograms(topology))),
    ask: "--version",
  }));
  const kinds = [...new Set(contained(topology).map(({ kind }) => kind))];
  const beside = kinds.map((kind) => {
    const found = findProgram(kind, process.env);
    return {
      name: kind,
      path: "path" in found ? found.path : null,
      ask: PROGRAMS[kind].version ?? "--version",
    };
  });
  return Promise.all(
    [...redis, ...beside].map(async ({ name, path, ask }) => ({
      name,
      path,
      version: path === null ? null : await versionLine(path, ask),
    })),
  );
}

function versionLine(path: string, ask: string): Promise<string | null> {
  return new Promise((resolve) => {
    execFile(path, [ask], { timeout: ASK_DEADLINE_MS }, (_, stdout, stderr) => {
      // The exporter tells it among its log lines.
      const lines = `${stdout}\n${stderr}`.split("\n").filter((line) => /\d+\.\d+/.test(line));
      resolve(lines[0]?.trim().slice(0, 200) ?? null);
    });
  });
}
