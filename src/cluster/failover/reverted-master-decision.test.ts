import { expect, it } from "vitest";
import { findLaterPositions, isOrdinaryLoss, parsePositions } from "./reverted-master-decision.ts";

const [A, B, C] = ["a".repeat(40), "b".repeat(40), "c".repeat(40)];

interface Figures {
  offset?: number;
  time?: number;
  writtenAt?: number;
  growth?: string;
  tail?: number | "-";
}

const format = (id: string, role: string, figures: Figures = {}) => {
  const { offset = 10_000, time = 1000, writtenAt = 900, growth = "-", tail = 0 } = figures;
  return `${id} ${role} ${offset} ${time} ${writtenAt} 1.base,1.incr 5000 ${growth} ${tail}\n`;
};

function compare(master: string, replicas: string[], continuations: string[] = []) {
  const own = parsePositions(master)[0]!;
  const others = replicas.map((text, index) => ({ node: `r${index}`, positions: parsePositions(text) }));
  return { own, later: findLaterPositions(own, others, continuations) };
}

it.each<[string, Figures, Figures, number[]]>([
  ["writes after an idle master's offset", {}, { offset: 11_000, growth: "10400:30" }, [30]],
  ["writes after the replica's last observation", {}, { tail: 700 }, [700]],
  ["more writes than the master's tail", { tail: 500 }, { offset: 20_000, growth: "10000:9000" }, [8372]],
  ["writes that the master's AOF had not received", { tail: -300 }, {}, [300]],
  ["no lead from published messages", { tail: 40 }, { offset: 9_000_000, tail: 40 }, []],
  ["no lead from writes before the master's offset", {}, { growth: "9000:1000" }, []],
  ["no lead from time annotations", { tail: 500 }, { offset: 10_500, growth: "10000:548" }, []],
  ["no lead from writes that the replica has lost too", {}, { growth: "10000:500", tail: -500 }, []],
  ["no lead on a replica that lagged", { tail: -300 }, { offset: 9000 }, []],
  ["no lead if the master has rewritten its AOF since", { tail: "-" }, { tail: 700 }, []],
])("finds %s", (_, master, replica, expected) => {
  const { later } = compare(format(A, "master", master), [format(A, "replica", replica)]);
  expect(later.map(({ bytes }) => bytes)).toEqual(expected);
});

it.each<[string, string, string[], boolean]>([
  ["has followed a later history", format(B, "replica") + "aaaaaaaa replica\n", [], true],
  ["has an earlier history", format(B, "replica"), [], false],
  ["was only promoted", format(B, "master") + format(A, "replica"), [], false],
  [
    "has returned to the master's history",
    format(A, "replica") + format(B, "replica") + format(A, "replica"),
    [],
    false,
  ],
  ["has rejoined the master", format(C, "replica") + format(B, "replica") + format(A, "replica"), [B], false],
  [
    "has rejoined after a later history",
    format(C, "replica") + format(B, "replica") + format(A, "replica"),
    [C],
    true,
  ],
  ["has a damaged record", `${B} replica 1x\n${format(A, "replica")}\0\0`, [], false],
])("judges a node that %s", (_, replica, continuations, isLater) => {
  expect(compare(format(A, "master"), [replica], continuations).later.length > 0).toBe(isLater);
});

it("proves nothing about a master that was last seen as a replica", () => {
  expect(compare(format(A, "replica"), [format(B, "replica") + format(A, "replica")]).later).toEqual([]);
});

it("lists the furthest node first", () => {
  const replicas = [10, 90].map((tail) => format(A, "replica", { tail }));
  const { later } = compare(format(A, "master"), [...replicas, format(B, "replica") + format(A, "replica")]);
  expect(later.map(({ node }) => node)).toEqual(["r2", "r1", "r0"]);
});

it.each<[string, Figures, number, boolean, boolean]>([
  ["a power cut that left an old record", {}, 1040, false, true],
  ["a reboot from a snapshot", {}, 1100, false, false],
  ["a crash of a busy master", { writtenAt: 1000 }, 1002, true, true],
  ["a revert of a busy master", { writtenAt: 1000 }, 1010, true, false],
  ["a quick revert of an idle master", {}, 1001, true, false],
])("tells whether the loss in %s is ordinary", (_, master, time, isSameBoot, expected) => {
  const replica = format(A, "replica", { time: 2000, writtenAt: time, growth: "10000:900" });
  const { own, later } = compare(format(A, "master", master), [replica]);
  expect(isOrdinaryLoss(own, later[0]!, isSameBoot)).toBe(expected);
});
