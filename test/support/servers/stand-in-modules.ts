import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { REDIS_8 } from "./current-servers.ts";

/** An installation of Redis 8 in the layout of `make install`. */
export interface ModuleInstallation {
  /** The line of `vedette.yaml` that selects it. */
  yaml: string;
  moduleDir: string;
  remove: () => void;
}

/** Installs Redis 8 with stand-ins for its JSON and search modules, and without the others. */
export function installStandInModules(): ModuleInstallation {
  const prefix = mkdtempSync(join(tmpdir(), "vedette-modules-"));
  chmodSync(prefix, 0o755); // root's servers have another user
  const [binDir, moduleDir] = [join(prefix, "bin"), join(prefix, "lib/redis/modules")];
  for (const dir of [binDir, moduleDir]) mkdirSync(dir, { recursive: true });
  for (const name of readdirSync(REDIS_8.binDir).filter((each) => each.startsWith("redis-")))
    symlinkSync(join(REDIS_8.binDir, name), join(binDir, name));
  const source = join(import.meta.dirname, "stand-in-module.c");
  for (const [file, flag] of Object.entries({ "rejson.so": "-DJSON", "redisearch.so": "-DSEARCH" }))
    execFileSync("cc", ["-shared", "-fPIC", flag, "-o", join(moduleDir, file), source]);
  return { yaml: `binaries: ${binDir}\n`, moduleDir, remove: () => rmSync(prefix, { recursive: true }) };
}
