import type { JsonHeader } from "../../../base/json-header.ts";
import { diagnoseCluster } from "./diagnose.ts";
import type { Diagnosis, DoctorFix } from "./diagnosis.ts";
import { isHealthy } from "../../../cluster/finding.ts";
import type { FindingDismissal } from "../../../cluster/status/maintenance-status.ts";
import { QUERY_TIMEOUT_MS, withLease, type Context } from "../../../engine/context.ts";
import { readDismissedFindings, toDismissedFindingsJson, type DismissedFindingsJson } from "./dismiss.ts";
import { collectDiagnostics, type DiagnosticsOptions } from "./collect/collect-diagnostics.ts";
import { assertManagedCluster } from "../../../engine/preconditions.ts";
import { runSteps } from "../../../engine/step-runner.ts";
import { describeStep } from "../../../engine/steps.ts";
import type { Operation } from "../../../engine/operation.ts";
import { pollLastValue } from "../../../base/clock.ts";
import { assertNoConfigRisks } from "../../lifecycle/eviction-check.ts";
import { securityExecutors } from "../../security/security-executors.ts";

/** Collects detailed diagnostics and returns all problems found. Does not change the cluster. */
export async function collectDiagnoses(
  ctx: Context,
  options: Partial<DiagnosticsOptions> = {},
): Promise<Diagnosis[]> {
  const { snapshot, diagnostics } = await collectDiagnostics(ctx, options);
  return diagnoseCluster(ctx.topology, snapshot, diagnostics);
}

/** The result of `vedette doctor`. */
export interface DoctorReport {
  cluster: string;
  diagnoses: readonly Diagnosis[];
  /** The remedies that `--fix` applied before these diagnoses were collected. */
  fixed: readonly DoctorFix[];
  dismissed: Record<string, FindingDismissal>;
}

/** Collects the diagnoses and the suppressed findings for `vedette doctor`. */
export async function createDoctorReport(ctx: Context): Promise<DoctorReport> {
  const [diagnoses, dismissed] = [await collectDiagnoses(ctx), await readDismissedFindings(ctx)];
  return { cluster: ctx.topology.name, diagnoses, fixed: [], dismissed };
}

/** Implements `doctor --fix`: applies the remedies that need no manual intervention. */
export const doctorFixOperation: Operation<
  null,
  DoctorReport & { remedies: DoctorFix[] },
  DoctorReport,
  Context,
  DoctorJson
> = {
  propose: async (ctx) => {
    const report = await createDoctorReport(ctx);
    const remedies = listDoctorFixes(report.diagnoses);
    // These fixes take their values from vedette.yaml, which may have an edit that `up` has refused.
    if (remedies.some((remedy) => remedy.do === "set-config"))
      await assertNoConfigRisks(ctx, `fixing cluster ${ctx.topology.name}`);
    const question = remedies.length === 0 ? null : ({ text: "Apply these fixes?", answer: "yes" } as const);
    return { plan: { ...report, remedies }, question };
  },
  run: async (ctx, _, { remedies, ...report }) => {
    if (remedies.length === 0) return report;
    await applyDoctorFixes(ctx, remedies);
    return { ...report, diagnoses: await waitForDoctorFixes(ctx, remedies), fixed: remedies };
  },
  toJson: toDoctorJson,
};

/** The output of `vedette doctor --json`. */
export interface DoctorJson extends JsonHeader, DismissedFindingsJson {
  /** No finding is a warning or an error. */
  healthy: boolean;
  findings: (Omit<Diagnosis, "fix"> & {
    /** The change that `--fix` would make. */
    fix: string | null;
  })[];
  /** The changes that `--fix` made. `findings` then lists the remaining problems. */
  fixed: string[];
}

/** Converts a doctor report to the format of `vedette doctor --json`. */
export function toDoctorJson({ cluster, diagnoses, fixed, dismissed }: DoctorReport): DoctorJson {
  return {
    schema: 1,
    cluster,
    healthy: isHealthy(diagnoses),
    findings: diagnoses.map(({ code, severity, node, message, action, remedy, risk, evidence, fix }) => ({
      code,
      severity,
      node,
      message,
      action,
      remedy,
      risk,
      evidence,
      fix: fix === null ? null : describeStep(fix),
    })),
    fixed: fixed.map(describeStep),
    dismissed: toDismissedFindingsJson(dismissed),
  };
}

/** Returns the automatic remedies for these diagnoses, without duplicates. */
export function listDoctorFixes(diagnoses: readonly Diagnosis[]): DoctorFix[] {
  const entries = diagnoses.flatMap(({ fix }) => (fix === null ? [] : [[describeStep(fix), fix] as const]));
  return [...new Map(entries).values()];
}

/** Applies remedies while holding the operation lease. */
export async function applyDoctorFixes(ctx: Context, remedies: readonly DoctorFix[]): Promise<void> {
  await withLease(ctx, "doctor --fix", "change", async (lease) => {
    await assertManagedCluster(ctx, `fixing cluster ${ctx.topology.name}`);
    await runSteps(ctx, "doctor --fix", lease, [...remedies], { executors: securityExecutors });
  });
}

/**
 * Repeats the diagnostics until the fixed problems disappear or a timeout expires, and returns the remaining
 * diagnoses. A replica needs a second or two to authenticate again.
 */
export async function waitForDoctorFixes(ctx: Context, remedies: readonly DoctorFix[]): Promise<Diagnosis[]> {
  const applied = new Set(remedies.map(describeStep));
  const isResolved = (diagnoses: Diagnosis[]) =>
    !listDoctorFixes(diagnoses).some((remedy) => applied.has(describeStep(remedy)));
  return pollLastValue(() => collectDiagnoses(ctx), isResolved, {
    timeoutMs: 10 * QUERY_TIMEOUT_MS,
    clock: ctx.clock,
  });
}
