import { resolve } from "node:path";
import { formatEndReport } from "../../operations/adopt/end-report.ts";
import { finishRotationOrRevocationVerb } from "../../operations/adopt/revoke-access.ts";
import { rotateVerb } from "../../operations/security/rotate.ts";
import { describeSource } from "../../topology/security.ts";
import type { Topology } from "../../topology/model.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printSteps } from "../print/steps.ts";

export async function password(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const reopen = () => open(io, options);
  const ctx = reopen();
  const request = {
    users: typeof options.user === "string" ? options.user.split(",") : [],
    given: options.from === undefined ? null : resolve(options.from),
    reopen,
  };
  return carryOut(invocation, ctx, rotateVerb, request, {
    plan: ({ steps }, colours) => printSteps("rotate password", steps, colours),
    result: ({ state }) => howFar(ctx.topology, state),
  });
}

export async function finish(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const reopen = () => open(io, options);
  const ctx = reopen();
  const request = { reopen, force: options.force === true };
  return carryOut(invocation, ctx, finishRotationOrRevocationVerb, request, {
    result: (result) => [howFar(ctx.topology, result.state), ...formatEndReport(result)].join("\n"),
    failed: ({ problems }) => problems.length > 0,
  });
}

/** How far it is, and what a person has to do now. */
function howFar({ security }: Topology, state: "finished" | "waits-for-clients"): string {
  return state === "finished"
    ? "the new passwords are in force everywhere, and the old ones are gone"
    : `both passwords are valid now. Give the new one (${describeSource(security.password)}) to every client, then: vedette rotate finish`;
}
