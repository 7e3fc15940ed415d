import { UsageError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { pluralize, formatBytes, formatUtcTime } from "../../../base/units.ts";
import { isHealthy } from "../../../cluster/finding.ts";
import type { FindingDismissal } from "../../../cluster/status/maintenance-status.ts";
import type { Context } from "../../../engine/context.ts";
import { describeStep } from "../../../engine/steps.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson, type Io } from "../../../terminal/io.ts";
import { openContext, openReadOnlyContext } from "../../../terminal/open-context.ts";
import { renderFinding, FINDING_INDENT } from "../../../terminal/render-findings.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import { TERMINAL_WIDTH, wrapText } from "../../../terminal/table.ts";
import { collectDiagnostics } from "./collect/collect-diagnostics.ts";
import type { Diagnosis, DoctorFix } from "./diagnosis.ts";
import { toDoctorJson, createDoctorReport, doctorFixOperation, type DoctorReport } from "./doctor.ts";
import { findLastFailoverTestTime } from "./last-verified.ts";
import {
  toProductionChecklistJson,
  isProductionReady,
  evaluateProductionChecklist,
  type ProductionChecklistItem,
} from "./production-checklist.ts";
import type { Severity } from "../../../cluster/finding-codes/finding-definition.ts";

/**
 * Implements `vedette doctor`. Returns 1 if a finding above `info` severity remains or, with `--production`,
 * if a checklist item fails.
 */
export async function runDoctorCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.production === true && options.fix === true)
    throw new UsageError("diagnosing the cluster: --fix cannot be combined with --production", {
      next: advise`run ${vedette`doctor --fix`} first`,
    });
  const warn = (line: string) => io.log(line);
  const ctx =
    options.fix === true ? openContext(io, options, warn) : await openReadOnlyContext(io, options, warn);
  if (options.production === true) return runProductionChecklist(ctx, io, options.json === true);
  if (options.fix === true)
    return runOperationInCli(invocation, ctx, doctorFixOperation, null, {
      plan: ({ remedies, ...report }, colors) =>
        remedies.length === 0 ? "" : renderDiagnoses(report, colors) + renderDoctorFixes(remedies, colors),
      result: renderDiagnoses,
      hasFailed: ({ diagnoses }) => !isHealthy(diagnoses),
    });
  const report = await createDoctorReport(ctx);
  if (options.json === true) printJson(io, toDoctorJson(report));
  else io.out(renderDiagnoses(report, io.colors));
  return isHealthy(report.diagnoses) ? 0 : 1;
}

async function runProductionChecklist(ctx: Context, io: Io, asJson: boolean): Promise<number> {
  const { snapshot, diagnostics } = await collectDiagnostics(ctx);
  const { topology } = ctx;
  const lastFailoverTest = await findLastFailoverTestTime(ctx.runtime.store);
  const items = evaluateProductionChecklist({ topology, snapshot, diagnostics, lastFailoverTest });
  if (asJson) printJson(io, toProductionChecklistJson(topology.name, items));
  else io.out(renderProductionChecklist(topology.name, items, io.colors));
  return isProductionReady(items) ? 0 : 1;
}

/** Renders `vedette doctor`: each finding with its risk, its remediation and the supporting measurements. */
export function renderDiagnoses({ cluster, diagnoses, dismissed }: DoctorReport, colors: Colors): string {
  const blocks = diagnoses.map((each) => renderDiagnosis(each, colors).join("\n"));
  return (
    [
      renderSummary(cluster, diagnoses, colors),
      ...blocks,
      ...renderFixHint(diagnoses, colors),
      ...renderDismissed(dismissed, colors),
    ].join("\n\n") + "\n"
  );
}

function renderSummary(cluster: string, diagnoses: readonly Diagnosis[], colors: Colors): string {
  const name = colors.bold(cluster);
  if (diagnoses.length === 0) return `${name}  ${colors.green("no problems found")}`;
  const countSeverity = (severity: Severity) => diagnoses.filter((each) => each.severity === severity).length;
  const parts = [
    formatCount(countSeverity("error"), "error"),
    formatCount(countSeverity("warning"), "warning"),
    formatCount(countSeverity("info"), "informational finding"),
  ].filter((part) => part !== "");
  const state = isHealthy(diagnoses) ? `${colors.green("healthy")},` : `${colors.red("unhealthy")}:`;
  return `${name}  ${state} ${parts.join(", ")}`;
}

