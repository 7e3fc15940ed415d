import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describeError, UsageError, VedetteError, createRefusalError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, type Advice } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import type { Operation } from "../../engine/operation.ts";
import { readTextIfExists, writePublicFileAtomic } from "../../engine/write-files.ts";
import { isSystemdUnitOfCluster, getSystemdUnitName } from "./systemd-unit.ts";

const SYSTEMCTL_TIMEOUT_MS = 30_000;

/** The directory of a systemd unit, and the systemd instance that loads it. */
export interface SystemdUnitLocation {
  directory: string;
  /** True for the user's systemd instance (`systemctl --user`), false for the system's. */
  user: boolean;
}

/**
 * Returns the `systemctl` commands that reload systemd and enable the unit. `enableSystemdUnit` runs exactly
 * these.
 */
export function getEnableSystemdUnitCommands({ user }: SystemdUnitLocation, unit: string): string[][] {
  const systemctl = user ? ["systemctl", "--user"] : ["systemctl"];
  return [
    [...systemctl, "daemon-reload"],
    [...systemctl, "enable", unit],
  ];
}

/** Returns true if this host was booted with systemd, using the same check as `sd_booted()`. */
export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/**
 * Writes a systemd unit file and returns its path.
 * @throws {UsageError} if a unit of the same name belongs to another configuration file
 */
export function writeSystemdUnit(
  topology: Topology,
  { directory }: SystemdUnitLocation,
  unit: string,
  text: string,
): string {
  const file = join(directory, unit);
  const existing = readTextIfExists(file);
  if (existing !== null && !isSystemdUnitOfCluster(existing, topology)) {
    throw new UsageError(
      `writing ${file}: the unit already exists and belongs to a different configuration file`,
      {
        next: advise`change ${setting("name")} in ${CONFIG_FILE}, or remove the existing unit first`,
      },
    );
  }
  writePublicFileAtomic(file, text);
  return file;
}

/** Reloads systemd and enables the unit, without starting it. */
export async function enableSystemdUnit(location: SystemdUnitLocation, unit: string): Promise<void> {
  await runHostCommands(
    getEnableSystemdUnitCommands(location, unit),
    `fix the problem and run the command again; the unit file was already written to ${join(location.directory, unit)}`,
  );
}

/**
 * Runs the commands in order.
 * @throws {VedetteError} with the advice `next`, as soon as a command fails
 */
export async function runHostCommands(commands: readonly string[][], next: Advice): Promise<void> {
  for (const [binary = "", ...args] of commands) {
    try {
      await promisify(execFile)(binary, args, { timeout: SYSTEMCTL_TIMEOUT_MS });
    } catch (cause) {
      throw new VedetteError(`running ${[binary, ...args].join(" ")}: ${describeExecError(cause)}`, {
        cause,
        next,
      });
    }
  }
}

function describeExecError(cause: unknown): string {
  const stderr =
    typeof cause === "object" && cause !== null && "stderr" in cause ? String(cause.stderr).trim() : "";
  return stderr === "" ? describeError(cause) : stderr;
}

export const SYSTEM_UNIT_DIR = "/etc/systemd/system";

/** Returns the directory of the current user's systemd units. */
export function getUserUnitDir(): string {
  return join(process.env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "systemd", "user");
}

/** The facts about this host that decide how a unit is removed. */
export interface SystemdHost {
  /** The directories in which to look for the cluster's unit. */
  locations: readonly SystemdUnitLocation[];
  hasSystemd: boolean;
  isRoot: boolean;
}

interface UninstallServicePlan {
  /** The unit files to delete. */
  files: string[];
  /** Each command as an array of arguments. */
  commands: string[][];
}

/**
 * Disables and deletes the cluster's systemd units. It does not stop them, because stopping a unit runs
 * `vedette down`. A unit of the same name that belongs to another configuration file is left alone.
 */
export const uninstallServiceOperation: Operation<
  SystemdHost,
  UninstallServicePlan,
  {
    /** The paths of the deleted unit files. */
    deleted: string[];
  },
  { topology: Topology }
> = {
  async propose({ topology }, host) {
    const unit = getSystemdUnitName(topology);
    const installed = host.locations
      .map(({ directory, user }) => ({ file: join(directory, unit), user }))
      .filter(({ file }) => isSystemdUnitOfCluster(readTextIfExists(file) ?? "", topology));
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
