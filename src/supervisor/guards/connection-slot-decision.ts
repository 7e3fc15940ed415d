import type { AuthMode } from "../../config/settings/security-settings.ts";

/** A node's current number of clients and its `maxclients` limit. */
export interface ConnectionSlots {
  clients: number | null;
  maxClients: number | null;
}

/**
 * Fraction of `maxclients` above which the clients are listed. Below it, a CLIENT LIST of thousands costs the
 * node more than the unauthenticated clients do.
 */
const INSPECT_THRESHOLD = 0.5;

/** Fraction of `maxclients` above which the next replica, Sentinel or Vedette connection may be refused. */
const NEARLY_FULL_THRESHOLD = 0.9;

/** Matches one line of CLIENT LIST. No field before the captured ones can contain a space. */
const CLIENT_LINE = /^id=(\d+) .*? age=(\d+) idle=\d+ flags=(\S+) .*? cmd=(\S+) (?:.*? )?user=(\S*)/gm;

/**
 * How long a connection may stay unauthenticated, in whole seconds. A TLS handshake on a busy host can take
 * several.
 */
const AUTH_GRACE_SECONDS = { scarce: 10, nearlyFull: 2 };

/** Returns true if more than half of a node's connection slots are in use. */
export function areConnectionSlotsScarce({ clients, maxClients }: ConnectionSlots): boolean {
  return clients !== null && maxClients !== null && clients > INSPECT_THRESHOLD * maxClients;
}

export function areSlotsNearlyFull({ clients, maxClients }: ConnectionSlots): boolean {
  return clients !== null && maxClients !== null && clients > NEARLY_FULL_THRESHOLD * maxClients;
}

/**
 * Returns the IDs of the unauthenticated clients in a `CLIENT LIST` reply that should be closed to keep slots free for the
 * cluster's own connections.
 *
 * Redis does not report whether a client has authenticated
 * (`catClientInfoString`). With ACLs, such a client is still the disabled `default` user. With a shared
 * password, every client is `default`, so only one that has never sent a command counts.
 */
export function selectClientsToKill(list: string, auth: AuthMode, slots: ConnectionSlots): string[] {
  if (auth === "off") return [];
  const graceSeconds = areSlotsNearlyFull(slots) ? AUTH_GRACE_SECONDS.nearlyFull : AUTH_GRACE_SECONDS.scarce;
  const unauthenticated: string[] = [];
  for (const [, id = "", age, flags = "", cmd, user] of list.matchAll(CLIENT_LINE)) {
    if (/[MS]/.test(flags)) continue; // never close a replication link
    const isUnauthenticated = auth === "acl" ? user === "default" : cmd === "NULL";
    if (isUnauthenticated && Number(age) >= graceSeconds) unauthenticated.push(id);
  }
  return unauthenticated;
}
