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
    return {
      reason: `the rollback of the adoption of ${server} was interrupted`,
      next: "run vedette adopt --rollback to continue the rollback",
    };
  if (isSynced) return null;
  return {
    reason: `the adoption of ${server} was interrupted`,
    next: `run vedette adopt ${server} to continue, or vedette adopt --rollback to return that server to its original state`,
  };
}
