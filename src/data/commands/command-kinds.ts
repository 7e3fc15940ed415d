/** What a command does that changes no key, but can be in an AOF or a replication stream. */
export type KeylessKind = "select" | "transaction" | "ping" | "handshake" | "message" | "function" | "script";

const KEYLESS_COMMANDS = new Map<string, KeylessKind>([
  ["select", "select"],
  ["multi", "transaction"],
  ["exec", "transaction"],
  ["ping", "ping"],
  ["replconf", "handshake"],
  ["publish", "message"],
  ["spublish", "message"],
  ["function", "function"],
  ["script", "script"],
]);

/** Returns the first word of a name such as `xgroup|create`. */
export const getCommandWord = (name: string): string =>
  name.includes("|") ? name.slice(0, name.indexOf("|")) : name;

/** Returns true if the command with this lowercase name changes no key, and is of one of the kinds, if any are given. */
export function isKeylessCommand(name: string, ...kinds: KeylessKind[]): boolean {
  const kind = KEYLESS_COMMANDS.get(getCommandWord(name));
  return kind !== undefined && (kinds.length === 0 || kinds.includes(kind));
}
