import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { DAY_MS } from "../../base/units.ts";
import type { Context } from "../../engine/context.ts";
import { LocalNodeDataFileManager } from "../../runtimes/local/local-data.ts";
import { createFailoverEntry } from "../../state/failover-entries.ts";
import { updateFailoverLog } from "../../state/failover-log.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { SAFETY_COPIES_RECORD } from "../../state/state-records.ts";
import { recordLosses } from "./record-losses.ts";
import { SafetyCopiesTask } from "../safety-copies/safety-copies-task.ts";

const HISTORY = "a".repeat(40);

/** Creates a node with a routine copy `1`, a copy `2` that was ahead, and the note about a dropped copy `3`. */
function setUp(aheadRole = "replica") {
  const dir = mkdtempSync(join(tmpdir(), "vedette-copies-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { topology, snapshot } = buildDefaultCluster();
  for (const node of topology.redis.nodes) node.dataDir = join(dir, node.id);
  const copies = join(dir, "redis-master/held/copies");
  for (const [name, estimate] of Object.entries({
    1: "replica exited\nno 0 0",
    2: `${aheadRole} exited\nyes 0 3000`,
  })) {
    mkdirSync(join(copies, name), { recursive: true });
    writeFileSync(join(copies, `${name}.label`), `${HISTORY} 0 5 ${estimate}\n`);
  }
  writeFileSync(join(copies, "3.dropped"), "");
  const store = createMemoryStore();
  const data = new LocalNodeDataFileManager(topology, getStatePaths(topology));
  const task = new SafetyCopiesTask(
    {
      topology,
      runtime: { store, data },
      clock: { now: () => 0 },
    } as unknown as Context,
    recordLosses,
  );
  const runOnDay = async (day: number, nodes = snapshot.nodes) => {
    const safetyCopies = await store.read(SAFETY_COPIES_RECORD);
    const incidents = await store.read(INCIDENTS_RECORD);
    await task.run({ ...snapshot, nodes, safetyCopies, incidents, observedAt: day * DAY_MS });
    const recorded = (await store.read(SAFETY_COPIES_RECORD)) ?? [];
    return [readdirSync(copies).join(" "), recorded.filter(({ evidence }) => evidence !== null).length];
  };
  return { store, snapshot, runOnDay };
}

it("expires copies by age, and records each deletion that may have lost writes", async () => {
  const { store, runOnDay } = setUp();
  expect(await runOnDay(3)).toEqual(["1 1.label 2 2.label", 1]);
  expect(await runOnDay(4)).toEqual(["2 2.label", 1]);
  expect(await runOnDay(30)).toEqual(["2 2.label", 1]);
  expect(await runOnDay(31)).toEqual(["", 0]);
  expect((await store.readHistory()).map(({ cause }) => cause)).toEqual([
    expect.stringContaining("deleted 19700101-000003-copy-redis-master early"),
    "19700101-000002-copy-redis-master has expired",
  ]);
});

it("records one incident for an unobserved failover and its copy", async () => {
  const { store, runOnDay } = setUp("master");
  const entry = createFailoverEntry("epoch-1", 0, {
    epoch: 1,
    from: "redis-master",
    state: "open",
    replId: HISTORY,
  });
  await updateFailoverLog(store, () => [entry]);
  await runOnDay(1);
  await runOnDay(2);
  expect(await store.read(INCIDENTS_RECORD)).toMatchObject([
    { id: entry.id, kind: "lost-writes", amount: "at least 3 kB" },
  ]);
});

it("keeps the record of the copies of a node that is down", async () => {
  const { snapshot, runOnDay } = setUp();
  await runOnDay(1);
  const down = snapshot.nodes.map((each) => ({ ...each, state: "down" as const }));
  expect(await runOnDay(40, down)).toEqual(["1 1.label 2 2.label", 1]);
});
