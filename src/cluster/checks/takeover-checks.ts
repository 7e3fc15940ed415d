import { advise, vedette } from "../../base/remedy.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import {
  adviseOnReplacement,
  describeTakeover,
  getReplacement,
  isSuperseded,
} from "../recovery/takeover-status.ts";

/** Reports that another cluster has taken over this one's data, and the takeover records that cannot be used. */
export function checkTakeovers({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const replacement = getReplacement(snapshot);
  if (replacement !== null)
    return [
      createFinding("CLUSTER_REPLACED", "error", null, {
        message: `${describeTakeover(replacement)}, so this cluster rejects writes`,
        action: adviseOnReplacement(replacement),
      }),
    ];
  if (!topology.backup.pointInTime || snapshot.takeoverCheck == null) return [];
  const { rivals, problems } = snapshot.takeoverCheck;
  return [
    ...rivals
      .filter((rival) => !isSuperseded(rival, snapshot.takeoverClaim))
      .map((rival) =>
        createFinding("SECOND_WRITABLE_CLUSTER", "warning", null, {
          message: `a second writable cluster exists: ${describeTakeover(rival)}, while this one kept running; neither gets the other's writes`,
          action: advise`make sure that all applications use one of them; then run ${vedette`down`} for the other one, or make it a standby`,
        }),
      ),
    ...problems.map((problem) =>
      createFinding("TAKEOVER_RECORD_UNUSABLE", "warning", null, {
        message: `it is unknown whether another cluster has taken over this one's data: ${problem}`,
        action: advise`check with ${vedette`backup list`} whether another cluster continues this one; then delete that file from ${getBackupStoreLocation(topology)}`,
      }),
    ),
  ];
}

/** Returns true for the findings that only repeat that a replaced cluster rejects writes and does not archive. */
export function isCausedByReplacement({ snapshot }: SnapshotWithTopology, { code }: Finding): boolean {
  return (code === "MASTER_FENCED" || code === "ARCHIVE_BEHIND") && getReplacement(snapshot) !== null;
}
