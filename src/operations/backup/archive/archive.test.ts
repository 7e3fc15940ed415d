import { describe, expect, it } from "vitest";
import { seedCluster } from "../../../../test/kit/cluster.ts";
import type { ArchivePosition } from "../../../runtimes/notes.ts";
import {
  nextIncrements,
  chainsFor,
  outlived,
  parseChain,
  segmentsFor,
  spansOf,
  type Chain,
  type Segment,
} from "./chain.ts";
import { isNextBase, isRewritten, reachOf, reasonToEnd, reasonToMove, type AofSeen } from "./judge-chain.ts";

const segment = (change: Partial<Segment> = {}): Segment => ({
  file: "chain-1.000001.aof.gz",
  aof: "appendonly.aof.1.incr.aof",
  start: 0,
  end: 10,
  bytes: 5,
  sha256: "",
  firstTime: null,
  lastTime: null,
  startsWithTime: true,
  ...change,
});

const chain = (change: Partial<Chain> = {}): Chain => ({
  schema: 1,
  id: "chain-1",
  cluster: "mymaster",
  origin: null,
  node: "redis-slave-1",
  runId: "r1",
  redisVersion: "7.0.15",
  compression: "gzip",
  encryption: null,
  base: { aof: "b", changedMs: 1, file: "chain-1.base.rdb.gz", bytes: 7, sha256: "", plainBytes: 9 },
  first: "appendonly.aof.1.incr.aof",
  from: 100_000,
  until: 200_000,
  segments: [],
  ended: null,
  ...change,
});

describe("chains", () => {
  it("are read back, and nothing else is", () => {
    expect(parseChain(JSON.stringify(chain()))).toEqual(chain());
    for (const text of ["", "{}", "null", "[1]", JSON.stringify({ ...chain(), schema: 2 })])
      expect(() => parseChain(text)).toThrow(/its manifest is damaged|it is of a newer Vedette/);
  });

  it("are none of ours when they name what another one has, since all that they name is deleted with them", () => {
    const { base } = chain();
    const named = [
      "../x",
      "/etc/x",
      "chain-2.base.rdb",
      "dump-1.rdb",
      "chain-1.json",
      "chain-1.base.rdb/../x",
    ];
    for (const file of named) {
      const refused = "names a file that is not its own";
      expect(() => parseChain(JSON.stringify(chain({ base: { ...base, file } })))).toThrow(refused);
      expect(() => parseChain(JSON.stringify(chain({ segments: [segment({ file })] })))).toThrow(refused);
    }
    expect(() => parseChain(JSON.stringify(chain({ until: 1e300 })))).toThrow("damaged");
  });

  it("reach a time from the nearest base before it", () => {
    const [a, b] = [chain({ id: "a" }), chain({ id: "b", from: 150_000, until: 300_000 })];
    const found = [99_999, 100_000, 149_999, 160_000, 300_000, 300_001].map((time) =>
      chainsFor([a, b], time).map(({ id }) => id),
    );
    expect(found).toEqual([[], ["a"], ["a"], ["b", "a"], ["b"], []]);
  });

  it("use only the segments that a time needs", () => {
    const segments = [
      segment({ firstTime: 100, lastTime: 110 }),
      segment({ firstTime: null, lastTime: null }),
      segment({ firstTime: 120, lastTime: 130 }),
    ];
    const countNeeded = (time: number) => segmentsFor(chain({ segments }), time).length;
    expect([99_000, 105_000, 110_999, 119_000, 120_000, 131_000].map(countNeeded)).toEqual([
      0, 1, 2, 2, 3, 3,
    ]);
  });

  it.each([false, undefined])(
    "include a later segment that may begin with earlier commands (startsWithTime: %s)",
    (startsWithTime) => {
      const segments = [
        segment({ firstTime: 100, lastTime: 100 }),
        segment({ firstTime: 120, lastTime: 130, startsWithTime }),
        segment({ firstTime: 140, lastTime: 150, startsWithTime }),
      ];
      expect(segmentsFor(chain({ segments }), 110_000)).toEqual(segments.slice(0, 2));
    },
  );

  it("go on in the file that they end in, and stop before one that nobody has seen", () => {
    const incr = (...numbers: number[]) => numbers.map((number) => `appendonly.aof.${number}.incr.aof`);
    const at = (number: number) => chain({ segments: [segment({ aof: incr(number)[0] ?? "" })] });
    expect(nextIncrements(at(9), incr(10, 9, 8, 11, 9))).toEqual(incr(9, 10, 11));
    expect(nextIncrements(at(9), incr(9, 11))).toEqual(incr(9));
    expect(nextIncrements(at(9), incr(11))).toEqual([]);
    expect(nextIncrements(chain(), incr(1, 2))).toEqual(incr(1, 2));
    expect(nextIncrements(chain(), incr(3))).toEqual([]);
    expect(nextIncrements(chain({ first: null }), incr(7, 8))).toEqual(incr(7, 8));
    expect(nextIncrements(chain({ first: null }), [])).toEqual([]);
  });

  it("show gaps, and none where one second follows another", () => {
    const spans = spansOf([
      chain({ from: 300_000, until: 400_000 }),
      chain({ from: 100_000, until: 200_000 }),
      chain({ from: 201_000, until: 250_000 }),
      chain({ from: 210_000, until: 220_000 }),
    ]);
    expect(spans).toEqual([
      { from: 100_000, until: 250_000 },
      { from: 300_000, until: 400_000 },
    ]);
  });

  it("are outlived once they are too old and others reach as far, but never the last one", () => {
    const gone = (made: Chain[], keepMs: number, now: number) =>
      outlived(made, keepMs, now).map(({ id }) => id);
    const old = chain({ id: "old", ended: "x", from: 0, until: 10 });
    const last = chain({ id: "last", ended: "x", from: 10, until: 20 });
    expect(gone([old, last], 5, 1_000)).toEqual(["old"]);
    expect(gone([old, last], 5_000, 1_000)).toEqual([]);
    expect(gone([{ ...old, ended: null }, last], 5, 1_000)).toEqual([]);
  });

  it("are not all outlived by a clock that is years ahead, nor by one that says it is from there", () => {
    const day = 86_400_000;
    const days = [1, 2, 3, 4].map((n) =>
      chain({ id: String(n), ended: n === 4 ? null : "x", from: n * day, until: (n + 1) * day }),
    );
    const ids = (found: Chain[]) => found.map(({ id }) => id);
    expect(ids(outlived(days, 2 * day, 5 * day))).toEqual(["1"]);
    expect(ids(outlived(days, 2 * day, 9_999 * day))).toEqual(["2", "1"]);
    const future = chain({ id: "x", ended: "x", from: day, until: 9_999 * day });
    expect(ids(outlived([...days, future], 2 * day, 5 * day))).toEqual(["1"]);
    expect(ids(outlived([future, ...days.slice(0, 1)], 0, 9_000 * day))).toEqual([]);
  });
});

