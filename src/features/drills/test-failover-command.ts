import { UsageError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";
import type { ProcessFault } from "./drill-scenario.ts";
import { renderDrillEvent } from "./render-drill.ts";
import { createFailoverTestOperation, type FailoverTestResult } from "./test-failover.ts";

/**
 * Implements `vedette test-failover`: injects a fault into the master and reports the failover. Returns 1 if
 * the test fails.
 */
export async function runTestFailoverCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const fault = parseFaultOption(options.fault ?? "kill");
  const ctx = openContext(io, options);
  const { topology } = ctx;
  const { downAfterMs } = topology.sentinel;
  const operation = createFailoverTestOperation((event, { voters }) => {
    const names = { topology, voters: new Map(Object.entries(voters)) };
    if (options.json !== true) io.log(renderDrillEvent(names, event, io.colors));
  });
  const request = { fault };
  return runOperationInCli(invocation, ctx, operation, request, {
    plan: ({ master, fast }, colors) => renderFailoverTestPlan(master, fault, { downAfterMs, fast }, colors),
    result: renderFailoverTestResult,
    createSignal: () => createInterruptAbortSignal(io, `testing failover on ${topology.name}`),
    hasFailed: ({ ok }) => !ok,
  });
}

function parseFaultOption(text: string): ProcessFault {
  if (text === "kill" || text === "stop" || text === "hang") return text;
  throw new UsageError(`reading --fault ${text}: expected kill, stop or hang`);
}

const FAULT_DESCRIPTIONS: Record<ProcessFault, string> = {
  kill: "kill its process (SIGKILL) to simulate a crash",
  stop: "stop it gracefully (SIGTERM) to simulate a manual shutdown",
  hang: "freeze its process (SIGSTOP) to simulate an overload",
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
    ? "immediately: the supervisor detects the exit and requests a failover"
    : `after about ${expected.downAfterMs / 1000} s; writes fail until then`;
  const recoveryStep = fault === "hang" ? "resume the old master" : "restart the old master";
  return [
    colors.bold("test-failover will:"),
    `   1. write small test keys (vedette:test:failover:*) via Sentinel, and delete them afterward`,
    `   2. target the master, ${master}, and ${FAULT_DESCRIPTIONS[fault]}`,
    `   3. wait for the Sentinels to promote a replica, ${timing}`,
    `   4. ${recoveryStep}, which rejoins as a replica of the new master`,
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
    ["detected: a Sentinel marked the master down", milestones.detectedMs],
    ["agreed: a quorum marked the master down", milestones.agreedMs],
    ["elected: a Sentinel became the failover leader", milestones.electedMs],
    ["promoted: the leader saw the new master", milestones.promotedMs],
    ["switched: a majority reported the new master", milestones.switchedMs],
    ["written: the new master acknowledged a write", milestones.firstWriteMs],
    ["reconfigured: all other replicas replicate from it", milestones.reconfiguredMs],
    ["rejoined: the old master is in sync as a replica", milestones.rejoinedMs],
  ];
  // Omit the steps that a successful failover skipped, such as Sentinel's own failure detection.
  const shownSteps = steps.filter(([, ms]) => ms !== null || test.after === null);
  const rows = shownSteps.map(([label, ms]) => [label, formatSeconds(ms)]);
  return [
    "",
    ...renderTable(["STEP", alignRight("AFTER")], rows),
    "",
    ...renderOutcome(test, colors),
    "",
  ].join("\n");
}

function renderOutcome(test: FailoverTestResult, colors: Colors): string[] {
  const { writes, before, after: newMaster, missing } = test;
  const masterChange =
    newMaster === null
      ? colors.red(`${before} is still the master: the Sentinels did not fail over`)
      : `master ${before} → ${colors.bold(newMaster)}, epoch ${test.epochBefore ?? "-"} → ${test.epochAfter ?? "-"}`;
  const gap = writes.gapMs === null ? [] : [`no write was acknowledged for ${formatSeconds(writes.gapMs)}`];
  const warnings = missing.map((line) => colors.yellow(`not fully recovered: ${line}`));
  return [masterChange, ...gap, formatWriteLoss(writes, colors), ...warnings];
}

function formatWriteLoss({ acknowledged, lost }: FailoverTestResult["writes"], colors: Colors): string {
  if (lost === null)
    return colors.yellow(`${acknowledged} writes were acknowledged, but they could not be read back`);
  const text = `${lost} of ${acknowledged} acknowledged writes were lost`;
  return lost === 0 ? colors.green(text) : colors.red(text);
}

function formatSeconds(ms: number | null): string {
  return ms === null ? "-" : `${(ms / 1000).toFixed(2)} s`;
}
