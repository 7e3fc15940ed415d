import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "./evaluate-findings.ts";
import { Incident, INCIDENT_KINDS, mergeIncidents, summarizeIncidents, toIncidentJson } from "./incident.ts";

const { topology, snapshot } = buildDefaultCluster();
const POSSIBLE: Incident = { id: "a", kind: "possible-loss", time: 0, node: null, message: "" };
const LOST: Incident = { ...POSSIBLE, kind: "lost-writes" };
const acknowledgment = { by: "ann", at: 1, reason: "checked" };

it("adds no finding for any kind of incident", () => {
  const incidents = INCIDENT_KINDS.map((kind) => ({ ...POSSIBLE, kind }));
  expect(evaluateFindings(topology, { ...snapshot, incidents })).toEqual(
    evaluateFindings(topology, snapshot),
  );
});

describe("merging", () => {
  it.each([
    ["an acknowledgment", POSSIBLE, { ...POSSIBLE, acknowledgment }],
    ["evidence of a loss, even after an acknowledgment", { ...POSSIBLE, acknowledgment }, LOST],
    [
      "saved writes, even after an acknowledgment",
      { ...POSSIBLE, acknowledgment },
      { ...POSSIBLE, hasSavedWrites: true },
    ],
    ["the acknowledgment of a loss", LOST, { ...LOST, acknowledgment }],
    ["a replay", LOST, { ...LOST, isReplayed: true }],
  ])("keeps %s from either side", (_, earlier, later) => {
    expect([mergeIncidents([earlier], [later]), mergeIncidents([later], [earlier])]).toEqual([
      [later],
      [later],
    ]);
  });

  it.each(["possible-loss", "mass-deletion"] as const)(
    "drops neither lost writes nor an acknowledgment for a %s",
    (kind) => {
      const many = Array.from({ length: 100 }, (_, i) => ({ ...POSSIBLE, kind, id: `${i}`, time: i + 1 }));
      const ids = mergeIncidents([LOST, { ...LOST, id: "b", time: 500, acknowledgment }], many).map(
        ({ id }) => id,
      );
      expect(ids).toEqual(["a", ...many.slice(1).map(({ id }) => id), "b"]);
    },
  );

  it("keeps the acknowledgment of a stored possible loss that has an amount", () => {
    expect(mergeIncidents([{ ...POSSIBLE, amount: "50 keys", acknowledgment }], [POSSIBLE])).toMatchObject([
      { acknowledgment },
    ]);
  });

  it("adds a safety copy that appears later", () => {
    expect(mergeIncidents([{ ...LOST, acknowledgment }], [{ ...LOST, safetyCopy: "copy" }])).toEqual([
      { ...LOST, acknowledgment, safetyCopy: "copy" },
    ]);
  });
});

it.each([
  [[POSSIBLE], "1 incident awaits review"],
  [[LOST], "1 incident awaits review, with data loss"],
  [[POSSIBLE, LOST], "2 incidents await review, 1 with data loss"],
])("counts incidents in one clause", (open, text) => {
  expect(summarizeIncidents(open)).toBe(text);
});

it("accepts no control character, option or impossible time from another host", () => {
  expect(Incident.parse({ ...LOST, message: "a\u001b[2Jb" }).message).not.toContain("\u001b");
  expect(Incident.safeParse({ ...LOST, safetyCopy: "--force" }).success).toBe(false);
  expect(Incident.safeParse({ ...LOST, time: 1e20 }).success).toBe(false);
});

describe("the advice", () => {
  const archiving = { ...topology, backup: { ...topology.backup, pointInTime: true } };
  const backup = { id: "dump-1", location: topology.backup.dir };
  const deletion = {
    kind: "mass-deletion",
    backup,
    intactAt: Date.parse("2026-01-02T03:04:05.900Z"),
  } as const;

  it.each<[Partial<Incident>, typeof topology, string]>([
    [{ hasSavedWrites: true, safetyCopy: "copy" }, topology, "run vedette lost-writes a "],
    [{ safetyCopy: "copy" }, topology, "run vedette restore copy --keys '*' --dry-run"],
    [deletion, topology, "run vedette restore dump-1 --keys '*' to"],
    [{ ...deletion, databases: [1, 3] }, topology, "restore dump-1 --keys '*' --db 1,3 to"],
    [{ ...deletion, databases: [1] }, archiving, "03:04:04Z --keys '*' --db 1 to"],
    [{ ...deletion, isFlush: true }, archiving, "03:04:04Z --before-flush --keys '*' to"],
    [{ ...deletion, backup: { ...backup, location: "s3://b" } }, topology, "dump-1 --store s3://b --keys"],
    [
      deletion,
      archiving,
      "or run vedette backup archive, and then vedette restore --to-time 2026-01-02T03:04:04Z --keys '*' to",
    ],
  ])("for %j names the way back", (fields, config, text) => {
    expect(toIncidentJson(config, { ...LOST, ...fields }).action).toContain(text);
  });
});
