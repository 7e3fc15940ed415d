import { parseTopology } from "../../src/topology/load.ts";
import { formatProblem, TopologyError } from "../../src/topology/problems.ts";

export const load = (text: string) => parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml");

/** Every problem of `text` as it is printed. */
export function problemsOf(text: string): string[] {
  try {
    load(text);
  } catch (error) {
    if (error instanceof TopologyError) return error.problems.map(formatProblem);
    throw error;
  }
  return [];
}