function formatCount(count: number, noun: string): string {
  return count === 0 ? "" : pluralize(count, noun);
}

function renderDiagnosis(diagnosis: Diagnosis, colors: Colors): string[] {
  const { risk, evidence, message } = diagnosis;
  const evidenceText = Object.entries(evidence)
    .filter(([, value]) => value !== "")
    .map(([name, value]) => formatEvidence(name, value))
    .filter((each) => !message.includes(each.value))
    .map((each) => `${each.name} ${each.value}`)
    .join(", ");
  return [
    ...renderFinding(diagnosis, colors),
    ...renderLabeledText("risk", risk, colors),
    ...(evidenceText === "" ? [] : renderLabeledText("evidence", evidenceText, colors)),
  ];
}

/**
 * Formats an evidence field for display: `largestNodeBytes` 1441952 becomes `largest node` 1.38 MiB. Names of
 * Redis settings are left unchanged.
 */
function formatEvidence(name: string, value: string | number): { name: string; value: string } {
  const label = /[._-]/.test(name) ? name : name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  return typeof value === "number" && label.endsWith(" bytes")
    ? { name: label.replace(/ bytes$/, ""), value: formatBytes(value) }
    : { name: label, value: String(value) };
}

function renderLabeledText(label: string, text: string, colors: Colors): string[] {
  const width = label.length + 2;
  return wrapText(text, TERMINAL_WIDTH - FINDING_INDENT.length - width).map(
    (line, index) =>
      FINDING_INDENT + colors.dim(index === 0 ? `${label}: ${line}` : " ".repeat(width) + line),
  );
}

function renderFixHint(diagnoses: readonly Diagnosis[], colors: Colors): string[] {
  const count = diagnoses.filter(({ fix }) => fix !== null).length;
  return count === 0
    ? []
    : [`${count} of these can be fixed with ${colors.cyan(formatAdvice(vedette`doctor --fix`))}`];
}

function renderDismissed(dismissed: Readonly<Record<string, FindingDismissal>>, colors: Colors): string[] {
  const lines = Object.entries(dismissed).flatMap(([code, { reason, by, at: dismissedAt }]) =>
    wrapText(`dismissed: ${code}, by ${by} on ${formatUtcTime(dismissedAt)}: ${reason}`, TERMINAL_WIDTH),
  );
  return lines.length === 0 ? [] : [lines.map((line) => colors.dim(line)).join("\n")];
}

/** Renders the remediations that `vedette doctor --fix` is about to apply. */
export function renderDoctorFixes(remedies: readonly DoctorFix[], colors: Colors): string {
  const lines = remedies.flatMap((remedy) =>
    wrapText(describeStep(remedy), TERMINAL_WIDTH - 4).map((line, index) =>
      index === 0 ? `  - ${line}` : `    ${line}`,
    ),
  );
  return [colors.bold("Planned fixes:"), ...lines, ""].join("\n");
}

const RESULT_LABELS = { pass: "pass", fail: "FAIL", unverified: "?   " } as const;

/** Renders the checklist of `vedette doctor --production`. */
export function renderProductionChecklist(
  cluster: string,
  items: readonly ProductionChecklistItem[],
  colors: Colors,
): string {
  const colorByResult = { pass: colors.green, fail: colors.red, unverified: colors.yellow };
  const width = Math.max(...items.map(({ title }) => title.length));
  const lines = items.flatMap(({ title, result, observed, remedy }) => [
    `${colorByResult[result](RESULT_LABELS[result])}  ${title.padEnd(width)}  ${observed}`,
    ...(remedy.length === 0
      ? []
      : wrapText(`→ ${formatAdvice(remedy)}`, TERMINAL_WIDTH - 6).map(
          (line) => `      ${colors.cyan(line)}`,
        )),
  ]);
  const count = (outcome: ProductionChecklistItem["result"]) =>
    items.filter(({ result }) => result === outcome).length;
  const totals = `${count("pass")} passed, ${count("fail")} failed, ${count("unverified")} to verify manually`;
  return [`${colors.bold(cluster)}  production checklist`, "", ...lines, "", totals, ""].join("\n");
}
