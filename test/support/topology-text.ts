import { parseTopology } from "../../src/config/load-topology.ts";
import { renderAdvice } from "../../src/base/remedy.ts";
import { describeConfigProblem, TopologyError } from "../../src/config/config-problems.ts";

/** Parses YAML text as if it were the configuration file `/srv/app/vedette.yaml`. */
export const parseTestTopology = (text: string) =>
  parseTopology(text, "/srv/app/vedette.yaml", "vedette.yaml");

/** Returns the formatted validation errors of the configuration `text`, or an empty array if it is valid. */
export function listTopologyProblems(text: string): string[] {
  try {
    parseTestTopology(text);
  } catch (error) {
    if (error instanceof TopologyError)
      return error.problems.map((problem) => renderAdvice(describeConfigProblem(problem)));
    throw error;
  }
  return [];
}
