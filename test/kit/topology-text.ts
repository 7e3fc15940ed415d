import { parseTopology } from "../../src/topology/load.ts";
import { formatConfigProblem, TopologyError } from "../../src/topology/problems.ts";

export const parseTestTopology = (text: string) =>
  parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml");

/** Every problem of `text` as it is printed. */
export function listTopologyProblems(text: string): string[] {
  try {
    parseTestTopology(text);
  } catch (error) {
    if (error instanceof TopologyError) return error.problems.map(formatConfigProblem);
    throw error;
  }
  return [];
}
