import { diagnose } from "../cluster/doctor/diagnose.ts";
import type { Diagnosis, Remedy } from "../cluster/doctor/diagnosis.ts";
import { isHealthy } from "../cluster/finding.ts";
import type { Dismissed } from "../cluster/upkeep-seen.ts";
import { ASK_DEADLINE_MS, underLease, type Context } from "./context.ts";
import { dismissedNotes } from "./dismiss.ts";
import { examine, type ExamineOptions } from "./examine/examine.ts";
import { assertOurs } from "./preconditions.ts";
import { run } from "./run/runner.ts";
import { sentence } from "./steps.ts";
import type { Verb } from "./verb.ts";
import { readUntil } from "../clock.ts";

/** All that is wrong, looked at closely. Changes nothing. */
export async function diagnosesOf(ctx: Context, options: Partial<ExamineOptions> = {}): Promise<Diagnosis[]> {
  const { snapshot, examination } = await examine(ctx, options);
  return diagnose(ctx.topology, snapshot, examination);
}

/** The doctor's report. */
export interface Examined {
  cluster: string;
  diagnoses: readonly Diagnosis[];
  /** The remedies that `--fix` has applied before. */
  fixed: readonly Remedy[];
  dismissed: Record<string, Dismissed>;
}

export async function examined(ctx: Context): Promise<Examined> {
  const [diagnoses, dismissed] = [await diagnosesOf(ctx), await dismissedNotes(ctx)];
  return { cluster: ctx.topology.name, diagnoses, fixed: [], dismissed };
}

/** Does what needs no person. */
export const mendVerb: Verb<null, Examined & { remedies: Remedy[] }, Examined> = {
  propose: async (ctx) => {
    const found = await examined(ctx);
    const remedies = remediesOf(found.diagnoses);
    const question = remedies.length === 0 ? null : ({ text: "Do this now?", answer: "yes" } as const);
    return { plan: { ...found, remedies }, question };
  },
  run: async (ctx, _, { remedies, ...found }) => {
    if (remedies.length === 0) return found;
    await applyRemedies(ctx, remedies);
    return { ...found, diagnoses: await afterMending(ctx, remedies), fixed: remedies };
  },
  answer: diagnosesJson,
};

/** The doctor's report as JSON for programs. */
export function diagnosesJson({ cluster, diagnoses, fixed, dismissed }: Examined) {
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
      fix: remedy === null ? null : sentence(remedy),
    })),
    fixed: fixed.map(sentence),
    dismissed,
  };
}

/** The remedies for these diagnoses that need no person, each once. */
export function remediesOf(diagnoses: readonly Diagnosis[]): Remedy[] {
  const all = diagnoses.flatMap(({ remedy }) =>
    remedy === null ? [] : [[sentence(remedy), remedy] as const],
  );
  return [...new Map(all).values()];
}

/** Carries remedies out while nobody else works on the cluster. */
export async function applyRemedies(ctx: Context, remedies: readonly Remedy[]): Promise<void> {
  await underLease(ctx, "doctor --fix", "change", async (lease) => {
    await assertOurs(ctx, `fixing cluster ${ctx.topology.name}`);
    await run(ctx, "doctor --fix", lease, [...remedies]);
  });
}

/** Looks until what was mended is gone, since a replica takes a second or two to be let in; what is left then. */
export async function afterMending(ctx: Context, remedies: readonly Remedy[]): Promise<Diagnosis[]> {
  const done = new Set(remedies.map(sentence));
  const isGone = (found: Diagnosis[]) => !remediesOf(found).some((remedy) => done.has(sentence(remedy)));
  return readUntil(() => diagnosesOf(ctx), isGone, { deadlineMs: 10 * ASK_DEADLINE_MS, clock: ctx.clock });
}
