import { expect, it } from "vitest";
import { noticed } from "./writes-watch.ts";

const first = { at: 1_000, reason: "the master a does not answer" };
const MIN = 60_000;

it("tells once that writes have stopped, after a second look, and once that they work again", () => {
  expect(noticed(null, first, 1_000)).toEqual({ tell: [], outage: null });
  const begun = noticed(null, first, 2_000);
  expect(begun).toEqual({
    tell: [{ time: 1_000, kind: "writes-stopped", cause: first.reason }],
    outage: { since: 1_000, seenAt: 2_000 },
  });
  const later = noticed(begun.outage, first, 9_000);
  expect(later).toEqual({ tell: [], outage: { since: 1_000, seenAt: 9_000 } });
  expect(noticed(later.outage, null, 11_000)).toEqual({
    tell: [{ time: 11_000, kind: "writes-again", cause: "after 10s" }],
    outage: null,
  });
});

it("ends what another steward saw begin where that one saw it last, and begins anew if it is still so", () => {
  const left = { since: 1_000, seenAt: 5_000 };
  const ended = {
    time: 5_000,
    kind: "writes-again",
    cause: "after 4s or later: nobody watched from then on",
  };
  expect(noticed(left, null, 5 * MIN)).toEqual({ tell: [ended], outage: null });
  expect(noticed(left, { ...first, at: 5 * MIN }, 5 * MIN)).toEqual({ tell: [ended], outage: null });
  // A steward that was restarted at once goes on with it.
  expect(noticed(left, { ...first, at: 8_000 }, 9_000)).toEqual({
    tell: [],
    outage: { since: 1_000, seenAt: 9_000 },
  });
});
