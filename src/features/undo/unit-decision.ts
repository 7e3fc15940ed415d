import { MAX_KEY_BYTES } from "../../data/keys/memory-policy.ts";
import type { Acceptance, SkipReason } from "./skip-reasons.ts";
import type { ListedKey, PendingKey, TrackedKey, Unit } from "./tracked-keys.ts";

/** Returns a key that is left alone for a reason that no write has caused. */
export function leaveAlone(
  { id, db, name, expiresAt }: PendingKey | ListedKey,
  reason: SkipReason,
): ListedKey {
  return { id, db, name, expiresAt, state: "listed", reason };
}

/** Returns a key that needs no change. */
export function settle({ id, db, name }: TrackedKey, state: "same" | "replaced"): TrackedKey {
  return { id, db, name, state, isCoupled: false };
}

/**
 * Leaves all keys of a unit alone if one of them is. With `linked` accepted, returns the others as units of their own.
 *
 * @param isCopied tells whether `--into-db` has copied a key's earlier values
 */
export function decideUnit(
  unit: Unit,
  accepted: readonly Acceptance[],
  isCopied: (key: TrackedKey) => boolean = () => false,
): Unit[] {
  const keys = unit.map((key) =>
    key.state === "pending" && key.undoneBytes > MAX_KEY_BYTES ? leaveAlone(key, "large") : key,
  );
  const listed = keys.filter((key) => key.state === "listed");
  const renumbered = listed.find(({ reason }) => reason === "renumbered");
  // Accepting the reason of one key would merge the old and the new numbering.
  const renumber = (key: TrackedKey): TrackedKey => {
    if (key.state !== "pending" && key.state !== "listed") return key;
    return accepted.includes("renumbered") || isCopied(key)
      ? settle(key, "replaced")
      : { ...leaveAlone(key, "renumbered"), detail: renumbered?.detail };
  };
  if (renumbered !== undefined) return [keys.map(renumber)];
  // The client may have computed the new value from its half of the transfer.
  const isWhole = listed.length === 0 && !keys.some((key) => key.state === "replaced" && key.isCoupled);
  if (accepted.includes("linked")) return keys.map((key) => [key]);
  return [isWhole ? keys : keys.map((key) => (key.state === "pending" ? leaveAlone(key, "linked") : key))];
}
