import type { OperationRefusal } from "./view.ts";
import type { Address } from "./snapshot.ts";
import type { ExternalMasterStatus } from "./upkeep-seen.ts";

/** Whether the server at this address is the one that `vedette adopt` has brought in: it has our users, and may be told passwords. */
export function isExternalMaster(
  { guest: externalMaster }: { guest?: Address | null },
  { host, port }: Address,
): boolean {
  return externalMaster?.host === host && externalMaster.port === port;
}

/** The operation that was begun with that server and not brought to its end, and the command that goes on with it; null where there is none. */
export function checkInterruptedAdoption({
  host,
  port,
  copied,
  leaving,
}: ExternalMasterStatus): OperationRefusal | null {
  const server = `${host}:${port}`;
  if (leaving === true)
    return { reason: `leaving ${server} was cut short`, next: "vedette adopt --back goes on with it" };
  if (copied) return null;
  return {
    reason: `the adoption of ${server} was cut short`,
    next: `vedette adopt ${server} goes on with it; vedette adopt --back leaves that server as it was`,
  };
}
