import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { formatUtcTime } from "../../base/units.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";
import type { Snapshot } from "../snapshot.ts";
import { checkLostWrites } from "./lost-writes-checks.ts";

const DAY_MS = 86_400_000;
const { topology, snapshot } = buildDefaultCluster();
const getMessage = (change: Partial<Snapshot>) =>
  checkLostWrites(createSnapshotWithTopology(topology, { ...snapshot, ...change }))[0]?.message;

it("states when saved writes are deleted", () => {
  const amount = { commands: 1, bytes: 1, incompleteReason: null };
  const lost = { id: "1", node: "a", to: "b", cause: "", advice: "", at: DAY_MS, ...amount };
  expect(getMessage({ lostWrites: [lost] })).toContain(`until ${formatUtcTime(31 * DAY_MS)}`);
});
