import { describe, it } from "vitest";

/** `make test ALL=1` */
export const IS_ALL = process.env["TEST_ALL"] === "1";

/**
 * A test that `make test` leaves out and `make test ALL=1` has: it takes long, in containers most often, and what it is
 * about seldom changes.
 */
export const seldom: (name: string, run: () => Promise<void>) => void = IS_ALL ? it : () => {};

/** The same for several that have a preparation in common. */
export const seldomTogether: (name: string, tests: () => void) => void = IS_ALL ? describe : () => {};

/** The same for cases of `it.each`. */
export function seldomCases<T>(...cases: T[]): T[] {
  return IS_ALL ? cases : [];
}
