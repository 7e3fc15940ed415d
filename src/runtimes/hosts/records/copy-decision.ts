import * as z from "zod";
import { HOST_NAME_PATTERN } from "../../../config/settings/host-settings.ts";
import { FIRST_RELEASED_FORMAT, STATE_FORMAT_VERSION } from "../../../state/state-format.ts";

const hostNameSchema = z.string().regex(HOST_NAME_PATTERN);
const counterSchema = z.int().nonnegative();

/** One host's last write of a host record. A null value is a deletion. */
export const recordCopySchema = z.object({
  host: hostNameSchema,
  /** One more than the highest counter that the writer had read. */
  counter: counterSchema,
  /** The highest counter of each host that this write replaces. It tells an outdated copy from a concurrent one. */
  seen: z.record(hostNameSchema, counterSchema),
  /** The writer's state format. */
  format: z.int().default(FIRST_RELEASED_FORMAT),
  value: z.custom<unknown>((value) => value !== undefined),
});
export type RecordCopy = z.infer<typeof recordCopySchema>;

/** Returns the copy that replaces all of `known`. */
export function createNextCopy(known: readonly RecordCopy[], host: string, value: unknown): RecordCopy {
  const seen = new Map<string, number>();
  for (const copy of known)
    for (const [name, counter] of [...Object.entries(copy.seen), [copy.host, copy.counter] as const])
      seen.set(name, Math.max(seen.get(name) ?? 0, counter));
  const counter = Math.max(0, ...seen.values()) + 1;
  return { host, counter, seen: Object.fromEntries(seen), format: STATE_FORMAT_VERSION, value };
}

/**
 * Returns true if the writer of one of `others` had read `copy`, or a later write of the same host. A writer with an
 * earlier format may have dropped a part of what it read, so its copy counts as a concurrent one.
 */
export function isReplaced(copy: RecordCopy, others: readonly RecordCopy[]): boolean {
  return others.some(
    ({ counter, seen, format }) =>
      format >= copy.format && counter > copy.counter && (seen[copy.host] ?? 0) >= copy.counter,
  );
}

/**
 * Returns the values that no write has replaced, the one with the highest counter first. There are several only after
 * concurrent writes. A deletion therefore never hides a value that its writer had not read.
 */
export function listCurrentValues(copies: readonly RecordCopy[]): unknown[] {
  return copies
    .filter((copy) => copy.value !== null && !isReplaced(copy, copies))
    .toSorted((a, b) => b.counter - a.counter || (a.host < b.host ? -1 : 1))
    .map(({ value }) => value);
}

/** Returns true if a copy that its host has lost still affects what readers see, given the `remaining` copies. */
export function shouldInheritCopy(lost: RecordCopy, remaining: readonly RecordCopy[]): boolean {
  const isDuplicate = remaining.some(({ host, counter }) => host === lost.host && counter === lost.counter);
  if (isDuplicate || isReplaced(lost, remaining)) return false;
  return lost.value !== null || listCurrentValues(remaining).length > 0;
}

/** How long a deletion stays recorded, in ms, so that every host has fetched it. */
export const DELETION_RETENTION_MS = 7 * 86_400_000;

/**
 * Returns true if a host may delete its file of a deleted record. A value goes at once. The deletion itself stays until
 * no host has a value that it must hide.
 *
 * @param all every host's copies, including `own`
 * @param ageMs the age of the file
 */
export function canPruneCopy(
  own: RecordCopy,
  all: readonly RecordCopy[],
  { ageMs, haveAllHostsReplied }: { ageMs: number; haveAllHostsReplied: boolean },
): boolean {
  if (own.value !== null) return listCurrentValues(all).length === 0;
  return haveAllHostsReplied && ageMs >= DELETION_RETENTION_MS && all.every(({ value }) => value === null);
}
