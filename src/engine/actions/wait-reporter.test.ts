import { expect, it } from "vitest";
import { NodeProgressStallTracker, type LoadSyncSaveProgress } from "../../cluster/status/node-progress.ts";
import { WaitProgressReporter } from "./wait-reporter.ts";

/** Returns the lines reported for a series of observations that are 0.5 s apart. */
function getReportedLines(observations: readonly { missing: string[]; done?: number }[]): string[] {
  const lines: string[] = [];
  let now = 0;
  const clock = { now: () => now, monotonic: () => now, sleep: async () => {} };
  const pace = new NodeProgressStallTracker();
  const reporter = new WaitProgressReporter(
    { clock, report: (line) => lines.push(`${now / 1000} s ${line}`) },
    pace,
  );
  for (const { missing, done } of observations) {
    now += 500;
    const working = done === undefined ? [] : [createSyncProgress(done)];
    pace.record(now, working);
    reporter.update(missing, working);
  }
  return lines;
}

const createSyncProgress = (done: number): LoadSyncSaveProgress => ({
  node: "a",
  progress: { work: "sync", done, total: 1000, unit: "bytes" },
});

it("reports nothing for a short wait, and otherwise reports each change once", () => {
  const repeatMissing = (...missing: string[]) => Array.from({ length: 6 }, () => ({ missing }));
  expect(getReportedLines(repeatMissing("a is down").slice(0, 3))).toEqual([]);
  expect(
    getReportedLines([
      ...repeatMissing("a is down", "b is down"),
      ...repeatMissing("b is down"),
      ...repeatMissing(),
    ]),
  ).toEqual(["2 s waiting: a is down (and 1 more)", "4 s waiting: b is down"]);
});

it("does not repeat a message in which only a duration has changed", () => {
  const observations = Array.from({ length: 20 }, (_, i) => ({
    missing: [`a: timed out after ${990 + i} ms`],
  }));
  expect(getReportedLines(observations)).toEqual(["2 s waiting: a: timed out after 993 ms"]);
});

it("reports the summary instead of the individual conditions", () => {
  const lines: string[] = [];
  let now = 0;
  const clock = { now: () => now, monotonic: () => now, sleep: async () => {} };
  const reporter = new WaitProgressReporter(
    { clock, report: (line) => lines.push(line) },
    new NodeProgressStallTracker(),
  );
  for (; now < 4_000; now += 500)
    reporter.update(["a is not eligible for promotion yet", "b is lagging"], [], "2 replicas to sync");
  expect(lines).toEqual(["waiting for 2 replicas to sync"]);
});

it("periodically reports the progress of the slowest node", () => {
  const observations = Array.from({ length: 40 }, (_, i) => ({
    missing: ["a is not in sync"],
    done: i * 20,
  }));
  expect(getReportedLines(observations)).toEqual([
    "2 s waiting: a is receiving a full resync: 6 % of 1 kB, 40 B/s, about 24s left",
    "12 s waiting: a is receiving a full resync: 46 % of 1 kB, 40 B/s, about 14s left",
  ]);
});
