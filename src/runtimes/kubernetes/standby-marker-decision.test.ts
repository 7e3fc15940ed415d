import { describe, expect, it } from "vitest";
import { selectStandbyMarker, type StandbyEvidence } from "./standby-marker-decision.ts";

const [FOLLOWING, PROMOTED] = ["following shop\n", "promoted shop\n"];
const NEW_STANDBY: StandbyEvidence = { of: "shop", marker: "", record: null, hasMaster: false };

describe("selectStandbyMarker", () => {
  it.each<[string, Partial<StandbyEvidence>, string]>([
    ["marks a node of a new standby", {}, FOLLOWING],
    ["marks no node of an ordinary cluster", { of: null, hasMaster: true }, ""],
    ["keeps a promotion whose record is missing", { marker: PROMOTED, hasMaster: true }, PROMOTED],
    [
      "applies a recorded promotion to a new volume",
      { record: { of: "shop", phase: "promoted" }, hasMaster: true },
      PROMOTED,
    ],
    [
      "releases a node that has missed the promotion",
      { marker: FOLLOWING, record: { of: "shop", phase: "promoted" } },
      PROMOTED,
    ],
    [
      "starts a new volume during a promotion",
      { record: { of: "shop", phase: "starting" }, hasMaster: true },
      FOLLOWING,
    ],
    [
      "marks a stopped, promoted cluster for another source",
      { marker: "promoted old\n", record: { of: "old", phase: "promoted" } },
      FOLLOWING,
    ],
    ["keeps a standby's marker when the setting is removed", { of: null, marker: FOLLOWING }, FOLLOWING],
    ["forgets a promotion when the setting is removed", { of: null, marker: PROMOTED }, ""],
  ])("%s", (_, evidence, marker) => {
    expect(selectStandbyMarker({ ...NEW_STANDBY, ...evidence })).toBe(marker);
  });

  it.each<Partial<StandbyEvidence>>([
    {},
    { marker: "promoted old\n", record: { of: "old", phase: "promoted" } },
  ])("refuses to mark a node while its cluster has a master: %j", (evidence) => {
    expect(() => selectStandbyMarker({ ...NEW_STANDBY, ...evidence, hasMaster: true })).toThrow(
      "because the cluster has a master",
    );
  });
});
