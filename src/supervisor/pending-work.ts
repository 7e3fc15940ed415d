import type { AuxServiceStatus, Snapshot } from "../cluster/snapshot.ts";

/** Lists the auxiliary services that are installed and whose ports are free. */
export function listStartableServices(snapshot: Snapshot | null): AuxServiceStatus[] {
  return snapshot?.auxServices.filter((each) => (each.unavailableReason ?? each.portConflict) === null) ?? [];
}

/** Returns true if a timer or an operation needs the supervisor before its next observation, although the nodes may be healthy. */
export function hasPendingWork(snapshot: Snapshot): boolean {
  return (
    snapshot.operation !== null ||
    snapshot.pause !== null ||
    listStartableServices(snapshot).some(({ shouldRun, state }) => shouldRun && state === "stopped")
  );
}
