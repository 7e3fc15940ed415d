import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createStoreWithUnreachableBlobs } from "../../../test/support/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import type { Colors } from "../../terminal/colors.ts";
import { openPreservedFiles, renderEntries } from "./lost-writes-command.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";

const ID = "entry-id";
const CAUSE = "the master's process exited";
const LOST = { answer: "lost", state: "closed", reason: CAUSE } as const;

function render(fields: Partial<FailoverEntry>, list: Partial<Parameters<typeof renderEntries>[0]> = {}) {
  const failovers = [createFailoverEntry("", 0, { id: ID, epoch: 1, ...fields })];
  const colors = { bold: (text: string) => text } as Colors;
  return renderEntries(
    { failovers, listings: [], unreadable: [], exportableIds: [], ...list },
    false,
    colors,
  );
}

it("offers an export only for an entry with preserved writes", () => {
  expect(render({ state: "open" })).not.toContain("--export");
  expect(render({ state: "open" })).toContain(`${ID} --delete`);
  expect(render({ state: "open" }, { exportableIds: [ID] })).toContain(`${ID} --export`);
});

it("marks an entry as closed once its writes are replayed or deleted", () => {
  expect(render(LOST)).toContain("writes lost (closed)");
  expect(render({ state: "closed" })).toContain("unknown (closed)");
  expect(render(LOST, { unreadable: [{ id: ID, reason: "corrupt" }] })).not.toContain("(closed)");
});

it("prints a failover with saved writes once", () => {
  const entry = { id: ID, cause: CAUSE, advice: "", commands: 0, bytes: 0, from: 0, until: 0 } as LostWrites;
  const text = render(LOST, { listings: [{ entry, commands: [] }] });
  expect(text).toContain(`${ID}: writes lost\n`);
  expect([text.split(ID).length - 1, text.split(CAUSE).length - 1]).toEqual([1, 1]);
});

it("warns that the preserved writes may be incomplete while a host is unreachable", async () => {
  const data = { list: async () => [{ name: "1.temp-a.incr", bytes: 1, modifiedAtMs: 0 }] };
  const ctx = {
    topology: buildDefaultCluster().topology,
    runtime: { data, store: createStoreWithUnreachableBlobs() },
  } as unknown as Context;
  const entry = createFailoverEntry("", 0, { files: [{ node: "redis-master", prefix: "1.", count: 1 }] });
  const lines: string[] = [];
  expect(await openPreservedFiles({ log: (line) => void lines.push(line) }, ctx, entry)).toHaveLength(1);
  expect(lines).toEqual([expect.stringContaining("an unreachable host may have more writes")]);
});
