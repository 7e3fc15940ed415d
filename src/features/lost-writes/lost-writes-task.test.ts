import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import { readFailoverLog, updateFailoverLog } from "../../state/failover-log.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";
import { LostWritesExtractionTask } from "./lost-writes-task.ts";

it("checks an unobserved failover after the wait for evidence, retries a missed run, and rests until an AOF rewrite ends", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const sentinels = snapshot.sentinels.map((each) => ({ ...each, epoch: 1 }));
  const store = createMemoryStore();
  let [now, listCalls, commands] = [snapshot.observedAt, 0, 0];
  const list = async () => {
    listCalls += 1;
    return [];
  };
  const runtime = { paths: { logs: "/nowhere" }, data: { list }, store } as unknown as SupervisableRuntime;
  const runCommand = async () => {
    commands += 1;
    if (commands === 2)
      await updateFailoverLog(store, (log) => log.map((each) => ({ ...each, state: "open" })));
    return null;
  };
  const ctx = { topology, runtime, clock: { now: () => now } } as unknown as Context;
  const task = new LostWritesExtractionTask(ctx, runtime, runCommand);
  const observeAfter = async (ms: number) => {
    await task.run({ ...snapshot, sentinels, epoch: 1, observedAt: (now += ms) });
    return commands;
  };

  expect(await observeAfter(0)).toBe(0);
  expect(await readFailoverLog(store)).toMatchObject([{ epoch: 1, answer: "unknown" }]);
  expect(await observeAfter(EVIDENCE_WAIT_MS - 1)).toBe(0);
  expect([await observeAfter(60_000), await observeAfter(1), await observeAfter(1)]).toEqual([1, 2, 2]);
  const callsBefore = listCalls;
  await observeAfter(60_000);
  expect(listCalls).toBe(callsBefore);

  // The old master's safety copy appears when its AOF rewrite ends, which can be minutes after its resync.
  const persistence = snapshot.nodes[1]!.persistence!;
  persistence.firstAofPending = true;
  await observeAfter(1);
  await observeAfter(60_000);
  const callsDuringRewrite = listCalls;
  persistence.firstAofPending = false;
  await observeAfter(1);
  expect(listCalls).toBeGreaterThan(callsDuringRewrite);
});
