import { expect, it } from "vitest";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { SupervisorStatus } from "../../cluster/snapshot.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { createContext } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { getScheduledRunRecord } from "../../state/state-records.ts";
import { triggerScheduledBackup } from "./scheduled-backup.ts";

it("recognizes a run that began with an observation from before the request", async () => {
  const { topology } = parseTopology(
    'backup: { schedule: "0 3 * * *" }',
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const store = createMemoryStore();
  const supervisor = { getStatus: async () => ({ running: true }) as SupervisorStatus };
  const ctx = createContext(topology, createFakeRuntime({ store, supervisor }), NO_SECRETS);
  const record = getScheduledRunRecord("backup");
  const previous = { at: 1, lastDueAt: 1, running: false, attempts: 1, error: null };
  const requested = { ...previous, at: Date.now() - 500 };
  for (const kind of ["backup", "prune"] as const) await store.write(getScheduledRunRecord(kind), previous);

  const result = triggerScheduledBackup(ctx, new AbortController().signal);
  await expect.poll(() => store.read(record)).toEqual({ ...previous, isRequested: true });
  for (const kind of ["backup", "prune"] as const) await store.write(getScheduledRunRecord(kind), requested);
  expect(await result).toEqual(requested);
});
