import { CERTIFICATE_NOTICE_MS } from "../../cluster/judge/certificates.ts";
import type { CertificateReport } from "../../operations/security/certificates.ts";
import type { Topology } from "../../topology/model.ts";
import { placeOf } from "../../topology/security.ts";
import { table, right } from "./table.ts";
import { DAY_MS } from "../../topology/units.ts";
import type { Colours } from "./colours.ts";

/** Who has one, until when, and whether a node shows another one than it has. */
export function printCertificates(
  { security: { tls } }: Topology,
  all: readonly CertificateReport[],
  now: number,
  colours: Colours,
): string {
  const rows = all.map(({ who, until, shownUntil, hosts }) => {
    const days = Math.floor((until - now) / DAY_MS);
    const left = until - now > CERTIFICATE_NOTICE_MS ? `${days} d` : colours.red(`${days} d`);
    return [who, new Date(until).toISOString().slice(0, 10), left, shown(until, shownUntil), hosts.join(" ")];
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
function shown(until: number, shownUntil: number | null): string {
  if (shownUntil === null) return "-";
  return Math.abs(until - shownUntil) < 1_000
    ? "yes"
    : `another one, until ${new Date(shownUntil).toISOString().slice(0, 10)}`;
}
