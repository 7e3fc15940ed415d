import { existsSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { systemClock, pollUntil } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import {
  createFileExclusively,
  withFileErrorAdvice,
  createPrivateDir,
  readJson,
  replaceJson,
} from "./files.ts";
import { isProcessAlive, getOwnProcessIdentity, type ProcessIdentity } from "./identity.ts";
import { tryReadDir } from "../file-reads.ts";

/**
 * Exclusive claims: one steward per cluster, one operation at a time.
 *
 * A claim is a numbered file, made with link(2) so that of two claimants one wins; its number is the fencing
 * token and only grows. A claim ends when its holder says so or is no longer alive (pid, start time and boot
 * compared), so a `kill -9` frees it at once. See docs/decisions/one-claim-mechanism.md for what was rejected.
 */
export interface LockRecord extends ProcessIdentity {
  token: number;
  name: string;
  /** Of an operation. */
  kind?: OperationKind;
  /** Wall clock ms. */
  since: number;
  released: boolean;
  /** Its holder changes nothing now and waits for the cluster. */
  waits?: boolean;
}

export interface FileLock {
  token: number;
  /** Notes whether its holder only waits. */
  setWaiting(waits: boolean): void;
  release(): void;
}

/** The claim in force, or null when nobody holds one. */
export function getLockHolder(dir: string): LockRecord | null {
  const last = readLatestLock(dir);
  return last !== null && isHeld(last) ? last : null;
}

/** Claims `dir` for this process, or returns the record of the holder. */
export function tryAcquireLock(
  dir: string,
  name: string,
  now: number,
  kind?: OperationKind,
): FileLock | LockRecord {
  createPrivateDir(dir);
  for (;;) {
    const last = readLatestLock(dir);
    if (last !== null && isHeld(last)) return last;
    const token = (last?.token ?? 0) + 1;
    const record: LockRecord = {
      token,
      name,
      ...(kind && { kind }),
      ...getOwnProcessIdentity(),
      since: now,
      released: false,
    };
    if (!createFileExclusively(getLockFile(dir, token), JSON.stringify(record))) continue;
    deleteOlderLocks(dir, token);
    return {
      token,
      setWaiting: (waits) => updateLockFile(dir, { ...record, waits }),
      release: () => releaseLock(dir, record),
    };
  }
}

/** As `claim`, for what is held for a moment: waits its turn. Null when that has not come within `deadlineMs`. */
export function acquireLock(
  dir: string,
  name: string,
  timeoutMs: number,
  clock = systemClock,
): Promise<FileLock | null> {
  const tryAcquire = async () => {
    const result = tryAcquireLock(dir, name, clock.now());
    return isLockAcquired(result) && result;
  };
  return pollUntil(tryAcquire, { timeoutMs, intervalMs: 10, clock });
}

/** For its holder, and where that has nothing to do with this directory. */
export function releaseLock(dir: string, record: LockRecord): void {
  try {
    updateLockFile(dir, { ...record, released: true });
  } catch {
    // A steward would hold it for as long as it lives. An empty file takes no room on a full disk, and counts as released (`lastClaim`).
    withFileErrorAdvice(`releasing ${record.name}`, () => truncateSync(getLockFile(dir, record.token)));
  }
}

export function isLockAcquired(result: FileLock | LockRecord): result is FileLock {
  return "release" in result;
}

/** A claim whose file is gone (`clean` deletes the whole state) leaves nothing to release, and nothing behind. */
function updateLockFile(dir: string, record: LockRecord): void {
  if (existsSync(getLockFile(dir, record.token))) replaceJson(getLockFile(dir, record.token), record);
}

function isHeld(record: LockRecord): boolean {
  return !record.released && isProcessAlive(record);
}

function readLatestLock(dir: string): LockRecord | null {
  const tokens = listTokens(dir);
  const last = tokens.at(-1);
  if (last === undefined) return null;
  const record = readJson(getLockFile(dir, last));
  // A damaged claim (a disk that was full) frees the cluster but still counts: tokens never go back.
  return isLockRecord(record)
    ? record
    : { token: last, name: "", pid: 0, start: "", boot: "", since: 0, released: true };
}

function listTokens(dir: string): number[] {
  return tryReadDir(dir)
    .filter((name) => /^\d+\.json$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

function deleteOlderLocks(dir: string, token: number): void {
  for (const old of listTokens(dir)) if (old < token) rmSync(getLockFile(dir, old), { force: true });
}

function getLockFile(dir: string, token: number): string {
  return join(dir, `${String(token).padStart(8, "0")}.json`);
}

/** No more than tells whether it holds: another version of Vedette may have made it. */
const minimalLockSchema = z.object({
  token: z.number(),
  pid: z.number(),
  start: z.string(),
  boot: z.string(),
  released: z.boolean(),
});

function isLockRecord(value: unknown): value is LockRecord {
  return minimalLockSchema.safeParse(value).success;
}
