import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { listOpenIncidents, type Incident } from "../../cluster/incident.ts";
import type { Context } from "../../engine/context.ts";
import { findUnconfirmedImpact } from "../../engine/operation.ts";
import { INCIDENTS_RECORD, recordIncident } from "../../state/incident-record.ts";
import { acknowledgeOperation } from "./acknowledge.ts";

const POSSIBLE: Incident = { id: "a", kind: "possible-loss", time: 0, node: null, message: "unknown" };

async function setUp() {
  const store = createMemoryStore();
  const { topology } = buildDefaultCluster();
  const ctx = { topology, runtime: { store }, clock: { now: () => 1 } } as unknown as Context;
  const record = (incident: Incident) => recordIncident(store, incident, { kind: "lost-writes", by: "test" });
  await record(POSSIBLE);
  const acknowledge = async (ids: string[] | null, whileAsking = async () => {}) => {
    const request = { ids, reason: "checked", by: "ann", deletesData: false, unpinBackup: async () => true };
    const { plan } = await acknowledgeOperation.propose(ctx, request, false);
    await whileAsking();
    return acknowledgeOperation.run(ctx, request, plan, new AbortController().signal);
  };
  const listOpen = async () => listOpenIncidents({ incidents: await store.read(INCIDENTS_RECORD) });
  const listImpacts = async (id: string) => {
    const request = {
      ids: [id],
      reason: "checked",
      by: "ann",
      deletesData: false,
      unpinBackup: async () => true,
    };
    const { plan } = await acknowledgeOperation.propose(ctx, request, true);
    return (await acknowledgeOperation.preview!(ctx, request, plan)).impacts;
  };
  return { store, record, acknowledge, listOpen, listImpacts };
}

it("closes an incident for good, and leaves one announcement and the note in the history", async () => {
  const { store, record, acknowledge, listOpen } = await setUp();
  await record({ ...POSSIBLE });
  await acknowledge(["a"]);
  await record({ ...POSSIBLE });
  expect(await listOpen()).toEqual([]);
  expect(await store.readHistory()).toMatchObject([
    { incident: "a", cause: "unknown" },
    { incident: "a", kind: "acknowledged", cause: "ann: checked" },
  ]);
});

it("leaves open what the operator has not seen", async () => {
  const { record, acknowledge, listOpen } = await setUp();
  await acknowledge(null, async () => {
    await record({ ...POSSIBLE, kind: "lost-writes" });
    await record({ ...POSSIBLE, id: "b" });
  });
  expect(await listOpen()).toHaveLength(2);
});

it("has a new impact for each gain in evidence, so that an earlier preview does not confirm it", async () => {
  const { record, listImpacts } = await setUp();
  const listTexts = async () => (await listImpacts("a")).map(({ text }) => text);
  expect(await listTexts()).toEqual([]);
  const lost = { kind: "lost-writes", amount: "12 keys" } as const;
  for (const evidence of [lost, { ...lost, hasSavedWrites: true }]) {
    const confirmed = await listTexts();
    await record({ ...POSSIBLE, ...evidence });
    expect(findUnconfirmedImpact(await listTexts(), confirmed)).toBeDefined();
  }
});

it("previews that the backup before a mass deletion may be deleted", async () => {
  const { record, listImpacts } = await setUp();
  await record({ ...POSSIBLE, id: "b", kind: "mass-deletion", backup: { id: "dump-1", location: "/b" } });
  expect(await listImpacts("b")).toContainEqual({
    area: "data",
    severity: "destructive",
    text: expect.stringMatching(/dump-1 in \/b, .* may then delete it/),
  });
});

it.each([
  ["b", "no incident has that ID; open: a"],
  ["node_down", "NODE_DOWN: that is a finding"],
])("refuses %s, and changes nothing", async (id, message) => {
  const { acknowledge, listOpen } = await setUp();
  await expect(acknowledge(["a", id])).rejects.toThrow(message);
  expect(await listOpen()).toHaveLength(1);
});

it("keeps the note of an operator who acknowledged the incident while the plan was shown", async () => {
  const { store, acknowledge, listImpacts } = await setUp();
  await expect(acknowledge(["a"], async () => void (await acknowledge(["a"])))).rejects.toThrow(
    "ann has acknowledged it in the meantime",
  );
  expect((await store.readHistory()).filter(({ kind }) => kind === "acknowledged")).toHaveLength(1);
  expect(await listImpacts("a")).toMatchObject([
    { text: expect.stringContaining('replaces the note "checked"') },
  ]);
});
