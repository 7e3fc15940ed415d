import type { ProcessFault } from "./drill-scenario.ts";
import type { FailoverTestResult } from "./test-failover.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";

const FAULT_DESCRIPTIONS: Record<ProcessFault, string> = {
  kill: "kill its process (SIGKILL), as a crash does",
  stop: "stop it politely (SIGTERM), as people do",
  hang: "freeze its process (SIGSTOP), as overload does",
};

/**
 * Renders the steps of `vedette test-failover`, shown before the confirmation prompt.
 * @param expected the expected detection time; `fast` is true if the supervisor will request the failover
 *   immediately
 */
export function renderFailoverTestPlan(
  master: NodeId,
  fault: ProcessFault,
  expected: { downAfterMs: number; fast: boolean },
  colors: Colors,
): string {
  const timing = expected.fast
    ? "at once, since its process ends: the supervisor asks Sentinel"
    : `after about ${expected.downAfterMs / 1000} s of silence; writes fail until then`;
  const recoveryStep = fault === "hang" ? "let it go on" : "start it again";
  return [
    colors.bold("test-failover would"),
    `   1. write small keys through the Sentinels (vedette:test:failover:*), deleted afterwards`,
    `   2. take the master, ${master}, and ${FAULT_DESCRIPTIONS[fault]}`,
    `   3. watch the Sentinels name another master, ${timing}`,
    `   4. ${recoveryStep}: it comes back as a replica of the new master`,
    "",
  ].join("\n");
}

/**
 * Renders the result of `vedette test-failover`: the time of each failover step, the new master and the lost
 * writes.
 */
export function renderFailoverTestResult(test: FailoverTestResult, colors: Colors): string {
  const { timings: milestones } = test;
  const steps: [string, number | null][] = [
    ["detected: a Sentinel holds it for down", milestones.detectedMs],
    ["agreed: enough Sentinels do", milestones.agreedMs],
    ["elected: one leads the failover", milestones.electedMs],
    ["promoted: the leader sees the new master", milestones.promotedMs],
    ["switched: a majority sends clients to it", milestones.switchedMs],
    ["written: a client's first acknowledged write", milestones.firstWriteMs],
    ["reconfigured: all other replicas follow it", milestones.reconfiguredMs],
    ["back: the old master is in sync as a replica", milestones.rejoinedMs],
  ];
  // Omit the steps that a successful failover skipped, such as Sentinel's own failure detection.
  const shownSteps = steps.filter(([, ms]) => ms !== null || test.after === null);
  const rows = shownSteps.map(([label, ms]) => [label, formatSeconds(ms)]);
  return [
    "",
    ...renderTable(["WHAT", alignRight("AFTER")], rows),
    "",
    ...renderOutcome(test, colors),
    "",
  ].join("\n");
}

function renderOutcome(test: FailoverTestResult, colors: Colors): string[] {
  const { writes, before, after: newMaster, missing } = test;
  const masterChange =
    newMaster === null
      ? colors.red(`${before} is still the master: the Sentinels moved nothing`)
      : `master ${before} → ${colors.bold(newMaster)}, epoch ${test.epochBefore ?? "-"} → ${test.epochAfter ?? "-"}`;
  const gap = writes.gapMs === null ? [] : [`no write was acknowledged for ${formatSeconds(writes.gapMs)}`];
  const warnings = missing.map((line) => colors.yellow(`not back to where it was: ${line}`));
  return [masterChange, ...gap, formatWriteLoss(writes, colors), ...warnings];
}

function formatWriteLoss({ acknowledged, lost }: FailoverTestResult["writes"], colors: Colors): string {
  if (lost === null)
    return colors.yellow(`${acknowledged} writes were acknowledged; they could not be read back`);
  const text = `${lost} of ${acknowledged} acknowledged writes were lost`;
  return lost === 0 ? colors.green(text) : colors.red(text);
}

function formatSeconds(ms: number | null): string {
  return ms === null ? "-" : `${(ms / 1000).toFixed(2)} s`;
}
