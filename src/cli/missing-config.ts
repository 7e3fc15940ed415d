import { existsSync } from "node:fs";
import { VedetteError } from "../base/errors.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, vedette, type Advice } from "../base/remedy.ts";
import { shellQuoteIfNeeded } from "../base/shell-quote.ts";
import { findConfigFileAbove } from "../config/load-topology.ts";
import type { Topology } from "../config/topology.ts";
import { findStateLocationFile } from "../state/state-location.ts";
import { getStatePaths } from "../state/state-paths.ts";
import type { CliCommandSpec, Invocation } from "../terminal/command.ts";

/**
 * Says that a command has found no configuration file, unless it acts on a default cluster that exists. `up` always
 * says so. Names the file of a parent directory, but never selects it.
 *
 * @param topology the built-in defaults
 * @throws {VedetteError} instead of a health report, which would describe a cluster that does not exist as an outage
 */
export function reportMissingConfig(
  { usage, runs }: CliCommandSpec,
  { io, options }: Invocation,
  topology: Topology,
): void {
  const { name, baseDir } = topology;
  const exists = wasStarted(topology);
  const above = exists ? null : findConfigFileAbove(baseDir);
  const useAbove =
    above === null
      ? null
      : `a parent directory has one: run the command there, or add -f ${shellQuoteIfNeeded(above)}`;
  if (usage === "up") {
    const next = useAbove ?? advise`${vedette`init`} creates the file`;
    return io.log(
      `${baseDir} has no vedette.yaml, so cluster ${name} uses the built-in defaults; ${formatAdvice(next)}`,
    );
  }
  // These options name what the command acts on.
  if (exists || options.store !== undefined || options.into !== undefined) return;
  const problem = `${baseDir} has no vedette.yaml, and no cluster was started there`;
  const next: Advice =
    useAbove ??
    advise`run the command in your cluster's directory, or add -f FILE; to start a cluster with the defaults, run ${vedette`up`}`;
  // A script expects its JSON or its wait. With --runtime, Compose may have started the cluster without any state here.
  if (runs.reportsHealth && (options.json ?? options.wait ?? options.runtime) === undefined)
    throw new VedetteError(`finding the cluster: ${problem}`, { next });
  io.log(`warning: ${problem}, so this command uses the built-in defaults; ${formatAdvice(next)}`);
}

function wasStarted(topology: Topology): boolean {
  const { marker, desiredState } = getStatePaths(topology);
  return existsSync(marker) || existsSync(desiredState) || findStateLocationFile(topology) !== null;
}
