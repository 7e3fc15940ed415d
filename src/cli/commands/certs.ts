import { certificateReports } from "../../operations/security/certificates.ts";
import { CERTIFICATE_NOTICE_MS } from "../../cluster/judge/certificates.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { open } from "../open.ts";
import { printCertificates } from "../print/certificates.ts";

/** Fails when one of them has to be renewed. */
export async function run({ io, options }: Invocation): Promise<number> {
  const ctx = open(io, options);
  const all = await certificateReports(ctx);
  const now = ctx.clock.now();
  const iso = (time: number) => new Date(time).toISOString();
  const certificates = all.map(({ from, until, shownUntil, ...rest }) => ({
    ...rest,
    from: iso(from),
    until: iso(until),
    shownUntil: shownUntil === null ? null : iso(shownUntil),
  }));
  if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, certificates });
  else io.out(printCertificates(ctx.topology, all, now, io.colours));
  return all.every(
    ({ until, shownUntil }) => Math.min(until, shownUntil ?? until) - now > CERTIFICATE_NOTICE_MS,
  )
    ? 0
    : 1;
}
