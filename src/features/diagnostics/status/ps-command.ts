import { getProcessUsage } from "../../../runtimes/local/process-usage.ts";
import { toProcessListJson, buildProcessRows } from "./process-list.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson } from "../../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../../terminal/open-context.ts";
import { renderProcessTable } from "./render-processes.ts";
import { inspectAuxServices } from "../../../runtimes/aux-service-host.ts";

/** Implements `vedette ps`: lists the cluster's processes with their PID, uptime and memory use. */
export async function runPsCommand({ io, options }: Invocation): Promise<number> {
  const { topology, runtime, clock } = openPasswordOptionalContext(io, options);
  const [processes, auxServices, supervisor] = await Promise.all([
    runtime.nodes.inspect(),
    inspectAuxServices(runtime.auxServices),
    runtime.supervisor.getStatus(),
  ]);
  const rows = buildProcessRows(topology, [...processes, ...auxServices], supervisor, getProcessUsage);
  if (options.json) printJson(io, toProcessListJson(topology.name, rows, clock.now()));
  else io.out(renderProcessTable(rows, clock.now(), io.colors));
  return 0;
}