describe("what is archived of a node", () => {
  const at = (change: Partial<ArchivePosition> = {}): ArchivePosition => ({
    replId: "h1",
    received: 1_000,
    offset: 500,
    before: null,
    ...change,
  });
  const seen = (position: ArchivePosition, change: Partial<AofSeen> = {}): AofSeen => ({
    runId: "r1",
    version: null,
    files: { base: "b", increments: ["i"] },
    base: { name: "b", bytes: 9, changedMs: 1 },
    position,
    ...change,
  });
  const end = (now: ArchivePosition, last = at()) => reasonToEnd(chain(), last, seen(now));

  it("goes on as long as everything came over the link that its offset has advanced by", () => {
    expect(end(at({ received: 1_100, offset: 600 }))).toBeNull();
    expect(end(at({ received: 9_100, offset: 600 }))).toMatch(/copied its master anew/);
    expect(end(at({ received: 1_100, offset: 9_600 }))).toMatch(/copied its master anew/);
  });

  it("goes on through a promotion that took everything over", () => {
    const promoted = at({
      replId: "h2",
      offset: null,
      received: 1_050,
      before: { replId: "h1", offset: 550 },
    });
    expect(end(promoted)).toBeNull();
    expect(end({ ...promoted, received: 1_500 })).toMatch(/anew/);
    expect(end({ ...promoted, before: { replId: "h0", offset: 550 } })).toMatch(/anew/);
    const master = at({ offset: null });
    expect(end(master, master)).toBeNull();
    expect(end(at({ offset: null, replId: "h3" }), master)).toMatch(/anew/);
    expect(end(at(), master)).toMatch(/anew/);
  });

  it("ends with the life of its server, and tells a new base", () => {
    expect(reasonToEnd(chain(), at(), seen(at(), { runId: "r2" }))).toMatch(/started again/);
    expect(isRewritten(chain(), seen(at()))).toBe(false);
    expect(isRewritten(chain(), seen(at(), { base: { name: "b", bytes: 9, changedMs: 2 } }))).toBe(true);
    expect(isRewritten(chain(), seen(at(), { files: { base: "c", increments: [] } }))).toBe(true);
  });

  it("tells the next base from one after it, whose increments nobody has seen", () => {
    const old = chain({ base: { ...chain().base, aof: "appendonly.aof.9.base.rdb" } });
    const now = (name: string) => isNextBase(old, seen(at(), { base: { name, bytes: 9, changedMs: 2 } }));
    expect(["9", "10", "11"].map((number) => now(`appendonly.aof.${number}.base.rdb`))).toEqual([
      false,
      true,
      false,
    ]);
    expect(now("base")).toBe(false);
  });

  it("moves to another node when its own is the master, gone, or cut off", () => {
    const { snapshot } = seedCluster();
    const change = (id: string, changes: object) => ({
      ...snapshot,
      nodes: snapshot.nodes.map((each) => (each.node === id ? { ...each, ...changes } : each)),
    });
    expect(reasonToMove(snapshot, "redis-slave-1")).toBeNull();
    expect(reasonToMove(snapshot, "redis-master")).toMatch(/is the master now/);
    expect(reasonToMove(snapshot, "redis-slave-9")).toMatch(/no node/);
    expect(reasonToMove(change("redis-slave-1", { state: "down" }), "redis-slave-1")).toMatch(/not answer/);
    expect(reasonToMove(change("redis-slave-1", { link: "down" }), "redis-slave-1")).toMatch(/lost its/);
    const alone = { ...snapshot, nodes: snapshot.nodes.map((each) => ({ ...each, link: "down" as const })) };
    expect(reasonToMove(alone, "redis-slave-1")).toBeNull();
  });

  it("reaches to now on a node that is up to date, else to its last command", () => {
    const { snapshot } = seedCluster();
    const node = { ...chain(), segments: [segment({ lastTime: 100 })] };
    const { observedAt } = snapshot;
    const lag = snapshot.nodes.find((each) => each.node === "redis-slave-1")?.lagSeconds ?? 0;
    expect(reachOf(snapshot, node)).toBe(observedAt - 2_000 - lag * 1000);
    const cut = {
      ...snapshot,
      nodes: snapshot.nodes.map((each) => ({ ...each, link: "down" as const })),
    };
    expect(reachOf(cut, node)).toBe(100_000);
    expect(reachOf(snapshot, { ...node, node: "redis-master" })).toBe(observedAt - 2_000);
  });
});
