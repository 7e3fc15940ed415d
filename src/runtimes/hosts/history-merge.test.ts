import { describe, expect, it } from "vitest";
import { InMemoryHosts } from "../../../test/support/in-memory-hosts.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { mergeHostEvents } from "./hosts-store.ts";

describe("merged history", () => {
  const createEvent = (time: number): HistoryEvent => ({ time, kind: "config", by: "supervisor" });

  it("keeps the more detailed of two reports of one failover", () => {
    const observed: HistoryEvent = { ...createEvent(59_900), kind: "failover", from: "x", to: "y", epoch: 1 };
    const requested = { ...observed, time: 60_100, requestedAt: 59_700 };
    const afterRestore = { ...observed, time: 600_000 };
    expect(mergeHostEvents([observed, requested, afterRestore], new Set())).toEqual([
      requested,
      afterRestore,
    ]);
  });

  it("gives a follower one event for a failover whose reports arrive separately", async () => {
    const store = new InMemoryHosts().openStore("a");
    const reader = store.followHistory();
    await reader.tail(0);
    const failover: HistoryEvent = { ...createEvent(1), kind: "failover", from: "x", to: "y", epoch: 1 };
    await store.appendEvent(failover);
    expect(await reader.readNew()).toHaveLength(1);
    await store.appendEvent({ ...failover, time: 2 });
    expect(await reader.readNew()).toEqual([]);
  });
});
