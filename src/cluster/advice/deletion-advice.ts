import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";

/** The fields of an `Incident` that describe a mass deletion. */
interface DeletionFacts {
  backup?: { id: string; location: string } | undefined;
  intactAt?: number | undefined;
  wasArchiving?: boolean | undefined;
  isFlush?: boolean | undefined;
  databases?: number[] | undefined;
}

/** Returns the commands that copy the keys of a mass deletion back. */
export function adviseOnDeletion(
  topology: Topology,
  { backup, intactAt, databases, isFlush, wasArchiving }: DeletionFacts,
): Advice {
  const { pointInTime } = topology.backup;
  const defaultLocation = getBackupStoreLocation(topology);
  const store =
    backup === undefined || backup.location === defaultLocation ? [] : ["--store", backup.location];
  const keys = ["--keys", "*", ...(databases === undefined ? [] : ["--db", databases.join(",")])];
  const fromBackup =
    backup === undefined ? vedette`backup list` : vedette`restore ${backup.id} ${store} ${keys}`;
  if (!(wasArchiving ?? pointInTime) || intactAt === undefined)
    return backup === undefined
      ? advise`no usable backup has these keys; run ${fromBackup} to see what else can be restored`
      : advise`run ${fromBackup} to copy the missing keys back`;
  // A restore includes the whole second that it names, and the deletion may have come later in the second of `intactAt`.
  const time = `${new Date(intactAt - 1000).toISOString().slice(0, 19)}Z`;
  const first = pointInTime
    ? advise`undo the deletion, which also repairs the keys that clients have written since (docs/runbooks/undo-writes.md), or run ${vedette`backup archive`}, and then`
    : "run";
  if (isFlush === true)
    return advise`${first} ${vedette`restore --to-time ${time} --before-flush ${keys}`} to copy the missing keys back; if the archive lacks that time, run ${fromBackup}`;
  return advise`${first} ${vedette`restore --to-time ${time} ${keys}`} to copy the missing keys back; that time can be a few seconds early (see docs/guides/recovery.md#find-the-right-time); if they were deleted gradually, choose an earlier time, or run ${fromBackup}`;
}
