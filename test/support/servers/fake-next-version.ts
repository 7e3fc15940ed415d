import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { requireBinary } from "../../../src/runtimes/control-plane/processes/binaries.ts";

/**
 * Installs a fake next patch release of Redis in the new directory `dir` and returns its version.
 *
 * Copies the `redis-server` on PATH and replaces the version string in the binary. The build ID changes too,
 * because it is derived from the version.
 */
export function installFakeNextVersion(dir: string): string {
  const server = requireBinary("redis-server", process.env);
  const versionOutput = execFileSync(server, ["--version"], { encoding: "utf8" });
  const [version = "", majorMinor = "", patch = ""] = /(?<= v=)(\d+\.\d+\.)(\d+)/.exec(versionOutput) ?? [];
  const next = `${majorMinor}${String(Number(patch) + 1)
    .padStart(patch.length, "0")
    .slice(-patch.length)}`;
  mkdirSync(dir);
  const patchedBinary = readFileSync(server, "latin1").replaceAll(version, next);
  writeFileSync(join(dir, "redis-server"), patchedBinary, { encoding: "latin1", mode: 0o755 });
  symlinkSync("redis-server", join(dir, "redis-sentinel"));
  for (const name of ["redis-cli", "redis-check-rdb", "redis-check-aof"])
    cpSync(join(dirname(server), name), join(dir, name));
  return next;
}
