import { describeVisibleSteps, type Step } from "../engine/steps.ts";
import type { Colors } from "./colors.ts";

/** Renders a plan as a numbered list of steps. Returns an empty string if there is nothing to do. */
export function renderPlanSteps(operation: string, steps: readonly Step[], colors: Colors): string {
  const visible = describeVisibleSteps(steps);
  if (visible.length === 0) return "";
  const lines = visible.map((step, i) => `  ${String(i + 1).padStart(2)}. ${step}`);
  return [colors.bold(`plan for ${operation}:`), ...lines, ""].join("\n");
}
