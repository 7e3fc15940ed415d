import { expect, it } from "vitest";
import { NOW } from "../../../../test/kit/cluster.ts";
import type { HistoryEvent } from "../../../runtimes/history.ts";
import { keptIn } from "./safety.ts";
import { restoreProved } from "../../history/last-tried.ts";

const HOUR = 3_600_000;
const at = (ago: number) => new Date(NOW - ago * HOUR).toISOString();

it("goes by backups that were loaded, and by none that says it is from the future", () => {
  const listed = {
    schema: 1,
    backups: [
      { time: at(-9), verified: true },
      { time: at(1), verified: null },
      { time: at(2), verified: true },
      { time: at(3), verified: false },
      { time: at(30), verified: true },
    ],
    archive: {
      bytes: 9,
      spans: [
        { from: at(20), until: at(15) },
        { from: at(10), until: at(0) },
      ],
    },
    unreadable: [{ id: "dump-1", why: "it is damaged" }],
  };
  expect(keptIn(JSON.stringify(listed), NOW)).toEqual({
    count: 5,
    newestGood: NOW - 2 * HOUR,
    oldestGood: NOW - 30 * HOUR,
    anyMoment: { from: NOW - 10 * HOUR, until: NOW },
    unreadable: 1,
  });
  expect(() => keptIn("{}", NOW)).toThrow();
});

it("knows when a restore was practised last, and passed", () => {
  const drill = (time: number, cause: string): HistoryEvent => ({ time, kind: "drill", cause, by: "x" });
  const history = [
    drill(1, "restore: passed, 0 lost"),
    drill(2, "restore: FAILED"),
    drill(3, "kill: passed"),
  ];
  expect(restoreProved(history)).toBe(1);
  expect(restoreProved(history.slice(1))).toBeNull();
});
