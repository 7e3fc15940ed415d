import { expect, it } from "vitest";
import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import type { Usage } from "../runtimes/node-host.ts";
import { StuckNodes } from "./stuck-nodes.ts";

/** Looks once a second for a minute; tells which nodes were killed. */
async function killed(
  seen: Partial<RedisSeen>,
  usage: (second: number) => Usage | null,
  { appendOnly = true, snapshot = {} }: { appendOnly?: boolean; snapshot?: Partial<Snapshot> } = {},
): Promise<string[]> {
  let second = 0;
  const found: string[] = [];
  const ctx = {
    clock: { monotonic: () => second * 1000 },
    topology: { sentinel: { downAfterMs: 5_000, failoverTimeoutMs: 10_000 } },
    runtime: {
      startsFromAppendOnly: async () => appendOnly,
      usage: async () => usage(second),
      fault: async (node: string) => void found.push(node),
    },
    report: () => {},
  } as unknown as Context;
  const stuck = new StuckNodes(ctx, async () => {});
  const node = { node: "redis-master", state: "unreachable", pid: 7, progress: null, ...seen };
  const whole = {
    nodes: [node],
    master: null,
    operation: null,
    pause: null,
    ...snapshot,
  } as unknown as Snapshot;
  for (; second < 60; second += 1) await stuck.looked(whole);
  return found;
}
const busy = () => ({ computes: true, memoryBytes: 100 });

it("ends a node that computes and hears nobody, after the Sentinels had their time", async () => {
  expect(await killed({}, busy)).toEqual(["redis-master"]);
});

it("ends it all the same while a few of its pages go every second", async () => {
  const dwindling = (second: number) => ({ computes: true, memoryBytes: 20e6 - second * 40_000 });
  expect(await killed({}, dwindling)).toEqual(["redis-master"]);
});

it("leaves alone who answers, reads or saves data, is frozen, waits for a disk or gives memory back", async () => {
  expect(await killed({ state: "up" }, busy)).toEqual([]);
  expect(await killed({ progress: { work: "save", done: 1, total: null, unit: "bytes" } }, busy)).toEqual([]);
  expect(await killed({}, (second) => ({ computes: second % 20 !== 0, memoryBytes: 100 }))).toEqual([]);
  expect(await killed({}, (second) => ({ computes: true, memoryBytes: 1e9 - second * 1e6 }))).toEqual([]);
  expect(await killed({}, () => null)).toEqual([]);
});

it("leaves alone what has the only copy in its memory, and all while somebody else acts", async () => {
  expect(await killed({}, busy, { appendOnly: false })).toEqual([]);
  expect(await killed({}, busy, { snapshot: { operation: { waits: false } as never } })).toEqual([]);
});
