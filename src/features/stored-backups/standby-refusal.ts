import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";

/** Throws on a standby. Call it if the cluster has no files of its own to verify, because success would seem to cover its source's. */
export async function refuseEmptyVerificationOnStandby({ topology, runtime }: Context): Promise<void> {
  const record = await runtime.store.read(STANDBY_RECORD);
  if (record?.phase !== "following") return;
  throw createRefusalError(
    `verifying backups: ${topology.name} is a standby, and has no backups or archive of its own`,
    advise`to verify those of its source, run ${vedette`backup verify --all --from-cluster ${record.source}`}`,
  );
}
