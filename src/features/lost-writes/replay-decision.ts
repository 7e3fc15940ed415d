/** Why a replay skips a write or a transaction. */
export type SkipCause = KeyProblem | "dependent" | "unsupported";

/**
 * Why a key may not be as a lost write found it: a replay that did not finish may have written it, no backlog showed which
 * keys the new master has written, or a client may have written it.
 */
const KEY_PROBLEMS = ["interrupted", "untracked", "changed"] as const;
export type KeyProblem = (typeof KEY_PROBLEMS)[number];

/** What the decision needs to know about a write or a transaction. Keys are IDs of the form `DB:KEY`. */
export interface ReplayCandidate {
  /** The keys of its commands that can be replayed. */
  keys: readonly string[];
  /** The names of its commands that are never replayed. One such command excludes the entire transaction. */
  unsupported: readonly string[];
  /** What those commands may have changed: keys, the number of a database, or `ALL_KEYS`. */
  unsupportedScopes: readonly string[];
  /** The expiry times that it sets (Unix ms), and whether a later command of the transaction writes one of those keys. */
  expiries: readonly { keys: readonly string[]; at: number; isWrittenAgain: boolean }[];
}

/** The scope of a command that may have changed any key. */
export const ALL_KEYS = "*";

/** Returns the keys and databases whose later writes depend on this one. */
function listScopes({ keys, unsupportedScopes }: ReplayCandidate): string[] {
  return [...keys, ...unsupportedScopes];
}

/** A key that expires this soon may do so during the replay, in ms. It also covers a difference between the clocks. */
const EXPIRY_MARGIN_MS = 10_000;

const listPastExpiries = ({ expiries }: ReplayCandidate, now: number) =>
  expiries.filter(({ at }) => at <= now + EXPIRY_MARGIN_MS);

/** Returns the keys and databases that no later write may change: all of a skipped write, and the keys that a replayed one expires. */
export function listBlockedScopes(unit: ReplayCandidate, cause: SkipCause | null, now: number): string[] {
  return cause === null ? listPastExpiries(unit, now).flatMap(({ keys }) => keys) : listScopes(unit);
}

/** Returns the keys that a write or a transaction names. */
export function listKeys(unit: ReplayCandidate): string[] {
  return listScopes(unit).filter((scope) => scope.includes(":"));
}

/**
 * Decides, in order, which writes to skip. Returns the cause for each one, or null if it is replayed.
 *
 * Once a write is skipped, so is every later write to any of its keys, which would otherwise get a value that it never had.
 * The same applies after an expiry time that has passed: it deletes the key, and the next write would create it without its TTL.
 *
 * @param skippedScopes the scopes of the writes that were skipped before these
 * @param findProblem returns null only for a key that is known to be as the write found it
 * @param now Unix time in ms
 */
export function decideReplay(
  units: readonly ReplayCandidate[],
  skippedScopes: ReadonlySet<string>,
  findProblem: (key: string) => KeyProblem | null,
  now: number,
): (SkipCause | null)[] {
  const added = new Set<string>();
  const isSkipped = (scope: string) => skippedScopes.has(scope) || added.has(scope);
  const findCause = (unit: ReplayCandidate): SkipCause | null => {
    const { keys, unsupported } = unit;
    if (unsupported.length > 0) return "unsupported";
    const problems = keys.map(findProblem);
    const problem = KEY_PROBLEMS.find((each) => problems.includes(each));
    if (problem !== undefined) return problem;
    const isDependent = keys.some((key) => [key, key.slice(0, key.indexOf(":")), ALL_KEYS].some(isSkipped));
    return isDependent || listPastExpiries(unit, now).some(({ isWrittenAgain }) => isWrittenAgain)
      ? "dependent"
      : null;
  };
  return units.map((unit) => {
    const cause = findCause(unit);
    for (const scope of listBlockedScopes(unit, cause, now)) added.add(scope);
    return cause;
  });
}
