import type { Refusal } from "./view.ts";
import type { Address } from "./snapshot.ts";
import type { GuestSeen } from "./upkeep-seen.ts";

/** Whether the server at this address is the one that `vedette adopt` has brought in: it has our users, and may be told passwords. */
export function isGuest({ guest }: { guest?: Address | null }, { host, port }: Address): boolean {
  return guest?.host === host && guest.port === port;
}

/** The operation that was begun with that server and not brought to its end, and the command that goes on with it; null where there is none. */
export function cutShort({ host, port, copied, leaving }: GuestSeen): Refusal | null {
  const server = `${host}:${port}`;
  if (leaving === true)
    return { reason: `leaving ${server} was cut short`, next: "vedette adopt --back goes on with it" };
  if (copied) return null;
  return {
    reason: `the adoption of ${server} was cut short`,
    next: `vedette adopt ${server} goes on with it; vedette adopt --back leaves that server as it was`,
  };
}
