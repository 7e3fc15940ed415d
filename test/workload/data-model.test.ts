import { expect, it } from "vitest";
import { listCommands, type Action } from "./actions.ts";
import { createWrite } from "./create-write.ts";
import { listWrongKeys, type Baseline, type Write } from "./data-model.ts";

const [OVERWRITE, NEXT_OVERWRITE, DELETE] = [1, 2, 3];
const READ_TIMES = { readFrom: 1_000, readUntil: 2_000 };

/** Returns the data that Redis holds after these `count` writes. */
function applyWrites(...numbers: number[]): Map<string, string> {
  const values = new Map<string, string>();
  const commands = numbers.flatMap((number) => listCommands({ number, action: { kind: "count" } }));
  for (const [name, key = "", value = ""] of commands) {
    if (name === "INCR") values.set(key, String(Number(values.get(key) ?? 0) + 1));
    if (name === "SET") values.set(key, value);
    if (name === "DEL") values.delete(key);
  }
  return values;
}

/** Checks data against 100 consecutive `count` writes, of which the first overwrite has the given fields. */
function findWrongKeys(
  values: Map<string, string>,
  overwrite: Partial<Write> = {},
  baseline?: Baseline,
): string[] {
  const writes = Array.from({ length: 100 }, (_, number) =>
    createWrite(number, { kind: "count" }, number === OVERWRITE ? overwrite : {}),
  );
  return listWrongKeys(writes, { values, ...READ_TIMES }, baseline)
    .map(({ key }) => key)
    .toSorted();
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

it("continues from a baseline, whatever the earlier writes were", () => {
  const baseline = {
    values: new Map([
      ["record:0:count", "7"],
      ["job:9", "queued"],
    ]),
    firstWrite: DELETE,
  };
  const values = new Map([...applyWrites(OVERWRITE, DELETE), ["record:0:count", "8"]]);
  expect(findWrongKeys(new Map([...values, ["job:9", "queued"]]), {}, baseline)).toEqual([]);
  expect(findWrongKeys(values, {}, baseline)).toEqual(["job:9"]);
});

const logIn = (expiresAt: number): Action => ({ kind: "save-sessions", first: 5, count: 1, expiresAt });
const LOG_OUT: Action = { kind: "log-out", first: 5, count: 1 };
const ENQUEUE: Action = { kind: "enqueue-job" };
const CACHE: Action = { kind: "cache-pages", first: 1, count: 2, pageCount: 2 };
const FLUSH: Action = { kind: "flush-cache", isMistake: false };
const QUEUED = { "job:0": "queued", "queue:jobs[0]": "1" };

it.each<[string, Action[], Record<string, string>, string[]]>([
  ["a session that is alive", [logIn(3_000)], { "session:5": "0 until 3000" }, []],
  ["a session that is gone before its time", [logIn(3_000)], {}, ["session:5"]],
  ["a session that has expired", [logIn(900)], {}, []],
  ["a session that outlives its TTL", [logIn(900)], { "session:5": "0 until 900" }, ["session:5"]],
  ["a session that expires during the reading", [logIn(1_500)], {}, []],
  [
    "a session that lacks its renewal",
    [logIn(3_000), logIn(4_000)],
    { "session:5": "0 until 3000" },
    ["session:5"],
  ],
  ["a session after its logout", [logIn(3_000), LOG_OUT], { "session:5": "0 until 3000" }, ["session:5"]],
  ["a job in the queue", [ENQUEUE], QUEUED, []],
  ["a job outside the queue", [ENQUEUE], { "job:0": "queued" }, ["queue:jobs[0]"]],
  ["a job that is queued twice", [ENQUEUE], { ...QUEUED, "queue:jobs[0]": "2" }, ["queue:jobs[0]"]],
  ["a job that lacks its status", [ENQUEUE, { kind: "start-job", job: 0 }], QUEUED, ["job:0"]],
  ["a finished job", [ENQUEUE, { kind: "finish-jobs", jobs: [0] }], QUEUED, ["job:0", "queue:jobs[0]"]],
  ["pages that were written after a flush", [FLUSH, CACHE], { "page:0": "1", "page:1": "1" }, []],
  ["a page that has survived a flush", [CACHE, FLUSH], { "page:0": "0" }, ["page:0"]],
  ["a key that no write has created", [], { "job:3": "queued" }, ["job:3"]],
])("checks %s", (_, actions, stored, wrongKeys) => {
  const writes = actions.map((action, number) => createWrite(number, action));
  const receipts = writes.map(({ number }): [string, string] => [`write:${number};`, "1"]);
  const values = new Map([...receipts, ...Object.entries(stored)]);
  expect(listWrongKeys(writes, { values, ...READ_TIMES }).map(({ key }) => key)).toEqual(wrongKeys);
});
