import type { Topology } from "../../config/topology.ts";
import type { DrillCheck, DrillRunResult } from "./drill-results.ts";
import type { DrillExpectations, DrillThresholdEnforcement, DrillScenario } from "./drill-scenario.ts";

/** The measurements from which a drill run's checks are evaluated. */
export type DrillMeasurements = Pick<
  DrillRunResult,
  "promoted" | "promotedDuringFault" | "writes" | "secondMaster" | "nodes" | "missing" | "after" | "alert"
> & {
  /** True if every step of the scenario finished without a timeout. */
  completed: boolean;
};

/** Evaluates all checks of a drill run, including the informational ones. */
export function evaluateDrillChecks(
  scenario: DrillScenario,
  slo: Topology["slo"],
  evidence: DrillMeasurements,
): DrillCheck[] {
  const { expects } = scenario;
  return [
    checkRecovered(evidence),
    checkPromotions(scenario, evidence),
    checkWriteGap(slo, expects.writeGap, evidence),
    checkLostWrites(scenario, slo, evidence),
    checkSplitBrain(expects.secondMaster, evidence),
    checkReplicasMatch(evidence),
    checkClusterHealthy(evidence),
    ...checkAlertFired(evidence),
  ];
}

/** Returns true if no check failed. Informational checks are ignored. */
export function hasPassedDrillChecks(checks: readonly DrillCheck[]): boolean {
  return checks.every((check) => check.ok !== false);
}

function checkRecovered({ completed, writes, after }: DrillMeasurements): DrillCheck {
  const ok = completed && writes.gapMs !== null && after.master !== null;
  const reason = completed
    ? "no write was acknowledged after the fault"
    : "timed out waiting for the event that the scenario expects";
  return {
    id: "recovered",
    description: "the cluster accepts writes again",
    expected: "yes",
    measured: ok ? "yes" : `no: ${reason}`,
    ok,
  };
}

function checkPromotions(
  { expects }: DrillScenario,
  { promoted: names, promotedDuringFault }: DrillMeasurements,
): DrillCheck {
  const { promotions } = expects;
  const check = {
    id: "promotions",
    description: "nodes promoted",
    measured: names.length === 0 ? "none" : `${names.length} (${names.join(", ")})`,
  } as const;
  if (promotions === null) return { ...check, expected: "at most 1", ok: names.length <= 1 };
  if (promotions === "healed") {
    const expected = "none before the Sentinels have restarted, then at most 1";
    return { ...check, expected, ok: promotedDuringFault.length === 0 && names.length <= 1 };
  }
  return { ...check, expected: promotions === 0 ? "none" : "exactly 1", ok: names.length === promotions };
}

function checkWriteGap(
  slo: Topology["slo"],
  mode: DrillThresholdEnforcement,
  { writes }: DrillMeasurements,
): DrillCheck {
  const { gapMs } = writes;
  return {
    id: "writeGap",
    description: "longest time without an acknowledged write",
    expected: mode.check ? `at most ${formatSeconds(slo.writeGapMs)}` : `not checked: ${mode.reason}`,
    measured: gapMs === null ? "no write succeeded after the fault" : formatSeconds(gapMs),
    ok: mode.check ? gapMs !== null && gapMs <= slo.writeGapMs : null,
  };
}

function checkLostWrites(
  { expects }: DrillScenario,
  slo: Topology["slo"],
  { writes }: DrillMeasurements,
): DrillCheck {
  const { lost, lostOnDisk, lostReplicated, acknowledged, confirmedBy } = writes;
  const check = { id: "lostWrites", description: "acknowledged writes lost" } as const;
  if (lost === null || lostOnDisk === null || lostReplicated === null)
    return {
      ...check,
      expected: formatLimit(slo.lostWrites),
      measured: "the writes could not be read back",
      ok: false,
    };
  const measured = `${lost} of ${acknowledged}`;
  const mode = expects.lostWrites;
  // Writes that a majority has confirmed must survive every scenario, except the deletion of all replicas' data.
  if (confirmedBy > 0 && mode.check !== "backed up")
    return { ...check, expected: "none, because replicas confirmed every write", measured, ok: lost === 0 };
  if (typeof mode.check === "string") {
    const counted = mode.check === "replicated" ? lostReplicated : lostOnDisk;
    const qualifier = mode.check === "replicated" ? "had time to replicate" : `were ${mode.check}`;
    return {
      ...check,
      expected: `${formatLimit(slo.lostWrites)} of the writes that ${qualifier}`,
      measured: `${counted}${counted === lost ? "" : ` that ${qualifier}`} (${measured} overall)`,
      ok: counted <= slo.lostWrites,
    };
  }
  if (!mode.check) return { ...check, expected: `not checked: ${mode.reason}`, measured, ok: null };
  return { ...check, expected: formatLimit(slo.lostWrites), measured, ok: lost <= slo.lostWrites };
}

function checkSplitBrain(
  mode: DrillExpectations["secondMaster"],
  { secondMaster: splitBrain }: DrillMeasurements,
): DrillCheck {
  const { writes, nodes, ms } = splitBrain;
  const check = {
    id: "secondMaster",
    description: "writes accepted by a second master",
    measured: writes === 0 ? "none" : `${writes} within ${ms} ms (${nodes.join(", ")})`,
  } as const;
  if (mode.check === "returning") {
    const { withinMs } = mode;
    return { ...check, expected: `none later than ${withinMs} ms after its first write`, ok: ms <= withinMs };
  }
  if (!mode.check) return { ...check, expected: `not checked: ${mode.reason}`, ok: null };
  return { ...check, expected: "none", ok: writes === 0 };
}

function checkReplicasMatch({ nodes, after, writes }: DrillMeasurements): DrillCheck {
  const diverged = nodes.filter(({ node, missing }) => node !== after.master && missing !== writes.lost);
  return {
    id: "replicas",
    description: "replicas that differ from the master",
    expected: "none",
    measured: diverged.length === 0 ? "none" : diverged.map((replica) => replica.node).join(", "),
    ok: diverged.length === 0,
  };
}

function checkClusterHealthy({ missing }: DrillMeasurements): DrillCheck {
  return {
    id: "healthy",
    description: "the cluster is healthy again",
    expected: "yes",
    measured: missing.length === 0 ? "yes" : missing.join("; "),
    ok: missing.length === 0,
  };
}

/**
 * Checks that the expected alert fired. A missing alert is a failure, because operators would not notice the
 * fault.
 */
function checkAlertFired({ alert: status }: DrillMeasurements): DrillCheck[] {
  if (status === null) return [];
  const check = { id: "alert", description: `alert ${status.name}` } as const;
  if (status.state === "unknown")
    return [{ ...check, expected: `not checked: ${status.reason}`, measured: "unknown", ok: null }];
  const fired = status.state === "fired";
  const measured = fired ? `fired after ${formatSeconds(status.afterMs)}` : "did not fire";
  return [{ ...check, expected: "fires", measured, ok: fired }];
}

function formatLimit(count: number): string {
  return count === 0 ? "none" : `at most ${count}`;
}

function formatSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}
