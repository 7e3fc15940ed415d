import path from "node:path";
import { advise, setting, type Remedy } from "../base/remedy.ts";
import { getModuleFileName, type BundledModule } from "./bundled-modules.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import type { Topology } from "./topology.ts";

/** The entrypoint of the official image loads every module in this directory, but Vedette replaces the entrypoint. */
const IMAGE_MODULE_DIR = "/usr/local/lib/redis/modules";
/** The directory of the official Debian and RPM packages. */
const PACKAGE_MODULE_DIR = "/usr/lib/redis/modules";

/** Returns the path at which the nodes find a module. */
export function getModuleFile(
  module: BundledModule,
  { runtime, binaries }: Pick<Topology, "runtime" | "binaries">,
): string {
  const file = getModuleFileName(module);
  if (RUNTIME_TRAITS[runtime].usesImages) return path.join(IMAGE_MODULE_DIR, file);
  // PREFIX/bin is the layout of `make install`. A rollback selects a bare copy of the package's server instead.
  if (binaries === null || path.basename(binaries) !== "bin") return path.join(PACKAGE_MODULE_DIR, file);
  return path.join(binaries, "../lib/redis/modules", file);
}

/** Returns the advice to install modules that the server cannot load. */
export function adviseInstallingModules(runtime: Topology["runtime"]): Remedy {
  const source = RUNTIME_TRAITS[runtime].usesImages
    ? advise`set ${setting("images.redis")} to an official image of Redis 8`
    : "install Redis 8 from packages.redis.io";
  return advise`${source}, which has the modules; or remove the module from ${setting("redis.modules")}, and load another build with ${setting("redis.config.loadmodule")}`;
}
