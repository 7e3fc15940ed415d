import { usageOf } from "../../runtimes/local/usage.ts";
import { processesJson, processRows } from "../../operations/inspect/processes.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openAnyway } from "../open.ts";
import { printProcesses } from "../print/processes.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const { topology, runtime, clock } = openAnyway(io, options);
  const [processes, companions, steward] = await Promise.all([
    runtime.inspect(),
    runtime.companions.inspect(),
    runtime.steward(),
  ]);
  const rows = processRows(topology, [...processes, ...companions], steward, usageOf);
  if (options.json) json(io, processesJson(topology.name, rows, clock.now()));
  else io.out(printProcesses(rows, clock.now(), io.colours));
  return 0;
}
