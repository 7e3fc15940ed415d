import { getProcessUsage } from "../../runtimes/local/usage.ts";
import { toProcessListJson, buildProcessRows } from "../../operations/inspect/processes.ts";
import type { Invocation } from "../command.ts";
import { printJson } from "../io.ts";
import { openLenientContext } from "../open.ts";
import { renderProcessTable } from "../print/processes.ts";

/** Implements `vedette ps`: lists the cluster's processes with their PID, uptime and memory use. */
export async function runPsCommand({ io, options }: Invocation): Promise<number> {
  const { topology, runtime, clock } = openLenientContext(io, options);
  const [processes, auxServices, supervisor] = await Promise.all([
    runtime.inspect(),
    runtime.auxServices.inspect(),
    runtime.getSupervisorStatus(),
  ]);
  const rows = buildProcessRows(topology, [...processes, ...auxServices], supervisor, getProcessUsage);
  if (options.json) printJson(io, toProcessListJson(topology.name, rows, clock.now()));
  else io.out(renderProcessTable(rows, clock.now(), io.colors));
  return 0;
}
