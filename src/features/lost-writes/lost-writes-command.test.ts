import { expect, it } from "vitest";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderEntries } from "./lost-writes-command.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";

const ID = "entry-id";
const CAUSE = "the master's process exited";
const LOST = { answer: "lost", state: "closed", reason: CAUSE } as const;

function render(fields: Partial<FailoverEntry>, list: Partial<Parameters<typeof renderEntries>[0]> = {}) {
  const failovers = [createFailoverEntry("", 0, { id: ID, epoch: 1, ...fields })];
  const colors = { bold: (text: string) => text } as Colors;
  return renderEntries({ failovers, listings: [], unreadable: [], ...list }, false, colors);
}

it("offers to compare the safety copy of an open entry", () => {
  expect(render({ state: "open" })).toContain("backup list");
  expect(render({ state: "open", safetyCopy: "copy-id" })).toContain("restore copy-id --keys '*' --dry-run");
});

it("says that writes were lost if the old master was ahead, although it cannot list them", () => {
  expect(render({ state: "open", aheadBytes: 8_000_000 })).toContain(
    "at least 8 MB ahead, so writes were lost",
  );
  expect(render({ state: "open" })).not.toContain("ahead");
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
