import { describeError, VedetteError } from "../base/errors.ts";
import { listLocalAuxServices } from "../config/aux-services.ts";
import { listAllNodes, type Topology } from "../config/topology.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";
import type { Reporter } from "../base/reporter.ts";
import { rotateOpenLog } from "../state/log-files.ts";
import type { StatePaths } from "../state/state-paths.ts";
import { dropsRootForServers, runsAsServerUser } from "../config/server-user.ts";

/**
 * Creates the task that rotates the logs of the processes that keep the file open that `spawnLogged` gave them: auxiliary
 * services, and the servers of root, which may not open it themselves.
 */
export function createAuxServiceLogTask(
  topology: Topology,
  paths: StatePaths,
  report: Reporter,
  getFreeBytes?: (path: string) => Promise<number>,
): SupervisorTask {
  const { maxBytes, keep } = topology.logs;
  const nodes = dropsRootForServers(topology, process.geteuid?.()) ? listAllNodes(topology) : [];
  const services = [...listLocalAuxServices(topology), ...nodes]
    .map(({ id }) => id)
    .filter((id) => !runsAsServerUser(topology, id)); // the server agent rotates the others
  const name = "aux-service-logs";
  const rotate = async (node: string) => {
    if ((await rotateOpenLog(paths.log(node), maxBytes, keep, getFreeBytes)) !== "discarded") return;
    report(
      `${node}: discarded its log instead of rotating it, because a copy would take more than half of the free disk space; free up space for ${paths.log(node)}`,
      { level: "warn", task: name, node },
    );
  };
  return {
    name,
    timeoutMs: 10 * 60_000,
    async run() {
      // Rotate one log at a time, because each copy checks the free space. A failure must not skip the others.
      const failures: string[] = [];
      for (const node of services)
        await rotate(node).catch((error: unknown) => failures.push(`${node}: ${describeError(error)}`));
      if (failures.length > 0) throw new VedetteError(failures.join("; "));
    },
  };
}
