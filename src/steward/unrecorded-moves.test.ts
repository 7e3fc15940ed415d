import { beforeEach, describe, expect, it } from "vitest";
import { cluster, seedCluster } from "../../test/kit/cluster.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import {
  SWITCHOVER,
  type Moved,
  type SwitchoverRecord,
} from "../operations/actions/switchover/switchover-record.ts";
import { onRequest, UnrecordedMoves } from "./unrecorded-moves.ts";

const [A, B] = ["redis-master", "redis-slave-1"];
const MOVE = { from: A, to: B };
const notes = new Map<string, unknown>();
let moves: UnrecordedMoves;

beforeEach(() => {
  notes.clear();
  moves = new UnrecordedMoves(memoryStore({}, notes));
});

/** A look that finds this master, with or without an operation at work. */
function seen(master: string | null, operation: string | null = null): Snapshot {
  const builder = seedCluster();
  builder.names(master === null ? null : { ...builder.at(master), node: master });
  return (operation === null ? builder : builder.operation(operation)).snapshot;
}

/** A switchover from A to B that a Sentinel was asked for. */
function switchover(change: Partial<SwitchoverRecord>): void {
  const begun = { from: A, to: B, epoch: 0, reason: null, startedAt: 1, asked: "redis-sentinel-3" };
  notes.set(SWITCHOVER.name, { ...begun, state: "running", changed: [], moved: null, ...change });
}

const moved = { promoted: B, epoch: 1 } as Moved;

describe("a move of the master", () => {
  it("is to be told of when nobody else does", async () => {
    expect(await moves.notice(A, seen(A))).toBeNull();
    expect(await moves.notice(null, seen(B))).toBeNull();
    expect(await moves.notice(A, seen(null))).toBeNull();
    expect(await moves.notice(A, seen(B))).toEqual(MOVE);
  });

  it("is not, once, when one of us tells of it", async () => {
    moves.tell(B, 1);
    expect(await moves.notice(A, seen(B))).toBeNull();
    expect(await moves.notice(A, seen(B))).toEqual(MOVE);
  });

  it("is a switchover's that has recorded it", async () => {
    switchover({ moved });
    expect(await moves.notice(A, { ...seen(B, "switchover"), epoch: moved.epoch })).toBeNull();
    expect(await moves.notice(B, seen(B))).toBeNull();
  });

  it.each([
    ["a switchover", () => switchover({ moved, state: "done" })],
    ["a failover", () => moves.tell(B, 1)],
  ])("is to be told of though %s of before went the same way", async (_, before) => {
    before();
    expect(await moves.notice(A, { ...seen(B), epoch: 3 })).toEqual(MOVE);
  });

  it("is left open while a switchover is at work, and is its own once that has recorded it", async () => {
    switchover({});
    expect(await moves.notice(A, seen(B, "switchover"))).toBeNull();
    switchover({ moved, state: "done" });
    expect(await moves.notice(B, seen(B))).toBeNull();
    expect(await moves.notice(B, seen(B))).toBeNull();
  });

  it.each<[string, Partial<SwitchoverRecord>]>([
    ["failed after it, and was finished", { state: "done" }],
    ["died", {}],
  ])("is to be told of when the switchover %s", async (_, end) => {
    switchover({});
    expect(await moves.notice(A, seen(B, "switchover"))).toBeNull();
    switchover(end);
    expect(await moves.notice(B, seen(B))).toEqual(MOVE);
    expect(await moves.notice(B, seen(B))).toBeNull();
  });

  it("is to be told of when the switchover under way had asked nobody yet", async () => {
    switchover({ asked: null });
    expect(await moves.notice(A, seen(B, "switchover"))).toEqual(MOVE);
  });
});

it("a failover was asked for when its old master was stopped by name, and not when it died", () => {
  const seen = (wanted: boolean) => cluster().down(A, { wanted }).replica(B).sentinels(1).snapshot;
  expect(onRequest({ kind: "failover", from: A }, seen(false))).toEqual({ onRequest: true });
  expect(onRequest({ kind: "failover", from: A }, seen(true))).toEqual({});
  expect(onRequest({ kind: "node-down" }, seen(false))).toEqual({});
  expect(onRequest({ kind: "failover", from: A }, null)).toEqual({});
});
