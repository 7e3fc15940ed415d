import type { JsonHeader } from "../../base/json-header.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { findExpiringCertificate, getChainId } from "../../certificates/certificate-expiry.ts";
import {
  buildCertificateReports,
  renewCertificatesOperation,
  type CertificateReport,
} from "./certificate-operations.ts";
import type { Topology } from "../../config/topology.ts";
import { describeTlsFileLocation } from "../../config/settings/security-settings.ts";
import { DAY_MS, formatUtcTime, HOUR_MS } from "../../base/units.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import {
  assertAllHostsAvailable,
  openContext,
  openContextForPlan,
  withGeneratedSecrets,
} from "../../terminal/open-context.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";

/** The output of `vedette certs show --json`. */
export interface CertificatesJson extends JsonHeader {
  certificates: CertificateJson[];
}

interface CertificateJson {
  /** A node's name, `client` (Vedette's client certificate) or `ca`. */
  owner: string;
  /** The absolute path. */
  file: string;
  /** The subject's common name, or else its first host. */
  name: string;
  /** The host names and addresses that the certificate is valid for. */
  hosts: readonly string[];
  /** The issuer's name. */
  issuer: string;
  notBefore: string;
  notAfter: string;
  /** The expiry of what the node serves; with your own certificate, any node. */
  servedUntil: string | null;
}

/** Implements `vedette certs show`. Returns 1 if any certificate has expired or expires soon. */
export async function runCertsShowCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  const reports = await buildCertificateReports(ctx);
  const now = ctx.clock.now();
  const toIso = (time: number) => new Date(time).toISOString();
  const certificates = reports.map(
    ({ owner, file, name, hosts, issuer, notBefore, notAfter, servedUntil }): CertificateJson => ({
      owner,
      file,
      name,
      hosts,
      issuer,
      notBefore: toIso(notBefore),
      notAfter: toIso(notAfter),
      servedUntil: servedUntil === null ? null : toIso(servedUntil),
    }),
  );
  if (options.json)
    printJson(io, { schema: 1, cluster: ctx.topology.name, certificates } satisfies CertificatesJson);
  else io.out(renderCertificates(ctx.topology, reports, now, io.colors));
  return reports.some((report) => isExpiring(report, now)) ? 1 : 0;
}

function isExpiring({ chain, servedChains }: CertificateReport, now: number): boolean {
  return [chain, ...servedChains].some((each) => findExpiringCertificate(each, now) !== null);
}

/** Implements `vedette certs renew`: renews or reloads the certificates while the cluster runs. */
export async function runCertsRenewCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  await assertAllHostsAvailable(io, options, "renewing the certificates");
  const ctx = await openContextForPlan(io, options);
  return runOperationInCli(
    invocation,
    ctx,
    withGeneratedSecrets(invocation, renewCertificatesOperation),
    null,
    {
      plan: ({ steps }, colors) => renderPlanSteps("certs renew", steps, colors),
      result: () =>
        `all nodes now serve ${describeServedCertificate(ctx.topology)}; run ${formatAdvice(vedette`certs show`)} to see the expiry dates`,
    },
  );
}

function describeServedCertificate({ security: { tls } }: Topology): string {
  return tls?.providedFiles == null
    ? "their new certificates"
    : `the certificate in ${describeTlsFileLocation(tls, tls.providedFiles.cert)}`;
}

/**
 * Renders a table of certificates: the holder, the expiry date, and whether the node serves the certificate
 * that is on disk.
 */
function renderCertificates(
  { security: { tls } }: Topology,
  reports: readonly CertificateReport[],
  now: number,
  colors: Colors,
): string {
  const rows = reports.map((report) => {
    const timeLeft = formatTimeLeft(report.notAfter - now);
    return [
      tls?.providedFiles != null && report.owner !== "ca" ? "all nodes" : report.owner,
      formatUtcTime(report.notAfter),
      isExpiring(report, now) ? colors.red(timeLeft) : timeLeft,
      formatServedState(report),
      report.hosts.join(" "),
    ];
  });
  const columns = ["OWNER", "VALID UNTIL", alignRight("LEFT"), "IN USE", { title: "HOSTS", optional: true }];
  const [ca] = reports;
  const footer =
    ca === undefined
      ? []
      : [
          "",
          `CA certificate for clients: ${tls === null ? ca.file : describeTlsFileLocation(tls, ca.file)}`,
          "",
        ];
  return [...renderTable(columns, rows), ...footer].join("\n");
}

function formatTimeLeft(ms: number): string {
  if (ms <= 0) return "expired";
  if (ms >= 2 * DAY_MS) return `${Math.floor(ms / DAY_MS)} d`;
  return ms >= 2 * HOUR_MS ? `${Math.floor(ms / HOUR_MS)} h` : `${Math.floor(ms / 60_000)} min`;
}

/** Describes whether the nodes serve the certificate that is on disk. */
function formatServedState({ chain, servedChains, servedUntil }: CertificateReport): string {
  if (servedUntil === null) return "-";
  return servedChains.every((served) => getChainId(served) === getChainId(chain))
    ? "yes"
    : `no, served one expires ${formatUtcTime(servedUntil)}`;
}
