import { expect, it } from "vitest";
import { ALL_KEYS, decideReplay, type ReplayCandidate, type SkipCause } from "./replay-decision.ts";

const write = (...keys: string[]): ReplayCandidate => ({
  keys,
  unsupported: [],
  unsupportedScopes: [],
  expiries: [],
});
const never = (scope: string) => ({ keys: [], unsupported: ["x"], unsupportedScopes: [scope], expiries: [] });
const expire = (key: string, at: number, isWrittenAgain = false) => ({
  ...write(key),
  expiries: [{ keys: [key], at, isWrittenAgain }],
});

it.each<[string, ReplayCandidate[], (SkipCause | null)[]]>([
  [
    "later writes to the other keys of a skipped transaction, and those that depend on them",
    [write("0:a"), write("0:a", "0:changed"), write("0:a", "0:b"), write("0:b"), write("1:a")],
    [null, "changed", "dependent", "dependent", null],
  ],
  ["a write after one of an earlier batch", [write("0:earlier"), write("0:a")], ["dependent", null]],
  [
    "a write to the key of a command that is never replayed",
    [never("0:a"), write("0:a"), write("0:b")],
    ["unsupported", "dependent", null],
  ],
  [
    "only the database of a FLUSHDB",
    [never("1"), write("1:a"), write("10:a")],
    ["unsupported", "dependent", null],
  ],
  [
    "every write after a FLUSHALL",
    [write("0:a"), never(ALL_KEYS), write("1:b")],
    [null, "unsupported", "dependent"],
  ],
  [
    "the writes after an expiry time that has passed",
    [expire("0:a", 1), write("0:a"), expire("0:b", 1, true), expire("0:c", 99_000, true), write("0:c")],
    [null, "dependent", "dependent", null, null],
  ],
])("skips %s", (_, units, causes) => {
  expect(
    decideReplay(units, new Set(["0:earlier"]), (key) => (key === "0:changed" ? "changed" : null), 60_000),
  ).toEqual(causes);
});
