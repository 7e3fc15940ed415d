import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import {
  createClusterDiagnostics,
  HEALTHY_HOST_DIAGNOSTICS,
} from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import { diagnoseCluster } from "./diagnose.ts";
import { evaluateProductionChecklist } from "./production-checklist.ts";
import { toDoctorJson } from "./doctor.ts";
import { renderProductionChecklist, renderDiagnoses, renderDoctorFixes } from "./doctor-command.ts";
import { NO_COLORS } from "../../../terminal/colors.ts";
import { createLargeKey } from "../../../../test/support/fixtures/memory-fixtures.ts";
import { escapeName } from "../../../base/untrusted-names.ts";

const getGoldenPath = (name: string) =>
  new URL(`../../../../test/golden/${name}.txt`, import.meta.url).pathname;

const fixture = buildDefaultCluster();
const diagnostics = createClusterDiagnostics(
  fixture,
  {
    "redis-slave-1": { settings: { "replica-priority": "0", port: "6380", "tcp-backlog": "511" } },
  },
  {
    host: { ...HEALTHY_HOST_DIAGNOSTICS, overcommit: 0, availableBytes: 1_000_000 },
    largeKeys: [createLargeKey({ name: escapeName("cart\u001b]0;gotcha\u0007"), bytes: 2e7 })],
  },
);
const diagnoses = diagnoseCluster(fixture.topology, fixture.snapshot, diagnostics);
const items = evaluateProductionChecklist({
  topology: fixture.topology,
  snapshot: fixture.snapshot,
  diagnostics,
  lastFailoverTest: diagnostics.collectedAt - 86_400_000,
});

const DISMISSED = {
  ONE_HOST: { reason: "a second host arrives in May", by: "ann", at: Date.UTC(2026, 2, 1) },
};

describe("vedette doctor output", () => {
  it("shows each finding with its risk and remediation, and escapes control characters", async () => {
    const report = { cluster: "mymaster", diagnoses, fixed: [], dismissed: DISMISSED };
    await expect(renderDiagnoses(report, NO_COLORS)).toMatchFileSnapshot(getGoldenPath("doctor"));
  });

  it("lists the remediations that --fix will apply", () => {
    const text = renderDoctorFixes(
      [{ do: "set-config", node: "redis-slave-1", settings: [["save", ""]] }],
      NO_COLORS,
    );
    expect(text).toContain('  - set save "" on redis-slave-1\n');
  });

  it("renders the production checklist", async () => {
    await expect(renderProductionChecklist("mymaster", items, NO_COLORS)).toMatchFileSnapshot(
      getGoldenPath("doctor-production"),
    );
  });

  it("prints the time of a dismissal in ISO 8601 with --json", () => {
    const report = toDoctorJson({ cluster: "mymaster", diagnoses, fixed: [], dismissed: DISMISSED });
    expect(report.dismissed["ONE_HOST"]?.at).toMatch(/^2026-03-01T/);
  });
});
