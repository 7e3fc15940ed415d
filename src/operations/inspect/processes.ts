import type { NodeProcess, StewardSeen } from "../../cluster/snapshot.ts";
import { companions, type CompanionKind } from "../../topology/companions.ts";
import { allNodes, type Topology } from "../../topology/model.ts";

/** One row of `vedette ps`. */
export interface ProcessRow extends NodeProcess {
  kind: "redis" | "sentinel" | "steward" | CompanionKind;
  rssBytes: number | null;
  cpuMs: number | null;
}

/** The processes in the order of the topology, the steward last. */
export function processRows(
  topology: Topology,
  processes: readonly NodeProcess[],
  steward: StewardSeen,
  usageOf: (pid: number) => { rssBytes: number; cpuMs: number } | null,
): ProcessRow[] {
  const all = [...allNodes(topology), ...companions(topology)];
  const kinds = new Map<string, ProcessRow["kind"]>(all.map(({ id, kind }) => [id, kind]));
  const withUsage = (kind: ProcessRow["kind"], each: NodeProcess): ProcessRow => {
    const usage = each.pid === null ? null : usageOf(each.pid);
    return { ...each, kind, rssBytes: usage?.rssBytes ?? null, cpuMs: usage?.cpuMs ?? null };
  };
  return [
    ...processes.map((each) => withUsage(kinds.get(each.node) ?? "redis", each)),
    withUsage("steward", {
      node: "steward",
      state: steward.running ? "running" : "stopped",
      pid: steward.pid,
      startedAt: steward.startedAt,
      reason: null,
      // It supervises what is meant to be up; with nothing to supervise it is not missed.
      wanted: processes.some(({ wanted }) => wanted),
      gaveUp: false,
    }),
  ];
}

export function processesJson(cluster: string, rows: readonly ProcessRow[], now: number) {
  return {
    schema: 1,
    cluster,
    observedAt: new Date(now).toISOString(),
    processes: rows.map(({ node, kind, pid, state, reason, wanted, gaveUp, startedAt, rssBytes, cpuMs }) => ({
      node,
      kind,
      pid,
      state,
      reason,
      wanted,
      gaveUp,
      startedAt: startedAt === null ? null : new Date(startedAt).toISOString(),
      uptimeSeconds: startedAt === null ? null : Math.max(0, Math.round((now - startedAt) / 1000)),
      rssBytes,
      cpuSeconds: cpuMs === null ? null : cpuMs / 1000,
    })),
  };
}
