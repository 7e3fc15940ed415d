import { diagnoseCluster } from "../cluster/doctor/diagnose.ts";
import type { Diagnosis, DoctorFix } from "../cluster/doctor/diagnosis.ts";
import { isHealthy } from "../cluster/finding.ts";
import type { FindingDismissal } from "../cluster/upkeep-seen.ts";
import { QUERY_TIMEOUT_MS, withLease, type Context } from "./context.ts";
import { readDismissedFindings } from "./dismiss.ts";
import { collectDiagnostics, type DiagnosticsOptions } from "./examine/examine.ts";
import { assertManagedCluster } from "./preconditions.ts";
import { runSteps } from "./run/runner.ts";
import { describeStep } from "./steps.ts";
import type { Operation } from "./verb.ts";
import { pollLastValue } from "../clock.ts";

/** All that is wrong, looked at closely. Changes nothing. */
export async function collectDiagnoses(
  ctx: Context,
  options: Partial<DiagnosticsOptions> = {},
): Promise<Diagnosis[]> {
  const { snapshot, examination } = await collectDiagnostics(ctx, options);
  return diagnoseCluster(ctx.topology, snapshot, examination);
}

/** The doctor's report. */
export interface DoctorReport {
  cluster: string;
  diagnoses: readonly Diagnosis[];
  /** The remedies that `--fix` has applied before. */
  fixed: readonly DoctorFix[];
  dismissed: Record<string, FindingDismissal>;
}

export async function createDoctorReport(ctx: Context): Promise<DoctorReport> {
  const [diagnoses, dismissed] = [await collectDiagnoses(ctx), await readDismissedFindings(ctx)];
  return { cluster: ctx.topology.name, diagnoses, fixed: [], dismissed };
}

/** Does what needs no person. */
export const doctorFixOperation: Operation<null, DoctorReport & { remedies: DoctorFix[] }, DoctorReport> = {
  propose: async (ctx) => {
    const report = await createDoctorReport(ctx);
    const remedies = listRemedies(report.diagnoses);
    const question = remedies.length === 0 ? null : ({ text: "Do this now?", answer: "yes" } as const);
    return { plan: { ...report, remedies }, question };
  },
  run: async (ctx, _, { remedies, ...report }) => {
    if (remedies.length === 0) return report;
    await applyRemedies(ctx, remedies);
    return { ...report, diagnoses: await waitForRemedies(ctx, remedies), fixed: remedies };
  },
  toJson: toDoctorJson,
};

/** The doctor's report as JSON for programs. */
export function toDoctorJson({ cluster, diagnoses, fixed, dismissed }: DoctorReport) {
  return {
    schema: 1,
    cluster,
    healthy: isHealthy(diagnoses),
    findings: diagnoses.map(({ code, severity, node, message, action, risk, evidence, remedy }) => ({
      code,
      severity,
      node,
      message,
      action,
      risk,
      evidence,
      fix: remedy === null ? null : describeStep(remedy),
    })),
    fixed: fixed.map(describeStep),
    dismissed,
  };
}

/** The remedies for these diagnoses that need no person, each once. */
export function listRemedies(diagnoses: readonly Diagnosis[]): DoctorFix[] {
  const entries = diagnoses.flatMap(({ remedy }) =>
    remedy === null ? [] : [[describeStep(remedy), remedy] as const],
  );
  return [...new Map(entries).values()];
}

/** Carries remedies out while nobody else works on the cluster. */
export async function applyRemedies(ctx: Context, remedies: readonly DoctorFix[]): Promise<void> {
  await withLease(ctx, "doctor --fix", "change", async (lease) => {
    await assertManagedCluster(ctx, `fixing cluster ${ctx.topology.name}`);
    await runSteps(ctx, "doctor --fix", lease, [...remedies]);
  });
}

/** Looks until what was mended is gone, since a replica takes a second or two to be let in; what is left then. */
export async function waitForRemedies(ctx: Context, remedies: readonly DoctorFix[]): Promise<Diagnosis[]> {
  const applied = new Set(remedies.map(describeStep));
  const isResolved = (diagnoses: Diagnosis[]) =>
    !listRemedies(diagnoses).some((remedy) => applied.has(describeStep(remedy)));
  return pollLastValue(() => collectDiagnoses(ctx), isResolved, {
    timeoutMs: 10 * QUERY_TIMEOUT_MS,
    clock: ctx.clock,
  });
}
