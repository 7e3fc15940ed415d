import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import {
  getReplacedValuesPart,
  listReplacedValues,
  writeReplacedValues,
} from "../../../state/replaced-values-store.ts";
import { createReplacedValuesTask } from "./replaced-values-task.ts";
import { Readable } from "node:stream";

it("deletes expired values, including a part that a killed command did not record", async () => {
  const [store, { snapshot }] = [createMemoryStore(), buildDefaultCluster()];
  const [expired, recent] = ["replaced-20260101-000000", "replaced-20260102-000000"];
  for (const [id, expiresAt] of [
    [expired, snapshot.observedAt],
    [recent, snapshot.observedAt + 1],
  ] as const) {
    await writeReplacedValues(store, {
      schema: 1,
      id,
      cause: "",
      createdAt: 0,
      expiresAt,
      keys: 1,
      bytes: 1,
      parts: 1,
    });
    for (const part of [0, 1]) await getReplacedValuesPart(store, id, part).write(Readable.from(["x"]));
  }
  await createReplacedValuesTask(store).run(snapshot, new AbortController().signal);
  expect(await listReplacedValues(store)).toMatchObject([{ id: recent }]);
  const exists = (id: string) =>
    Promise.all([0, 1].map((part) => getReplacedValuesPart(store, id, part).exists()));
  expect([await exists(expired), await exists(recent)]).toEqual([
    [false, false],
    [true, true],
  ]);
});
