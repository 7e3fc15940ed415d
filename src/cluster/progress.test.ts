import { describe, expect, it } from "vitest";
import { cluster } from "../../test/kit/cluster.ts";
import { Pace, atWork, workSentence, type AtWork } from "./progress.ts";
import type { Progress } from "./snapshot.ts";

const GB = 1e9;
const loads = (done: number, total: number | null = 2 * GB): AtWork => ({
  node: "redis-master",
  progress: { work: "load", done, total, unit: "bytes" },
});

describe("how far a node is", () => {
  it.each<[AtWork, number | null, string]>([
    [loads(0.5 * GB), null, "redis-master reads its data: 25 % of 2 GB"],
    [loads(0.5 * GB), 25e6, "redis-master reads its data: 25 % of 2 GB, 25 MB/s, about 1m left"],
    [loads(2 * GB), 25e6, "redis-master reads its data: 100 % of 2 GB, 25 MB/s"],
    [loads(0.5 * GB, null), 25e6, "redis-master reads its data: 500 MB, 25 MB/s"],
    [
      { node: "a", progress: { work: "save", done: 10, total: 1000, unit: "keys" } },
      99.6,
      "a saves its data: 1 % of 1000 keys, 100 keys/s, about 10s left",
    ],
  ])("%o at %s a second: %s", (working, perSecond, sentence) => {
    expect(workSentence(working, perSecond)).toBe(sentence);
  });

  it("is told of the one that is least far, and of a save only when a replica waits for it", () => {
    const save: Progress = { work: "save", done: 1, total: 100, unit: "keys" };
    const copy: Progress = { work: "copy", done: 50, total: 100, unit: "bytes" };
    const names = (link: "up" | "sync", done: number) =>
      atWork(
        cluster()
          .master("m", { progress: save })
          .replica("a", { link, progress: { ...copy, done } })
          .replica("b", { progress: { ...copy, done: 90 } })
          .sentinels(3).snapshot,
      ).map(({ node }) => node);
    expect(names("sync", 50)).toEqual(["a", "b"]);
    expect(names("sync", 0)).toEqual(["a", "m", "b"]);
  });
});

describe("the pace", () => {
  it("is that of late", () => {
    const pace = new Pace();
    pace.note(1_000, [loads(100)]);
    pace.note(3_000, [loads(500)]);
    expect(pace.since(3_000, loads(500))).toBe(2_000);
    expect(pace.perSecond(3_000, loads(500))).toBe(200);
    for (const at of [20_000, 40_000, 60_000]) pace.note(at, [loads(500)]);
    expect(pace.perSecond(60_000, loads(500)), "it stands still").toBe(0);
    pace.note(61_000, []);
    pace.note(62_000, [loads(600)]);
    expect(pace.perSecond(62_000, loads(600)), "it has begun anew").toBeNull();
  });

  it("is no progress when a copy is cut off and begins again each time", () => {
    const pace = new Pace();
    const advances = () => {
      const before = pace.advances;
      for (const done of [0, 40, 80]) pace.note(0, [loads(done)]);
      return pace.advances - before;
    };
    expect([advances(), advances(), advances(), advances(), advances()]).toEqual([3, 3, 3, 0, 0]);
    for (const done of [81, 82, 100]) pace.note(0, [loads(done)]);
    expect(pace.advances, "further than ever").toBe(10);
  });
});
