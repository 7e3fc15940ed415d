import { UsageError } from "../../errors.ts";
import type { ProcessFault } from "../../operations/drill/scenario.ts";
import { createFailoverTestOperation } from "../../operations/drill/test-failover.ts";
import { runOperationInCli } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openContext } from "../open.ts";
import { renderDrillEvent } from "../print/drill.ts";
import { renderFailoverTestPlan, renderFailoverTestResult } from "../print/failover-test.ts";
import { createInterruptSignal } from "../io.ts";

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
    createSignal: () => createInterruptSignal(io, `testing the failover of ${topology.name}`),
    hasFailed: ({ ok }) => !ok,
  });
}

function parseFaultOption(text: string): ProcessFault {
  if (text === "kill" || text === "stop" || text === "hang") return text;
  throw new UsageError(`reading --fault ${text}: it is one of kill, stop and hang`);
}
