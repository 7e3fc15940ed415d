import { renewVerb } from "../../operations/security/certificates.ts";
import type { Topology } from "../../topology/model.ts";
import { placeOf } from "../../topology/security.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open, openToStart } from "../open.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = options.dryRun ? open(io, options) : await openToStart(io, options);
  return carryOut(invocation, ctx, renewVerb, null, {
    plan: ({ steps }, colours) => printSteps("certs renew", steps, colours),
    result: () => `every node shows ${shownNow(ctx.topology)}. See until when: vedette certs show`,
  });
}

function shownNow({ security: { tls } }: Topology): string {
  return tls?.own == null ? "its new certificate" : `what is in ${placeOf(tls, tls.own.cert)} now`;
}
