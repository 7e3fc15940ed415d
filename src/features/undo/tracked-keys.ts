import type { KeyRef } from "../../data/commands/command-keys.ts";
import type { SkipReason } from "./skip-reasons.ts";

/** The reply of `PEXPIRETIME` for a key that does not exist. */
export const MISSING = -2;

interface KeyIdentity extends KeyRef {
  /** Its number in the replay script, from 1. */
  id: number;
}

/** A key that has another value without the selected writes. Each expiry time is in Unix ms, -1 without a TTL, or `MISSING`. */
export interface PendingKey extends KeyIdentity {
  state: "pending";
  /** In the archive. */
  expiresAt: number;
  currentBytes: number;
  /** Without the selected writes. */
  undoneExpiresAt: number;
  undoneBytes: number;
}

/** A key that stays as it is, although it may have the effects of the selected writes. */
export interface ListedKey extends KeyIdentity {
  state: "listed";
  reason: SkipReason;
  expiresAt: number;
  /** The write that is the reason, with its lowercase name and its second (Unix ms). */
  write?: { name: string; time: number };
  /** The entries that a group lacks, or the prefix of renumbered keys. */
  detail?: Buffer | undefined;
}

/** A key that needs no change, or that a client has replaced as a whole. */
interface SettledKey extends KeyIdentity {
  state: "same" | "replaced";
  /** True if its unit is only right together with it, as after a selected transfer. */
  isCoupled: boolean;
}

/** A key that the selected writes have affected. */
export type TrackedKey = PendingKey | ListedKey | SettledKey;

/** Keys that transactions have written together. They are repaired together or not at all. */
export type Unit<Key = TrackedKey> = readonly Key[];
