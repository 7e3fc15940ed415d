import { describe, it } from "vitest";

/** True under `make test ALL=1`. */
export const IS_EXTENDED_RUN = process.env["TEST_ALL"] === "1";

/** Test options for a slow test that runs only with `ALL=1`, and is reported as skipped otherwise (see vitest.config.ts). */
export const EXTENDED = { tags: ["extended"] };

/** Declares a slow test that runs only under `make test ALL=1`. */
export function itExtended(name: string, run: () => Promise<void>): void {
  it(name, EXTENDED, run);
}

/** Declares a suite of slow tests that runs only under `make test ALL=1`. */
export function describeExtended(name: string, tests: () => void): void {
  describe(name, EXTENDED, tests);
}
