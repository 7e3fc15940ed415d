import { expect, it } from "vitest";
import { createMemoryStore } from "../../test/support/fakes/memory-store.ts";
import { listOpenIncidents, type Incident } from "../cluster/incident.ts";
import { INCIDENTS_RECORD, recordIncident } from "./incident-record.ts";

const LOST: Incident = { id: "a", kind: "lost-writes", time: 0, node: null, message: "" };
const EVENT = { kind: "lost-writes", by: "test" } as const;

it.each([
  ["is not JSON", null, ["damaged-record"]],
  ["is not a list", {}, ["damaged-record"]],
  ["has an invalid entry", [LOST, { id: "b" }], ["damaged-record", "a"]],
])("reports a record that %s, and keeps its valid incidents", (_, value, ids) => {
  expect(INCIDENTS_RECORD.schema.parse(value).map(({ id }) => id)).toEqual(ids);
});

it("does not reopen an incident that was dropped after its acknowledgment", async () => {
  const store = createMemoryStore();
  const acknowledgment = { by: "ann", at: 1, reason: "checked" };
  await store.write(
    INCIDENTS_RECORD,
    Array.from({ length: 50 }, (_, i) => ({ ...LOST, id: `${i}`, time: i + 1, acknowledgment })),
  );
  await recordIncident(store, LOST, EVENT);
  await recordIncident(store, { ...LOST, id: "new", time: 2 }, EVENT);
  expect(listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) })).toMatchObject([{ id: "new" }]);
});
