import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Incident } from "../../cluster/incident.ts";
import { SupervisorMetrics } from "./supervisor-metrics.ts";

const THREE_HOURS_MS = 3 * 3_600_000;

it("exports a notice only for an unknown loss, and ends it after three hours without an acknowledgment", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const unknown: Incident = { id: "unknown", kind: "possible-loss", time: 0, node: null, message: "" };
  const incidents: Incident[] = [unknown, { ...unknown, id: "lost", kind: "lost-writes" }];
  const metrics = new SupervisorMetrics("1.0.0", "local");
  const listIdsAt = async (observedAt: number) => {
    metrics.recordNotices(topology, { ...snapshot, incidents, observedAt });
    return (await metrics.render()).match(/(?<=^vedette_incident_notice\{id=")\w+/gm) ?? [];
  };
  expect(await listIdsAt(THREE_HOURS_MS - 1)).toEqual(["unknown"]);
  expect(await listIdsAt(THREE_HOURS_MS)).toEqual([]);
});
