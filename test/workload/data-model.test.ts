import { expect, it } from "vitest";
import { listCommands, listWrongKeys, type Write } from "./data-model.ts";

const [OVERWRITE, NEXT_OVERWRITE, DELETE] = [1, 2, 3];

/** Returns the data that Redis holds after these writes. */
function applyWrites(...numbers: number[]): Map<string, string> {
  const values = new Map<string, string>();
  for (const [name, key = "", value = ""] of numbers.flatMap((number) => listCommands({ number }))) {
    if (name === "INCR") values.set(key, String(Number(values.get(key) ?? 0) + 1));
    if (name === "SET") values.set(key, value);
    if (name === "DEL") values.delete(key);
  }
  return values;
}

/** Checks data against 100 consecutive writes, of which the first overwrite has the given fields. */
function findWrongKeys(values: Map<string, string>, overwrite: Partial<Write> = {}): string[] {
  const writes = Array.from({ length: 100 }, (_, number): Write => {
    const write = { number, replicas: 0, server: "a", dataSet: null, sentAt: number, endedAt: number };
    return { ...write, outcome: "acknowledged", ...(number === OVERWRITE && overwrite) };
  });
  return listWrongKeys(writes, values).map((problem) => problem.split(" ")[0]!);
}

it("accepts the data of all writes, and of the writes that remain after a loss", () => {
  const all = Array.from({ length: 100 }, (_, number) => number);
  expect(findWrongKeys(applyWrites(...all))).toEqual([]);
  expect(findWrongKeys(applyWrites(...all.slice(0, 12), ...all.slice(61)))).toEqual([]);
});

it.each([
  ["a newer value", NEXT_OVERWRITE],
  ["a deletion", DELETE],
])("rejects an old write that has replaced %s, unless their order is unknown", (_, later) => {
  const values = applyWrites(later, OVERWRITE);
  expect(findWrongKeys(values)).toEqual(["record:0:value"]);
  expect(findWrongKeys(values, { outcome: "unknown" })).toEqual([]);
  expect(findWrongKeys(values, { endedAt: later })).toEqual([]);
});

it("rejects a count that includes a write twice", () => {
  expect(findWrongKeys(applyWrites(OVERWRITE, OVERWRITE))).toEqual(["record:0:count"]);
});

it.each([
  ["write:1;", ["record:0:count", "record:0:value"]],
  ["record:0:value", ["record:0:value"]],
  ["record:0:count", ["record:0:count"]],
])("rejects a transaction that was applied without %s", (key, wrongKeys) => {
  const values = applyWrites(OVERWRITE);
  values.delete(key);
  expect(findWrongKeys(values)).toEqual(wrongKeys);
});
