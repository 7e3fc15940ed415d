import { join } from "node:path";
import { createRefusalError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import type { Operation } from "../../engine/operation.ts";
import { readTextIfExists } from "../../engine/write-files.ts";
import { runHostCommands, type SystemdUnitLocation } from "./install-service.ts";
import { getSystemdUnitName, isUnitOfCluster } from "./systemd-unit.ts";

/** The facts about this host that decide how a unit is removed. */
export interface SystemdHost {
  /** The directories in which to look for the cluster's unit. */
  locations: readonly SystemdUnitLocation[];
  hasSystemd: boolean;
  isRoot: boolean;
}

interface UninstallServicePlan {
  /** The paths of the unit files to delete. */
  files: string[];
  commands: string[][];
}

/**
 * Disables and deletes the cluster's systemd units. It does not stop them, because stopping a unit runs
 * `vedette down`. A unit of the same name that belongs to another configuration file is left alone.
 */
export const uninstallServiceOperation: Operation<
  SystemdHost,
  UninstallServicePlan,
  { deleted: string[] },
  { topology: Topology }
> = {
  async propose({ topology }, host) {
    const unit = getSystemdUnitName(topology);
    const installed = host.locations
      .map(({ directory, user }) => ({ file: join(directory, unit), user }))
      .filter(({ file }) => isUnitOfCluster(readTextIfExists(file) ?? "", topology));
    if (!host.isRoot && installed.some(({ user }) => !user))
      throw createRefusalError(
        `removing ${unit}: a system unit requires root`,
        "run the command again with sudo",
      );
    const commands = installed.flatMap(({ file, user }) => {
      const systemctl = user ? ["systemctl", "--user"] : ["systemctl"];
      const remove = ["rm", file];
      return host.hasSystemd
        ? [[...systemctl, "disable", unit], remove, [...systemctl, "daemon-reload"]]
        : [remove];
    });
    const text = `Cluster ${topology.name} will no longer start at boot or stop in order at shutdown. Its processes keep running, and its data is kept. Remove ${unit}?`;
    return {
      plan: { files: installed.map(({ file }) => file), commands },
      question: installed.length === 0 ? null : { text, answer: "yes" },
    };
  },
  async run(_ctx, _host, { files, commands }) {
    await runHostCommands(commands, "fix the problem and run the command again");
    return { deleted: files };
  },
};
