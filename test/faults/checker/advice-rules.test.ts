import { expect, it } from "vitest";
import { repeatAction, type Action } from "../../workload/actions.ts";
import { createWrite } from "../../workload/create-write.ts";
import { checkAdviceResult } from "./advice-rules.ts";

const LOG_IN: Action = { kind: "save-sessions", first: 5, count: 1, expiresAt: 900 };
const LOG_OUT: Action = { kind: "log-out", first: 5, count: 1 };
const SESSION = { "session:5": "0 until 900" };
const START_JOB: Action[] = [{ kind: "enqueue-job" }, { kind: "start-job", job: 0 }];
const COUNTS = repeatAction(3, { kind: "count" });
const flush = (isMistake: boolean): Action[] => [
  { kind: "cache-pages", first: 0, count: 1, pageCount: 1 },
  { kind: "flush-cache", isMistake },
];

it.each<[string, Action[], Record<string, string>, string, string[]]>([
  ["a lost session", [LOG_IN], SESSION, "", []],
  ["a session after its logout", [LOG_IN, LOG_OUT], SESSION, "db0 session:55\n...", ["revived-key"]],
  ["such a session that the preview names", [LOG_IN, LOG_OUT], SESSION, "db0 session:5\n", []],
  ["such a session whose prefix the preview names", [LOG_IN, LOG_OUT], SESSION, "db0  session:*  100", []],
  ["a new login after a logout", [LOG_OUT, LOG_IN], { "session:5": "1 until 900" }, "", []],
  ["a page after a mistaken flush", flush(true), { "page:0": "0" }, "", []],
  ["a page after an intended flush", flush(false), { "page:0": "0" }, "", ["revived-key"]],
  ["a job with an earlier status", START_JOB, { "job:0": "queued" }, "", []],
  ["half a job", START_JOB, { "job:0": "running without its payload" }, "job:0", ["invented-value"]],
  ["a count that the record has had", COUNTS, { "record:0:count": "2" }, "", []],
  ["a count that is too high", COUNTS, { "record:0:count": "3" }, "", ["invented-value"]],
  ["a receipt of two executions", COUNTS, { "write:1;": "2" }, "", ["invented-value"]],
])("checks advice that writes %s", (_, actions, written, preview, rules) => {
  const writes = actions.map((action, number) => createWrite(number, action));
  const after = new Map(Object.entries(written));
  const check = (before: typeof after) => checkAdviceResult({ command: "c", preview, writes, before, after });
  expect(check(new Map()).map(({ rule }) => rule)).toEqual(rules);
  expect(check(after)).toEqual([]);
});
