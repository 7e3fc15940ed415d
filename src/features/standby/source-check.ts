// The feeder would report an unreadable archive only after a conversion has stopped the cluster.
import { createRefusalError, type VedetteError } from "../../base/errors.ts";
import { advise, setting, type Advice } from "../../base/remedy.ts";
import { STANDBY_PROBLEM_ADVICE } from "../../cluster/checks/standby-checks.ts";
import type { StandbyProblemKind } from "../../cluster/standby/standby-status.ts";
import type { Topology } from "../../config/topology.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { readStoredFile } from "../../data/store/checked-download.ts";
import { toStandbyProblem } from "./classify-problem.ts";
import { SourceArchive } from "./source-archive.ts";
import type { StandbyProblem } from "./standby-problem.ts";

/** Decodes the start of the source's latest base file. Returns what prevents that, or null. */
export async function findSourceProblem(
  topology: Topology,
  store: BackupStore,
  source: string,
): Promise<StandbyProblem | null> {
  const { signal } = new AbortController();
  const request = { store, signal, identities: readAgeIdentities(topology), action: `reading ${source}` };
  try {
    const { base } = await new SourceArchive(store, source, signal).refresh(true);
    await using chunks = readStoredFile(request, base);
    await chunks.next();
    return null;
  } catch (error) {
    return toStandbyProblem(error);
  }
}

const FIXES: Partial<Record<StandbyProblemKind, Advice>> = {
  key: advise`supply the private key of the source's backups in ${setting("backup.identityFile")}`,
  damage: STANDBY_PROBLEM_ADVICE.damage,
  store: "check the network and the credentials for the backup store",
};

/** Creates the error that refuses a conversion because of a result of `findSourceProblem`. */
export function createSourceRefusal({ name }: Topology, { kind, message }: StandbyProblem): VedetteError {
  return createRefusalError(
    `making ${name} a standby: ${message}`,
    // A plain `up` would generate other credentials than the `--credentials-from` of this command.
    advise`${FIXES[kind] ?? "fix that"}, and run the same command again`,
  );
}
