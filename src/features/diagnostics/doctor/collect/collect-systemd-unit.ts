import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ClusterDiagnostics } from "../../../../cluster/diagnostic-data.ts";
import type { Snapshot } from "../../../../cluster/snapshot.ts";
import {
  parseUnitExecutables,
  isUnitOfCluster,
  getSystemdUnitName,
} from "../../../lifecycle/systemd-unit.ts";
import { tryReadText } from "../../../../base/file-reads.ts";
import type { Topology } from "../../../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../../../config/runtime-traits.ts";
import { readTextIfExists } from "../../../../engine/write-files.ts";
import { SYSTEM_UNIT_DIR, getUserUnitDir } from "../../../lifecycle/systemd-service.ts";

/**
 * Inspects the cluster's installed systemd unit for missing binaries and for processes that run outside the
 * unit. Returns null if no unit is installed.
 */
export function collectSystemdUnitDiagnostics(
  topology: Topology,
  snapshot: Snapshot,
  root: string,
): ClusterDiagnostics["service"] {
  const locations = [
    { directory: join(root, SYSTEM_UNIT_DIR), user: false },
    { directory: getUserUnitDir(), user: true },
  ];
  const unit = getSystemdUnitName(topology);
  const { usesImages, spansHosts } = RUNTIME_TRAITS[topology.runtime];
  // Only plain processes on this host can be in the unit's cgroup, and only if systemd is running.
  const expectsUnit = !usesImages && !spansHosts && existsSync(join(root, "run/systemd/system"));
  const isOutside = ({ pid }: { pid: number | null }) =>
    expectsUnit && pid !== null && !isInUnit(tryReadText(join(root, `proc/${pid}/cgroup`)) ?? "", unit);
  for (const { directory, user } of locations) {
    const file = join(directory, unit);
    const text = readTextIfExists(file);
    if (text === null || !isUnitOfCluster(text, topology)) continue;
    return {
      file,
      unit,
      user,
      missing: parseUnitExecutables(text).filter((program) => !existsSync(program)),
      nodesOutside: [...snapshot.nodes, ...snapshot.sentinels].filter(isOutside).map(({ node }) => node),
      supervisorPidOutside: isOutside(snapshot.supervisor) ? snapshot.supervisor.pid : null,
    };
  }
  return null;
}

/**
 * Returns true if a process belongs to the systemd unit.
 * @param cgroups the content of /proc/PID/cgroup, such as `0::/system.slice/vedette-shop.service`
 */
function isInUnit(cgroups: string, unit: string): boolean {
  return cgroups.split(/[/\n]/).includes(unit);
}
