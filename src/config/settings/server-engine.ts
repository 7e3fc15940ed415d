import { advise, setting, vedette, type Advice } from "../../base/remedy.ts";

/** The values of `engine`, which determines the names of the binaries, the packages and the default image. */
export const ENGINES = ["redis", "valkey"] as const;
export type ServerEngine = (typeof ENGINES)[number];

export const PRODUCT_NAMES: Record<ServerEngine, string> = { redis: "Redis", valkey: "Valkey" };

/** Returns an engine's name for a binary, such as `valkey-cli` for `redis-cli`. */
export function getEngineBinaryName(engine: ServerEngine, binary: string): string {
  return binary.replace(/^redis/, engine);
}

/**
 * Returns the refusal for a changed `engine`, or null if it is unchanged. After such an edit, any restart of a node would
 * replace its server without the checks of `upgrade`, and a rollback could not return to the previous one.
 */
export function checkEngineUnchanged(
  before: ServerEngine,
  after: ServerEngine,
): { reason: string; next: Advice } | null {
  if (before === after) return null;
  return {
    reason: `engine cannot change from ${before} to ${after}, because ${PRODUCT_NAMES[after]} may be unable to load the existing data`,
    next: advise`set ${setting("engine", before)} again; to move the data to ${PRODUCT_NAMES[after]}, create a new cluster and run ${vedette`adopt`}, which checks the data first`,
  };
}
