import { sentence, type Step, type StepKind } from "../../operations/steps.ts";
import type { Colours } from "./colours.ts";

/** Our own notes, by which nobody decides. */
const UNTOLD: readonly StepKind[] = ["claim-state", "want"];

/** A plan, one numbered line a step; empty where there is nothing to do. */
export function printSteps(operation: string, steps: readonly Step[], colours: Colours): string {
  const told = steps.filter((step) => !UNTOLD.includes(step.do));
  if (told.length === 0) return "";
  const lines = told.map((step, i) => `  ${String(i + 1).padStart(2)}. ${sentence(step)}`);
  return [colours.bold(`${operation} would`), ...lines, ""].join("\n");
}
