import path from "node:path";
import { advise, setting, type Remedy } from "../base/remedy.ts";
import type { ConfLine } from "./conf-parser.ts";

// The modules that the official images and packages of Redis 8 contain. Vector sets are part of the server.

export const MODULES_KEY = "redis.modules";

/** The values of `redis.modules`, in the order in which the official packages load them. */
export const BUNDLED_MODULES = ["json", "bloom", "timeseries", "search"] as const;
export type BundledModule = (typeof BUNDLED_MODULES)[number];

interface ModuleFacts {
  file: string;
  /** The module's name in `INFO modules`, and the names of its types in an RDB file. */
  names: readonly string[];
  /** The ACL rules that allow its commands. `-@admin -@dangerous` follow them. */
  categories: readonly string[];
  /** The ACL rules for single commands that those categories get wrong. */
  corrections: readonly string[];
  /** The rules that deny its commands which read keys regardless of the user's key patterns. */
  keyPatternGuards: readonly string[];
}

/** From the sources of each module, versions 8.0 to 8.12. */
const MODULE_FACTS: Record<BundledModule, ModuleFacts> = {
  json: {
    file: "rejson.so",
    names: ["ReJSON", "ReJSON-RL"],
    categories: ["+@json"],
    corrections: [],
    keyPatternGuards: [],
  },
  bloom: {
    file: "redisbloom.so",
    names: ["bf", "MBbloom--", "MBbloomCF", "CMSk-TYPE", "TDIS-TYPE", "TopK-TYPE"],
    categories: ["+@bloom", "+@cuckoo", "+@cms", "+@tdigest", "+@topk"],
    corrections: [],
    // They declare only their destination as a key.
    keyPatternGuards: ["-cms.merge", "-tdigest.merge"],
  },
  timeseries: {
    file: "redistimeseries.so",
    names: ["timeseries", "TSDB-TYPE"],
    categories: ["+@timeseries"],
    corrections: [],
    keyPatternGuards: [],
  },
  search: {
    file: "redisearch.so",
    names: ["search", "ft_index0", "scdtype00", "trietype0"],
    categories: ["+@search"],
    // FT._LIST is in @admin, but libraries use it to find their index. CLUSTERSET points the module at other hosts.
    corrections: ["+ft._list", "-search.clusterset"],
    keyPatternGuards: ["-@search"],
  },
};

/** Returns the name of a module's file. */
export const getModuleFileName = (module: BundledModule): string => MODULE_FACTS[module].file;

/** Returns the bundled module that a directive loads, from whichever directory, or null. */
export function findLoadedModule({ name, args: [file = ""] }: ConfLine): BundledModule | null {
  if (name !== "loadmodule") return null;
  return BUNDLED_MODULES.find((module) => MODULE_FACTS[module].file === path.basename(file)) ?? null;
}

/** Lists the bundled modules that the directives load. */
export function listLoadedModules(directives: readonly ConfLine[]): BundledModule[] {
  return BUNDLED_MODULES.filter((module) => directives.some((line) => findLoadedModule(line) === module));
}

/** Returns true for a setting of a module, such as `search.timeout` or Redis 8's `ts-retention-policy`. */
export function isModuleSetting({ name }: ConfLine): boolean {
  return /\.|^(?:bf|cf|json|search|ts)-/.test(name);
}

/**
 * Adds the modules' commands to ACL rules that deny `@admin` and `@dangerous`.
 * @param hasAllKeys false for a user with key patterns, which does not get the commands that ignore them
 */
export function addModuleRules(
  rules: readonly string[],
  modules: readonly BundledModule[],
  hasAllKeys: boolean,
): string[] {
  const list = (kind: "categories" | "corrections" | "keyPatternGuards") =>
    modules.flatMap((module) => MODULE_FACTS[module][kind]);
  return [
    ...list("categories"),
    ...rules,
    ...list("corrections"),
    ...(hasAllKeys ? [] : list("keyPatternGuards")),
  ];
}

/** Lists every ACL rule that `addModuleRules` can add for the modules. */
export const listModuleRules = (modules: readonly BundledModule[]): string[] =>
  addModuleRules([], modules, false);

/**
 * Returns the advice to load a module.
 * @param name a name from `INFO modules`, or the name of a type in an RDB file
 */
export function adviseLoadingModule(name: string | undefined): Remedy {
  const module = BUNDLED_MODULES.find((each) => MODULE_FACTS[each].names.includes(name ?? ""));
  const byPath = advise`its path to ${setting("redis.config.loadmodule")}`;
  return module === undefined
    ? advise`add ${byPath}`
    : advise`add ${module} to ${setting("redis.modules")} with Redis 8, or otherwise ${byPath}`;
}
