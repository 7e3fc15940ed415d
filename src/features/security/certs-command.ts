import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { CERTIFICATE_EXPIRY_WARNING_MS } from "../../cluster/checks/certificate-checks.ts";
import {
  buildCertificateReports,
  renewCertificatesOperation,
  type CertificateReport,
} from "./certificate-operations.ts";
import type { Topology } from "../../config/topology.ts";
import { describeTlsFileLocation } from "../../config/settings/security-settings.ts";
import { DAY_MS } from "../../base/units.ts";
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

/** Implements `vedette certs show`. Returns 1 if any certificate has expired or expires soon. */
export async function runCertsShowCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  const reports = await buildCertificateReports(ctx);
  const now = ctx.clock.now();
  const toIso = (time: number) => new Date(time).toISOString();
  const certificates = reports.map(({ notBefore, notAfter, servedUntil, ...rest }) => ({
    ...rest,
    notBefore: toIso(notBefore),
    notAfter: toIso(notAfter),
    servedUntil: servedUntil === null ? null : toIso(servedUntil),
  }));
  if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, certificates });
  else io.out(renderCertificates(ctx.topology, reports, now, io.colors));
  return reports.every(
    ({ notAfter, servedUntil }) =>
      Math.min(notAfter, servedUntil ?? notAfter) - now > CERTIFICATE_EXPIRY_WARNING_MS,
  )
    ? 0
    : 1;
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
  const rows = reports.map(({ owner, notAfter, servedUntil, hosts }) => {
    const days = Math.floor((notAfter - now) / DAY_MS);
    const daysLeft = notAfter - now > CERTIFICATE_EXPIRY_WARNING_MS ? `${days} d` : colors.red(`${days} d`);
    return [
      owner,
      new Date(notAfter).toISOString().slice(0, 10),
      daysLeft,
      formatServedState(notAfter, servedUntil),
      hosts.join(" "),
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

/**
 * Describes whether a node serves the certificate that is on disk. Compares expiry times to within a second,
 * the resolution of X.509.
 */
function formatServedState(fileExpiry: number, servedExpiry: number | null): string {
  if (servedExpiry === null) return "-";
  return Math.abs(fileExpiry - servedExpiry) < 1_000
    ? "yes"
    : `no, served one expires ${new Date(servedExpiry).toISOString().slice(0, 10)}`;
}
