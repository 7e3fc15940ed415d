import { expect, it } from "vitest";
import type { Note } from "../runtimes/cluster-store.ts";
import { OLD_CLIENTS, OLD_WAY } from "../runtimes/old-way.ts";
import type { Context } from "./context.ts";
import { isOldWayOver } from "./new-way.ts";

const MINUTE = 60_000;

/** An hour after the change. */
function isOver(seen: { clients: string[]; last: number }, finish = false): Promise<boolean> {
  const notes = {
    [OLD_WAY.name]: { since: 0, doors: [], users: { redis: [], sentinel: [] } },
    [OLD_CLIENTS.name]: seen,
  };
  const store = { read: async ({ name }: Note<unknown>) => notes[name] };
  const ctx = { runtime: { store }, clock: { now: () => 60 * MINUTE }, report: () => {} };
  return isOldWayOver(ctx as unknown as Context, finish);
}

it("the old way ends by itself once nobody has come in it for ten minutes", async () => {
  expect(await isOver({ clients: [], last: 50 * MINUTE })).toBe(true);
  expect(await isOver({ clients: [], last: 51 * MINUTE })).toBe(false);
});

it("a client that is still there keeps it open, unless somebody says --finish", async () => {
  const seen = { clients: ["10.0.0.9 at redis-master"], last: 0 };
  expect([await isOver(seen), await isOver(seen, true)]).toEqual([false, true]);
});
