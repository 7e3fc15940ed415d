import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { ArchiveFixture } from "../../../../test/support/recovery/archive-fixture.ts";
import { DAY_MS } from "../../../base/units.ts";
import type { Incident } from "../../../cluster/incident.ts";
import type { Context } from "../../../engine/context.ts";
import { INCIDENTS_RECORD } from "../../../state/incident-record.ts";
import { deleteExpiredChains } from "./archive-upkeep.ts";
import { writeAofChainManifest } from "../format/chain-store.ts";

it("keeps an expired chain until the mass deletion that needs it is acknowledged", async () => {
  const archive = new ArchiveFixture();
  await archive.extend(2);
  const { chain, store, owner } = archive;
  const { topology, runtime, clock } = archive.ctx;
  const now = chain.until + 2 * DAY_MS;
  const id = chain.id.replace("0115", "0116");
  const base = { ...chain.base, file: `${id}.base.rdb` };
  await writeAofChainManifest(store, { ...chain, id, base, segments: [], from: now - DAY_MS, until: now });
  const ctx = {
    ...archive.ctx,
    topology: { ...topology, backup: { ...topology.backup, archiveRetentionMs: DAY_MS } },
    runtime: { ...runtime, stateDirectory: { getOrigin: async () => owner.origin } },
    clock: { ...clock, now: () => now },
  } as Context;
  const isKeptWith = async (incident: Incident) => {
    await runtime.store.write(INCIDENTS_RECORD, [incident]);
    await deleteExpiredChains(ctx, store, new AbortController().signal);
    return existsSync(join(archive.dir, `${chain.id}.json`));
  };
  const open: Incident = {
    id: "a",
    kind: "mass-deletion",
    time: chain.until,
    intactAt: chain.from,
    node: null,
    message: "",
  };
  expect(await isKeptWith(open)).toBe(true);
  expect(await isKeptWith({ ...open, acknowledgment: { by: "ann", at: now, reason: "" } })).toBe(false);
});
