import { CERTIFICATE_NOTICE_MS } from "../../cluster/judge/certificates.ts";
import {
  certificateReports,
  renewVerb,
  type CertificateReport,
} from "../../operations/security/certificates.ts";
import type { Topology } from "../../topology/model.ts";
import { placeOf } from "../../topology/security.ts";
import { DAY_MS } from "../../topology/units.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { open, openToStart } from "../open.ts";
import type { Colours } from "../print/colours.ts";
import { printSteps } from "../print/steps.ts";
import { table, right } from "../print/table.ts";

/** Fails when one of them has to be renewed. */
export async function show({ io, options }: Invocation): Promise<number> {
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

export async function renew(invocation: Invocation): Promise<number> {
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

/** The holders of certificates, until when each is valid, and whether a node shows another one than it has. */
function printCertificates(
  { security: { tls } }: Topology,
  all: readonly CertificateReport[],
  now: number,
  colours: Colours,
): string {
  const rows = all.map(({ who, until, shownUntil, hosts }) => {
    const days = Math.floor((until - now) / DAY_MS);
    const left = until - now > CERTIFICATE_NOTICE_MS ? `${days} d` : colours.red(`${days} d`);
    return [
      who,
      new Date(until).toISOString().slice(0, 10),
      left,
      inForce(until, shownUntil),
      hosts.join(" "),
    ];
  });
  const columns = ["WHOSE", "VALID UNTIL", right("LEFT"), "IN FORCE", { title: "FOR", optional: true }];
  const [authority] = all;
  const tail =
    authority === undefined
      ? []
      : ["", `clients trust ${tls === null ? authority.file : placeOf(tls, authority.file)}`, ""];
  return [...table(columns, rows), ...tail].join("\n");
}

/** Seconds are all that a certificate has. */
function inForce(until: number, shownUntil: number | null): string {
  if (shownUntil === null) return "-";
  return Math.abs(until - shownUntil) < 1_000
    ? "yes"
    : `another one, until ${new Date(shownUntil).toISOString().slice(0, 10)}`;
}
