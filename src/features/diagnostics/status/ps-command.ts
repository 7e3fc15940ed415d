import { formatBytes } from "../../../base/units.ts";
import { inspectAuxServices } from "../../../runtimes/interface/aux-service-host.ts";
import type { HostInspector } from "../../../runtimes/interface/host-inspector.ts";
import { getProcessUsage } from "../../../runtimes/local/process-usage.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson } from "../../../terminal/io.ts";
import { openReadOnlyContext } from "../../../terminal/open-context.ts";
import { renderTable, wrapText, TERMINAL_WIDTH, alignRight, formatOrDash } from "../../../terminal/table.ts";
import { formatAge } from "../../../terminal/text-format.ts";
import { toProcessListJson, buildProcessRows, type ProcessRow } from "./process-list.ts";

/** Implements `vedette ps`: lists the cluster's processes with their ports, PID, uptime and memory use. */
export async function runPsCommand({ io, options }: Invocation): Promise<number> {
  const { topology, runtime, clock } = await openReadOnlyContext(io, options);
  const [processes, auxServices, supervisor] = await Promise.all([
    runtime.nodes.inspect(),
    inspectAuxServices(runtime.auxServices),
    runtime.supervisor.getStatus(),
  ]);
  const inspectHost = runtime.diagnostics?.inspectHost;
  const all = [...processes, ...auxServices];
  const rows =
    inspectHost === undefined
      ? buildProcessRows(topology, all, supervisor, getProcessUsage)
      : await addRemoteUsage(
          buildProcessRows(topology, all, supervisor, () => null),
          inspectHost,
        );
  if (options.json) printJson(io, toProcessListJson(topology.name, rows, clock.now()));
  else io.out(renderProcessTable(rows, clock.now(), io.colors, topology.hosts.length > 0));
  return 0;
}

/** Asks each process's own host for its usage, because the same PID is another process on this host. */
function addRemoteUsage(
  rows: readonly ProcessRow[],
  inspectHost: (hostName: string) => HostInspector,
): Promise<ProcessRow[]> {
  const addUsage = async (row: ProcessRow) => {
    if (row.pid === null || row.hostName === undefined) return row;
    return {
      ...row,
      ...(await inspectHost(row.hostName)
        .getProcessUsage(row.pid)
        .catch(() => null)),
    };
  };
  return Promise.all(rows.map(addUsage));
}

/**
 * Renders `vedette ps`: a table of processes with their actual and desired state, followed by the reason for
 * each one that is not running.
 */
export function renderProcessTable(
  rows: readonly ProcessRow[],
  now: number,
  colors: Colors,
  showsHosts = false,
): string {
  const usageColumns = ["UPTIME", "RSS", "CPU"].map(alignRight);
  const columns = [
    "NODE",
    ...(showsHosts ? ["HOST"] : []),
    "KIND",
    "PORT",
    alignRight("PID"),
    "STATE",
    "SHOULD BE",
    ...usageColumns,
  ];
  const cells = rows.map((row) => [
    row.node,
    ...(showsHosts ? [row.hostName ?? "-"] : []),
    row.kind,
    row.ports.join(",") || "-",
    formatOrDash(row.pid),
    formatProcessState(row, colors),
    row.state === "unknown" ? "-" : row.shouldRun ? "up" : "down",
    row.startedAt === null || row.pid === null ? "-" : formatAge(now - row.startedAt),
    formatOrDash(row.rssBytes, formatBytes),
    formatOrDash(row.cpuMs, formatAge),
  ]);
  const notes = rows.flatMap(({ node, hostName, kind, state, reason }) => {
    // Every host has exactly one Sentinel, so its row gives the reason for the whole host.
    if (state === "unknown") return kind === "sentinel" ? `host ${hostName}: ${reason}` : [];
    return reason === null || (state === "running" && kind !== "supervisor") ? [] : `${node}: ${reason}`;
  });
  const reasons = notes.flatMap((note) => wrapText(note, TERMINAL_WIDTH));
  return [...renderTable(columns, cells), ...(reasons.length > 0 ? ["", ...reasons] : []), ""].join("\n");
}

function formatProcessState({ state, shouldRun, isInBackoff }: ProcessRow, colors: Colors): string {
  if (isInBackoff) return colors.red("failing");
  if (state === "running") return colors.green(state);
  if (state === "waiting") return colors.yellow(state);
  return shouldRun ? colors.red(state) : state;
}
