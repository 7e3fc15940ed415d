import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { findBinary } from "../../src/runtimes/state/binaries.ts";

/**
 * Installs the next version of Redis into a new directory, and returns its number: the server on PATH, which says so of itself. That
 * number is a part of what its build id is made of.
 */
export function installNextVersion(dir: string): string {
  const server = findBinary("redis-server", process.env);
  const said = execFileSync(server, ["--version"], { encoding: "utf8" });
  const [version = "", feature = "", patch = ""] = /(?<= v=)(\d+\.\d+\.)(\d+)/.exec(said) ?? [];
  const next = `${feature}${String(Number(patch) + 1)
    .padStart(patch.length, "0")
    .slice(-patch.length)}`;
  mkdirSync(dir);
  const program = readFileSync(server, "latin1").replaceAll(version, next);
  writeFileSync(join(dir, "redis-server"), program, { encoding: "latin1", mode: 0o755 });
  symlinkSync("redis-server", join(dir, "redis-sentinel"));
  for (const name of ["redis-cli", "redis-check-rdb", "redis-check-aof"])
    cpSync(join(dirname(server), name), join(dir, name));
  return next;
}
