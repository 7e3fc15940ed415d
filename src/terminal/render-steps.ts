import { describeStep, type Step, type StepKind } from "../engine/steps.ts";
import type { Colors } from "./colors.ts";

/**
 * Step kinds that only update Vedette's own state. They are not shown, because they do not affect the user's
 * decision.
 */
const HIDDEN_STEP_KINDS: readonly StepKind[] = ["bind-state-dir", "set-desired-state"];

/** Renders a plan as a numbered list of steps. Returns an empty string if there is nothing to do. */
export function renderPlanSteps(operation: string, steps: readonly Step[], colors: Colors): string {
  const visible = steps.filter((step) => !HIDDEN_STEP_KINDS.includes(step.do));
  if (visible.length === 0) return "";
  const lines = visible.map((step, i) => `  ${String(i + 1).padStart(2)}. ${describeStep(step)}`);
  return [colors.bold(`${operation} would`), ...lines, ""].join("\n");
}
