import { advise, APPLY_CONFIG, CONFIG_FILE, setting, type Advice } from "../../../base/remedy.ts";
import { formatRelease, type Release } from "../../../cluster/versions/version-compatibility.ts";

/** Whether a temporary server with the nodes' settings has loaded the source's data. */
export type TrialLoadResult = { isLoaded: true } | { isLoaded: false; reason: string; fix: Advice };

/** What is known about an adoption for which `canLoadRdbWhenRelaxed` holds. The data decides whether it works, not the versions. */
export interface RedisToValkeyMove {
  /** Whether `vedette.yaml` and every running node have `rdb-version-check relaxed`. */
  isRelaxed: boolean;
  /** The commands that the source has run, in lowercase. Null if that is unknown. */
  usedCommands: ReadonlySet<string> | null;
  /** Null until the trial load has run. It makes the source fork, so it waits until nothing else blocks the adoption. */
  trial: TrialLoadResult | null;
}

/** Returns why the nodes cannot load the source's data, or null if no reason is known. */
export function findMoveObstacle(
  { isRelaxed, trial }: RedisToValkeyMove,
  source: Release,
  target: Release,
): { reason: string; fix: Advice } | null {
  if (!isRelaxed)
    return {
      reason: `${formatRelease(target)} loads the data of ${formatRelease(source)} only with rdb-version-check relaxed`,
      fix: advise`set ${setting("redis.config.rdb-version-check", "relaxed")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    };
  return trial === null || trial.isLoaded ? null : { reason: trial.reason, fix: trial.fix };
}

/** Parses the names of the commands that have run from `INFO commandstats`. A subcommand counts as its command. */
export function parseUsedCommands(info: string): Set<string> {
  return new Set([...info.matchAll(/^cmdstat_([^:|]+)\S*:calls=[1-9]/gm)].map(([, name = ""]) => name));
}
