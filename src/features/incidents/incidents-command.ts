import type { JsonHeader } from "../../base/json-header.ts";
import { UsageError } from "../../base/errors.ts";
import { listOpenIncidents, toIncidentJson, type IncidentJson } from "../../cluster/incident.ts";
import { warnAboutUnreachableHosts } from "../../engine/unreachable-hosts.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderOpenIncidents } from "./render-incidents.ts";

/** The output of `vedette history --incidents --json`. */
export interface OpenIncidentsJson extends JsonHeader {
  /** The open incidents, oldest first. */
  incidents: IncidentJson[];
}

/** Implements `vedette history --incidents`: prints the incidents that await review, however old they are. */
export async function runIncidentsCommand({ io, options }: Invocation): Promise<number> {
  if ((options.failovers ?? options.events ?? options.follow ?? options.since ?? options.lines) !== undefined)
    throw new UsageError("--incidents can be combined only with --json");
  const ctx = openPasswordOptionalContext(io, options);
  const { topology, runtime } = ctx;
  const open = listOpenIncidents({ incidents: await runtime.store.read(INCIDENTS_RECORD) });
  await warnAboutUnreachableHosts(ctx, (line) => io.log(line));
  const incidents = open.map((incident) => toIncidentJson(topology, incident));
  if (options.json)
    printJson(io, { schema: 1, cluster: topology.name, incidents } satisfies OpenIncidentsJson);
  else io.out(renderOpenIncidents(topology, open, io.colors));
  return open.some(({ kind }) => kind === "damaged-record") ? 1 : 0;
}
