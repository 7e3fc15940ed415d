import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { KeyCountBaseline } from "../../cluster/maintenance-status.ts";
import { KeyCountDropMonitor } from "./key-count-task.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";

it("records a key count drop once, after two consecutive observations outside an operation", async () => {
  const { snapshot } = buildDefaultCluster();
  const records: KeyCountBaseline[] = [];
  const store = createMemoryStore({
    write: async (_, record) => void records.push(record as KeyCountBaseline),
  });
  const task = new KeyCountDropMonitor({ store });
  const keysKept = {
    id: "dump-1",
    location: "",
    time: 1,
    keys: { db0: 1000 },
    expires: {},
    sampledExpiryTimes: [],
    drop: null,
  };
  const empty = {
    ...snapshot,
    keyBaseline: keysKept,
    nodes: snapshot.nodes.map((node) => ({ ...node, keys: {} })),
  };
  const operation = {
    name: "flush-all",
    kind: "change" as const,
    pid: 1,
    since: 0,
    token: 1,
    isWaiting: false,
  };

  await task.run(empty);
  await task.run({ ...empty, operation });
  await task.run(empty);
  await task.run({ ...empty, keyBaseline: { ...keysKept, time: 2 } });
  expect(records).toEqual([]);
  await task.run({ ...empty, keyBaseline: { ...keysKept, time: 2 } });
  const [dropRecord] = records;
  expect(records).toEqual([{ ...keysKept, time: 2, drop: { time: snapshot.observedAt, keys: 0 } }]);
  for (let i = 0; i < 3; i += 1) await task.run({ ...empty, keyBaseline: dropRecord ?? null });
  expect(records).toHaveLength(1);
  expect(await store.readHistory()).toMatchObject([
    {
      kind: "flush",
      by: "supervisor",
      cause: expect.stringContaining("the key count dropped to 0; 1000 keys were expected"),
    },
  ]);
});
