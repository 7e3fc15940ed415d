import type { OperationRefusal } from "./cluster-view.ts";
import type { Address } from "./snapshot.ts";
import type { ExternalMasterStatus } from "./maintenance-status.ts";

/**
 * Returns true if the address is that of the server adopted with `vedette adopt`. That server has the
 * cluster's users, so it may be sent passwords.
 */
export function isExternalMaster(
  { externalMaster }: { externalMaster?: Address | null },
  { host, port }: Address,
): boolean {
  return externalMaster?.host === host && externalMaster.port === port;
}

/**
 * Returns a refusal with the command to resume if an adoption or its rollback was interrupted, or null
 * otherwise.
 */
export function checkInterruptedAdoption({
  host,
  port,
  isSynced,
  isRollingBack,
}: ExternalMasterStatus): OperationRefusal | null {
  const server = `${host}:${port}`;
  if (isRollingBack === true)
    return { reason: `leaving ${server} was cut short`, next: "vedette adopt --rollback goes on with it" };
  if (isSynced) return null;
  return {
    reason: `the adoption of ${server} was cut short`,
    next: `vedette adopt ${server} goes on with it; vedette adopt --rollback leaves that server as it was`,
  };
}
