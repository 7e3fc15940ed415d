import { UsageError } from "../../base/errors.ts";
import type { ProcessFault } from "./drill-scenario.ts";
import { createFailoverTestOperation } from "./test-failover.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderDrillEvent } from "./render-drill.ts";
import { renderFailoverTestPlan, renderFailoverTestResult } from "./render-failover-test.ts";
import { createInterruptAbortSignal } from "../../terminal/io.ts";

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
