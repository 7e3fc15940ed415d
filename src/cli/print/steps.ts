import { describeStep, type Step, type StepKind } from "../../operations/steps.ts";
import type { Colors } from "./colours.ts";

/** Our own notes, by which nobody decides. */
const HIDDEN_STEP_KINDS: readonly StepKind[] = ["claim-state", "want"];

/** A plan, one numbered line a step; empty where there is nothing to do. */
export function renderPlanSteps(operation: string, steps: readonly Step[], colors: Colors): string {
  const visible = steps.filter((step) => !HIDDEN_STEP_KINDS.includes(step.do));
  if (visible.length === 0) return "";
  const lines = visible.map((step, i) => `  ${String(i + 1).padStart(2)}. ${describeStep(step)}`);
  return [colors.bold(`${operation} would`), ...lines, ""].join("\n");
}
