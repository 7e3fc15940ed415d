import { VedetteError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { formatStandbyMarker, type StandbyRecord } from "../../cluster/standby/standby-status.ts";

/** What a starting pod knows about whether its cluster is a standby. */
export interface StandbyEvidence {
  /** `standby.of`, or null without that section. */
  of: string | null;
  /** The node's file `standby`, or "" if it has none. */
  marker: string;
  /** The supervisor's record. Null also if its ConfigMap is missing, as after `helm uninstall`. */
  record: Pick<StandbyRecord, "of" | "phase"> | null;
  /** True if another running node is a master, or a Sentinel that monitors one. */
  hasMaster: boolean;
}

/**
 * Returns the content of the file `standby` with which a pod's node starts, or "" for no file. Only a promotion releases a
 * node, and only a cluster without a master can become a standby.
 *
 * @throws {VedetteError} if a rolling update would make a running cluster read-only
 */
export function selectStandbyMarker({ of, marker, record, hasMaster }: StandbyEvidence): string {
  // Forgetting the promotion lets the same `standby.of` make the cluster a standby again.
  if (of === null) return marker.startsWith("following ") ? marker : "";
  const promoted = formatStandbyMarker({ state: "promoted", of });
  const phase = record?.of === of ? record.phase : null;
  if (marker === promoted || phase === "promoted") return promoted;
  // An unfinished promotion has a master, and needs this pod to complete.
  if (!hasMaster || marker.startsWith("following ") || phase === "detaching" || phase === "starting")
    return formatStandbyMarker({ state: "following", of });
  throw new VedetteError(`this pod does not start as a standby of ${of}, because the cluster has a master`, {
    next: advise`revert the change, for example with ${shell`helm rollback`}. To make the cluster a standby, first stop all pods with ${shell`helm uninstall`} or ${vedette`down`}`,
  });
}
