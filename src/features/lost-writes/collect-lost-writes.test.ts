import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { updateFailoverLog } from "../../state/failover-log.ts";
import { findDueWork } from "./collect-lost-writes.ts";
import { EVIDENCE_WAIT_MS, LOSSLESS_SWITCHOVER } from "./failover-evidence.ts";

const NODE = "redis-slave-1";

/** Runs `findDueWork` before and after `file` is preserved, and returns the names of the entries that are then due. */
async function listDueEntries(entry: FailoverEntry, file: string, now: number) {
  const { topology, snapshot } = buildDefaultCluster();
  const store = createMemoryStore();
  await updateFailoverLog(store, () => [entry]);
  const files: object[] = [];
  const data = { list: async (node: string) => (node === NODE ? files : []) };
  const ctx = { topology, runtime: { store, data }, clock: { now: () => now } } as unknown as Context;
  await findDueWork(ctx, snapshot);
  files.push({ name: file, bytes: 1, modifiedAtMs: 0 });
  return (await findDueWork(ctx, snapshot))?.due.map((each) => each.entry.id.replace(/^[\d-]+/, ""));
}

it.each([
  [EVIDENCE_WAIT_MS - 1, "epoch-1"],
  [EVIDENCE_WAIT_MS, "incident-1"],
])("assigns files that arrive %i ms after a switchover's answer to %s", async (now, name) => {
  const entry = createFailoverEntry("epoch-1", 0, {
    epoch: 1,
    from: NODE,
    to: "redis-master",
    ...LOSSLESS_SWITCHOVER,
  });
  expect(await listDueEntries(entry, "1.a.incr.aof", now)).toEqual([name]);
});

it("does not repeat the number of an incident after the log has dropped old entries", async () => {
  const entry = createFailoverEntry("incident-9", 0, { epoch: 1, state: "closed" });
  expect(await listDueEntries(entry, "unknown-1.a.incr.aof", 0)).toEqual(["incident-10"]);
});
