import type { NodeProcess, SupervisorStatus } from "../../../cluster/snapshot.ts";
import {
  listAuxServiceAddresses,
  listAuxServices,
  type AuxServiceKind,
} from "../../../config/aux-services.ts";
import { listAllNodes, type Topology } from "../../../config/topology.ts";

/** One row of `vedette ps`. */
export interface ProcessRow extends NodeProcess {
  kind: "redis" | "sentinel" | "supervisor" | AuxServiceKind;
  /** The TCP ports on which the process listens when it runs. */
  ports: number[];
  rssBytes: number | null;
  cpuMs: number | null;
}

/** Builds the rows of `vedette ps` in topology order, with the supervisor last. */
export function buildProcessRows(
  topology: Topology,
  processes: readonly NodeProcess[],
  supervisor: SupervisorStatus,
  getUsage: (pid: number) => { rssBytes: number; cpuMs: number } | null,
): ProcessRow[] {
  const members = [...listAllNodes(topology), ...listAuxServices(topology)];
  const kinds = new Map<string, ProcessRow["kind"]>(members.map(({ id, kind }) => [id, kind]));
  const ports = new Map<string, number[]>([
    ...listAllNodes(topology).map(({ id, port }): [string, number[]] => [id, [port]]),
    ...listAuxServices(topology).map((service): [string, number[]] => [
      service.id,
      listAuxServiceAddresses(topology, service).map(({ port }) => port),
    ]),
    ["supervisor", topology.monitoring === null ? [] : [topology.monitoring.supervisorPort]],
  ]);
  const withUsage = (kind: ProcessRow["kind"], nodeProcess: NodeProcess): ProcessRow => {
    const usage = nodeProcess.pid === null ? null : getUsage(nodeProcess.pid);
    return {
      ...nodeProcess,
      kind,
      ports: ports.get(nodeProcess.node) ?? [],
      rssBytes: usage?.rssBytes ?? null,
      cpuMs: usage?.cpuMs ?? null,
    };
  };
  return [
    ...processes.map((nodeProcess) => withUsage(kinds.get(nodeProcess.node) ?? "redis", nodeProcess)),
    withUsage("supervisor", {
      node: "supervisor",
      state: supervisor.pid === null ? "stopped" : "running",
      pid: supervisor.pid,
      startedAt: supervisor.startedAt,
      reason: supervisor.hungSince === undefined ? null : "not responding",
      // The supervisor is expected to run only if at least one other process is.
      shouldRun: processes.some(({ shouldRun }) => shouldRun),
      isInBackoff: false,
    }),
  ];
}

/** Returns the output of `vedette ps --json`. */
export function toProcessListJson(cluster: string, rows: readonly ProcessRow[], now: number) {
  return {
    schema: 1,
    cluster,
    observedAt: new Date(now).toISOString(),
    processes: rows.map(
      ({ node, kind, ports, pid, state, reason, shouldRun, isInBackoff, startedAt, rssBytes, cpuMs }) => ({
        node,
        kind,
        ports,
        pid,
        state,
        reason,
        shouldRun,
        isInBackoff,
        startedAt: startedAt === null ? null : new Date(startedAt).toISOString(),
        uptimeSeconds: startedAt === null ? null : Math.max(0, Math.round((now - startedAt) / 1000)),
        rssBytes,
        cpuSeconds: cpuMs === null ? null : cpuMs / 1000,
      }),
    ),
  };
}
