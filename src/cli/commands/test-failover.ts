import { UsageError } from "../../errors.ts";
import type { Failure } from "../../operations/drill/scenario.ts";
import { failoverTestVerb } from "../../operations/drill/test-failover.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printDrillEvent } from "../print/drill.ts";
import { printFailoverPlan, printFailoverTest } from "../print/failover-test.ts";
import { interruptible } from "../io.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const fault = readFault(options.fault ?? "kill");
  const ctx = open(io, options);
  const { topology } = ctx;
  const { downAfterMs } = topology.sentinel;
  const verb = failoverTestVerb((event, { voters }) => {
    const names = { topology, voters: new Map(Object.entries(voters)) };
    if (options.json !== true) io.note(printDrillEvent(names, event, io.colours));
  });
  const request = { fault };
  return carryOut(invocation, ctx, verb, request, {
    plan: ({ master, fast }, colours) => printFailoverPlan(master, fault, { downAfterMs, fast }, colours),
    result: printFailoverTest,
    interrupt: () => interruptible(io, `testing the failover of ${topology.name}`),
    failed: ({ ok }) => !ok,
  });
}

function readFault(text: string): Failure {
  if (text === "kill" || text === "stop" || text === "hang") return text;
  throw new UsageError(`reading --fault ${text}: it is one of kill, stop and hang`);
}
