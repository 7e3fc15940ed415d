import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Examination } from "../../cluster/doctor/examination.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { programsOfUnit, serviceMark, serviceName } from "../../render/systemd-unit.ts";
import { textOrNull } from "../../runtimes/file-reads.ts";
import type { Topology } from "../../topology/model.ts";
import { textOf } from "../write-files.ts";

export const SYSTEM_UNITS = "/etc/systemd/system";

export function userUnits(): string {
  return join(process.env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "systemd", "user");
}

/** Returns the installed systemd unit of this cluster, with its missing programs and the processes that run outside it; null without a unit. */
export function examineService(topology: Topology, snapshot: Snapshot, root: string): Examination["service"] {
  const places = [
    { directory: join(root, SYSTEM_UNITS), user: false },
    { directory: userUnits(), user: true },
  ];
  const unit = serviceName(topology);
  // Containers belong to Docker's cgroups, and without a running systemd the unit has no effect.
  const expectsUnit = topology.runtime === "local" && existsSync(join(root, "run/systemd/system"));
  const isOutside = ({ pid }: { pid: number | null }) =>
    expectsUnit && pid !== null && !isInUnit(textOrNull(join(root, `proc/${pid}/cgroup`)) ?? "", unit);
  for (const { directory, user } of places) {
    const file = join(directory, unit);
    const text = textOf(file);
    if (text === null || text.split("\n", 1)[0] !== serviceMark(topology)) continue;
    return {
      file,
      unit,
      user,
      missing: programsOfUnit(text).filter((program) => !existsSync(program)),
      nodesOutside: [...snapshot.nodes, ...snapshot.sentinels].filter(isOutside).map(({ node }) => node),
      supervisorPidOutside: isOutside(snapshot.steward) ? snapshot.steward.pid : null,
    };
  }
  return null;
}

/** @param cgroups the content of /proc/PID/cgroup, such as `0::/system.slice/vedette-shop.service` */
function isInUnit(cgroups: string, unit: string): boolean {
  return cgroups.split(/[/\n]/).includes(unit);
}
