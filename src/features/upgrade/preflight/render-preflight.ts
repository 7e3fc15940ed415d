import {
  formatRdbVersion,
  type PreflightReport,
  type SettingDifference,
  formatUserClients,
  type AclUserMigrationCheck,
} from "./preflight-report.ts";
import type { JsonHeader } from "../../../base/json-header.ts";
import { describeListpackRisk } from "../../../cluster/versions/version-compatibility.ts";
import { PreflightRefusal } from "./preflight-refusal.ts";
import { formatTlsPreflight } from "./tls-report.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson } from "../../../terminal/io.ts";
import type { CliOptions } from "../../../terminal/options.ts";

/** Returns the risk names listed in `--accept`. */
export function parseAcceptedRisks({ accept }: CliOptions): string[] {
  return accept?.split(",").map((name) => name.trim()) ?? [];
}

/** Formats the preflight report of `adopt` or `upgrade` as text. */
export function formatPreflight(report: PreflightReport): string {
  const { source, target, rdbCompatible, settings, users, rollback } = report;
  const compatibility = rdbCompatible === null ? "unknown" : rdbCompatible ? "compatible" : "incompatible";
  const risk = describeListpackRisk(target, source);
  const tls: [string, string[]] = ["TLS", report.tls === undefined ? [] : formatTlsPreflight(report.tls)];
  const inspected: [string, string[]][] = [
    ["source", [formatRdbVersion(source)]],
    ["target", [formatRdbVersion(target)]],
    ["RDB", [risk === null ? compatibility : `${compatibility} (RISK: ${risk})`]],
    ["settings", settings?.length === 0 ? ["no differences"] : (settings?.map(formatSetting) ?? ["unknown"])],
    ["users", users?.map(formatUser) ?? ["unknown"]],
    ["rollback", [`${rollback.possible}: ${rollback.reason}`]],
  ];
  const rows = report.tls !== undefined && source.product === null ? [tls] : [...inspected, tls];
  const lines = rows.flatMap(([label, values]) =>
    values.map((value, i) => `  ${(i === 0 ? label : "").padEnd(8)}  ${value}`),
  );
  return ["Preflight report", ...lines].join("\n");
}

function formatSetting({ name, source, target, risk }: SettingDifference): string {
  return `${name}: "${source}" → "${target}"${risk === null ? "" : ` (RISK: ${risk})`}`;
}

function formatUser(user: AclUserMigrationCheck): string {
  return `${user.name}: ${user.canAuthenticate ? "kept" : "REJECTED by the target"}; clients: ${formatUserClients(user)}`;
}

/** The output of a command that the preflight check has refused. */
export interface PreflightRefusalJson extends JsonHeader {
  preflight: PreflightReport;
}

/** Waits for a migration command. If the preflight check refuses it, prints the report and rethrows. */
export async function reportPreflightRefusal(
  { io, options }: Pick<Invocation, "io" | "options">,
  cluster: string,
  command: Promise<number>,
): Promise<number> {
  try {
    return await command;
  } catch (error) {
    if (!(error instanceof PreflightRefusal)) throw error;
    if (options.json === true)
      printJson(io, { schema: 1, cluster, preflight: error.report } satisfies PreflightRefusalJson);
    else if (options.dryRun === true) io.out(formatPreflight(error.report));
    else io.log(formatPreflight(error.report));
    throw error;
  }
}
