import type { NodeProcess, SupervisorStatus } from "../../../cluster/snapshot.ts";
import {
  listAuxServiceAddresses,
  listAuxServices,
  type AuxServiceKind,
} from "../../../config/aux-services.ts";
import { getHostProcessId } from "../../../config/settings/host-settings.ts";
import { listAllNodes, type Topology } from "../../../config/topology.ts";

/** One row of `vedette ps`. */
export interface ProcessRow extends NodeProcess {
  kind: "redis" | "sentinel" | "supervisor" | AuxServiceKind;
  /** The TCP ports on which the process listens when it runs. */
  ports: number[];
  rssBytes: number | null;
  cpuMs: number | null;
}

/** Builds the rows of `vedette ps` in topology order, with the supervisors last. */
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
      ports: ports.get(kind === "supervisor" ? kind : nodeProcess.node) ?? [],
      rssBytes: usage?.rssBytes ?? null,
      cpuMs: usage?.cpuMs ?? null,
    };
  };
  // The supervisor is expected to run only if at least one other process is.
  const shouldSupervisorRun = processes.some(({ shouldRun }) => shouldRun);
  return [
    ...processes.map((nodeProcess) => withUsage(kinds.get(nodeProcess.node) ?? "redis", nodeProcess)),
    ...listSupervisorProcesses(topology, supervisor, shouldSupervisorRun).map((each) =>
      withUsage("supervisor", each),
    ),
  ];
}

function listSupervisorProcesses(
  { hosts }: Topology,
  supervisor: SupervisorStatus,
  shouldRun: boolean,
): NodeProcess[] {
  const toProcess = (node: string, status: SupervisorStatus | undefined): NodeProcess => ({
    node,
    state: status === undefined ? "unknown" : status.pid === null ? "stopped" : "running",
    pid: status?.pid ?? null,
    startedAt: status?.startedAt ?? null,
    reason: describeSupervisorProblem(status),
    shouldRun,
    isInBackoff: false,
  });
  if (hosts.length === 0) return [toProcess("supervisor", supervisor)];
  return hosts.map(({ name }) => {
    const status = supervisor.perHost?.find(({ hostName }) => hostName === name);
    return { ...toProcess(getHostProcessId("supervisor", name), status), hostName: name };
  });
}

function describeSupervisorProblem(status: SupervisorStatus | undefined): string | null {
  if (status?.hungSince !== undefined) return "not responding";
  return status?.isUnitStopped === true ? "its systemd unit was stopped" : null;
}

/** Returns the output of `vedette ps --json`. */
export function toProcessListJson(cluster: string, rows: readonly ProcessRow[], now: number) {
  return {
    schema: 1,
    cluster,
    observedAt: new Date(now).toISOString(),
    processes: rows.map(
      ({
        node,
        hostName,
        kind,
        ports,
        pid,
        state,
        reason,
        shouldRun,
        isInBackoff,
        startedAt,
        rssBytes,
        cpuMs,
      }) => ({
        node,
        hostName: hostName ?? null,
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
