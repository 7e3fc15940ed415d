import { expect, it } from "vitest";
import { cluster } from "../../../test/kit/cluster.ts";
import { changesAfter, commonPart, withLook, type Mark, type Trail } from "./trail.ts";

const look = (master: number, replica: number, link: "up" | "down" = "up") =>
  cluster().master("a", { offset: master }).replica("b", { offset: replica, link }).sentinels(3).snapshot;

const offsets = (trail: Trail | null) => trail?.marks.map(({ offset }) => offset);

it("keeps one mark that every replica has passed, and all that came later", () => {
  let trail = withLook(null, look(10, 10));
  trail = withLook(trail, look(20, 15));
  trail = withLook(trail, look(30, 25));
  expect(offsets(trail)).toEqual([20, 30]);
  // A replica that has no link may be promoted with what it had then.
  for (const at of [40, 50]) trail = withLook(trail, look(at, at, "down"));
  expect(offsets(trail)).toEqual([20, 30, 40, 50]);
  expect(offsets(withLook(trail, look(60, 60)))).toEqual([60]);
});

it("begins anew with another master, and not while there is none", () => {
  const trail = withLook(null, look(10, 10));
  const dead = cluster().down("a").replica("b").sentinels(3).names(null).snapshot;
  expect(withLook(trail, dead)).toBe(trail);
  const moved = cluster().replica("a").master("b", { offset: 12 }).sentinels(3).snapshot;
  expect(withLook(trail, moved)).toMatchObject({ master: "b", marks: [{ offset: 12 }] });
});

it("does not grow for ever while a replica is away", () => {
  let trail = withLook(null, look(1, 1));
  for (let at = 2; at < 2_000; at++) trail = withLook(trail, look(at, 1, "down"));
  expect(trail?.marks.length).toBeLessThanOrEqual(400);
  expect(offsets(trail)?.[0]).toBe(1);
  expect(offsets(trail)?.at(-1)).toBe(1_999);
});

it("tells how many changes a master surely made after a place in its stream", () => {
  const mark = (offset: number, changes: number, savedAt = 1): Mark => ({
    at: offset,
    offset,
    appended: null,
    changed: { changes, savedAt },
  });
  const marks = [mark(10, 5), mark(20, 7), mark(30, 9), mark(40, 12)];
  expect(changesAfter(marks, 15), "those between 15 and 20 may have come before").toBe(5);
  expect(changesAfter(marks, 35)).toBe(0);
  expect(changesAfter(marks, 50)).toBe(0);
  expect(changesAfter([...marks, mark(50, 2, 2)], 15), "it has saved, and counts anew").toBe(0);
  expect(changesAfter([], 15)).toBe(0);
});

it("has the common end of two histories read from a mark, or from where a backlog begins that reaches back to none", () => {
  const marks = [10, 20, 30].map((offset): Mark => ({ at: 0, offset, appended: null, changed: null }));
  expect(commonPart(marks, 5, 25)).toMatchObject({ last: { offset: 20 }, from: 11 });
  expect(commonPart(marks, 21, 25)).toMatchObject({ last: { offset: 20 }, from: 21 });
  expect(commonPart(marks, 22, 25)).toEqual({ last: null, from: 22 });
});
