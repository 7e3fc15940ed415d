import { existsSync, rmSync, statSync, truncateSync, utimesSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { systemClock, pollUntil } from "../base/clock.ts";
import { syncToDisk } from "../base/disk-sync.ts";
import type { OperationKind } from "../cluster/snapshot.ts";
import {
  createFileExclusively,
  withFileErrorAdvice,
  createPrivateDir,
  readJson,
  replaceJson,
} from "./state-files.ts";
import { isProcessAlive, getOwnProcessIdentity, type ProcessIdentity } from "./process-identity.ts";
import { tryReadDir } from "../base/file-reads.ts";

/**
 * The contents of a lock file. Locks ensure one supervisor per cluster and one operation at a time.
 *
 * A lock is a numbered file created with link(2), so only one of two contenders wins. The number is the
 * fencing token and only increases. A lock is free once its holder releases it or exits (checked by PID,
 * start time and boot ID), so `kill -9` frees it immediately. See docs/decisions/file-locks.md for
 * the rejected alternatives.
 */
export interface LockRecord extends ProcessIdentity {
  token: number;
  name: string;
  /** The kind of operation, if the lock is held for one. */
  kind?: OperationKind;
  /** When the lock was acquired, as Unix time in ms. */
  since: number;
  released: boolean;
  /** True while the holder only waits for the cluster and changes nothing. */
  waiting?: boolean;
  /** The process on whose behalf a host's agent holds the lock. Such a lock outlasts the agent. */
  remoteHolder?: RemoteLockHolder;
  /** See `RemoteLockRequest.id`. */
  id?: string;
  /** See `AgentLocks.renew`. */
  phase?: number;
}

/** Describes a lock that a host's agent takes for another process. */
export interface RemoteLockRequest {
  /** Identifies one acquisition on all hosts. */
  id: string;
  remoteHolder: RemoteLockHolder;
  /** The token to use instead of the next one. It must be higher than the last one. */
  token?: number;
}

/** A process that may run on another host. */
interface RemoteLockHolder {
  hostName: string;
  pid: number;
}

export interface FileLock {
  token: number;
  /** Records whether the holder is only waiting. */
  setWaiting(waits: boolean): void;
  release(): void;
}

/** Returns the record of the current lock holder, or null if the lock is free. */
export function getLockHolder(dir: string): LockRecord | null {
  const last = readLatestLock(dir);
  return last !== null && isHeld(last) ? last : null;
}

/** Returns the highest token of the lock in `dir`, or 0 if it was never acquired. */
export function getLastLockToken(dir: string): number {
  return listTokens(dir).at(-1) ?? 0;
}

/**
 * Acquires the lock in `dir` for this process. If it is already held, returns the holder's record instead.
 */
export function tryAcquireLock(
  dir: string,
  name: string,
  now: number,
  kind?: OperationKind,
  remote?: RemoteLockRequest,
): FileLock | LockRecord {
  createPrivateDir(dir);
  for (;;) {
    const last = readLatestLock(dir);
    if (last !== null && isHeld(last)) return last;
    const token = Math.max((last?.token ?? 0) + 1, remote?.token ?? 0);
    const record: LockRecord = {
      token,
      name,
      ...(kind && { kind }),
      ...(remote && { id: remote.id, remoteHolder: remote.remoteHolder }),
      ...getOwnProcessIdentity(),
      since: now,
      released: false,
    };
    if (!createFileExclusively(getLockFile(dir, token), JSON.stringify(record))) continue;
    // If this process stalled after reading, others may have used this token and deleted its file. Only the
    // holder of a higher token deletes a file, so the highest one always exists and reveals that.
    if (listTokens(dir).at(-1) !== token) {
      rmSync(getLockFile(dir, token), { force: true });
      continue;
    }
    deleteOlderLocks(dir, token);
    return {
      token,
      setWaiting: (waits) => updateLock(dir, { ...record, waiting: waits }),
      release: () => releaseLock(dir, record),
    };
  }
}

/** Acquires a short-lived lock, waiting until it is free. Returns null on timeout. */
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

/**
 * Marks a lock as released. Called by the holder, or for a copied state directory whose lock still names a
 * process of the original.
 */
export function releaseLock(dir: string, record: LockRecord): void {
  try {
    updateLock(dir, { ...record, released: true });
  } catch {
    // Without a release, a supervisor would hold the lock until it exits. Truncating works on a full disk,
    // and `readLatestLock` treats an empty file as released.
    withFileErrorAdvice(`releasing ${record.name}`, () => truncateSync(getLockFile(dir, record.token)));
  }
}

/** Makes a lock survive a power failure. */
export async function syncLock(dir: string, token: number, sync = syncToDisk): Promise<void> {
  await sync(getLockFile(dir, token));
  await sync(dir);
}

/** Sets the modification time of a lock file to `now` (Unix ms). This also works on a full disk. */
export function touchLock(dir: string, token: number, now: number): void {
  utimesSync(getLockFile(dir, token), new Date(now), new Date(now));
}

/** Returns when a lock was acquired or last touched (Unix ms), or null if its file no longer exists. */
export function getLockTouchTime(dir: string, token: number): number | null {
  return statSync(getLockFile(dir, token), { throwIfNoEntry: false })?.mtime.getTime() ?? null;
}

/** Returns true if the result is an acquired lock rather than the record of another holder. */
export function isLockAcquired(result: FileLock | LockRecord): result is FileLock {
  return "release" in result;
}

/**
 * Updates a lock file if it still exists. `clean` deletes the whole state directory, which must not be
 * recreated.
 */
export function updateLock(dir: string, record: LockRecord): void {
  if (existsSync(getLockFile(dir, record.token))) replaceJson(getLockFile(dir, record.token), record);
}

function isHeld(record: LockRecord): boolean {
  return !record.released && (record.remoteHolder !== undefined || isProcessAlive(record));
}

function readLatestLock(dir: string): LockRecord | null {
  const tokens = listTokens(dir);
  const last = tokens.at(-1);
  if (last === undefined) return null;
  const record = readJson(getLockFile(dir, last));
  // A corrupt lock file (after a full disk) counts as released, but keeps its token so that tokens never
  // decrease.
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

/**
 * Only the fields needed to decide whether a lock is held, because another Vedette version may have written
 * the file.
 */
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
