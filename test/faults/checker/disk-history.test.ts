import { expect, it } from "vitest";
import { DiskHistory } from "./disk-history.ts";

// Each string is one disk, with a character for every 10 s: a search finds the key (K), does not find it (.), or fails
// because the host is down (_), or a fault erases the disk (!).
it.each([
  ["disappears without a fault", true, ["KK.."]],
  ["was on a disk only between two other searches", true, [".K.."]],
  ["disappears with its disk", false, ["KK!."]],
  ["disappears while its host is off", false, ["K__!__."]],
  ["disappears long before a fault on its disk", true, ["K..!."]],
  ["disappears after it has survived a fault", true, ["K!K."]],
  ["disappears during a fault on another disk", true, ["KK..", "..!."]],
  ["disappears from a second disk after the first was erased", true, ["K!___.", "KKK..."]],
  ["disappears from one disk before its last copy is erased", false, ["K....", "KKK!."]],
])("decides whether Vedette must keep a key that %s: %s", (_, isSurviving, disks) => {
  const history = new DiskHistory();
  for (const [disk, timeline] of disks.entries())
    for (const [step, event] of timeline.split("").entries()) {
      const period = { disk: String(disk), from: step * 10_000, to: step * 10_000 + 100 };
      if (event === "!") history.addErasure(period);
      else if (event !== "_") history.addSample(period, event === "K" ? ["key"] : []);
    }
  expect(history.listSurvivingKeys().has("key")).toBe(isSurviving);
});
