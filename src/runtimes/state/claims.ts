import { existsSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { systemClock, until } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { createExclusive, explained, makeDir, readJson, replaceJson } from "./files.ts";
import { isAlive, ownIdentity, type ProcessIdentity } from "./identity.ts";
import { namesIn } from "../file-reads.ts";

/**
 * Exclusive claims: one steward per cluster, one operation at a time.
 *
 * A claim is a numbered file, made with link(2) so that of two claimants one wins; its number is the fencing
 * token and only grows. A claim ends when its holder says so or is no longer alive (pid, start time and boot
 * compared), so a `kill -9` frees it at once. See docs/decisions/one-claim-mechanism.md for what was rejected.
 */
export interface ClaimRecord extends ProcessIdentity {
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

export interface Claim {
  token: number;
  /** Notes whether its holder only waits. */
  note(waits: boolean): void;
  release(): void;
}

/** The claim in force, or null when nobody holds one. */
export function currentClaim(dir: string): ClaimRecord | null {
  const last = lastClaim(dir);
  return last !== null && holds(last) ? last : null;
}

/** Claims `dir` for this process, or returns the record of the holder. */
export function claim(dir: string, name: string, now: number, kind?: OperationKind): Claim | ClaimRecord {
  makeDir(dir);
  for (;;) {
    const last = lastClaim(dir);
    if (last !== null && holds(last)) return last;
    const token = (last?.token ?? 0) + 1;
    const record: ClaimRecord = {
      token,
      name,
      ...(kind && { kind }),
      ...ownIdentity(),
      since: now,
      released: false,
    };
    if (!createExclusive(fileOf(dir, token), JSON.stringify(record))) continue;
    forgetBefore(dir, token);
    return {
      token,
      note: (waits) => rewrite(dir, { ...record, waits }),
      release: () => endClaim(dir, record),
    };
  }
}

/** As `claim`, for what is held for a moment: waits its turn. Null when that has not come within `deadlineMs`. */
export function claimInTurn(
  dir: string,
  name: string,
  deadlineMs: number,
  clock = systemClock,
): Promise<Claim | null> {
  const take = async () => {
    const held = claim(dir, name, clock.now());
    return isClaim(held) && held;
  };
  return until(take, { deadlineMs, everyMs: 10, clock });
}

/** For its holder, and where that has nothing to do with this directory. */
export function endClaim(dir: string, record: ClaimRecord): void {
  try {
    rewrite(dir, { ...record, released: true });
  } catch {
    // A steward would hold it for as long as it lives. An empty file takes no room on a full disk, and counts as released (`lastClaim`).
    explained(`releasing ${record.name}`, () => truncateSync(fileOf(dir, record.token)));
  }
}

export function isClaim(result: Claim | ClaimRecord): result is Claim {
  return "release" in result;
}

/** A claim whose file is gone (`clean` deletes the whole state) leaves nothing to release, and nothing behind. */
function rewrite(dir: string, record: ClaimRecord): void {
  if (existsSync(fileOf(dir, record.token))) replaceJson(fileOf(dir, record.token), record);
}

function holds(record: ClaimRecord): boolean {
  return !record.released && isAlive(record);
}

function lastClaim(dir: string): ClaimRecord | null {
  const tokens = tokensIn(dir);
  const last = tokens.at(-1);
  if (last === undefined) return null;
  const record = readJson(fileOf(dir, last));
  // A damaged claim (a disk that was full) frees the cluster but still counts: tokens never go back.
  return isRecord(record)
    ? record
    : { token: last, name: "", pid: 0, start: "", boot: "", since: 0, released: true };
}

function tokensIn(dir: string): number[] {
  return namesIn(dir)
    .filter((name) => /^\d+\.json$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

function forgetBefore(dir: string, token: number): void {
  for (const old of tokensIn(dir)) if (old < token) rmSync(fileOf(dir, old), { force: true });
}

function fileOf(dir: string, token: number): string {
  return join(dir, `${String(token).padStart(8, "0")}.json`);
}

/** No more than tells whether it holds: another version of Vedette may have made it. */
const Held = z.object({
  token: z.number(),
  pid: z.number(),
  start: z.string(),
  boot: z.string(),
  released: z.boolean(),
});

function isRecord(value: unknown): value is ClaimRecord {
  return Held.safeParse(value).success;
}
