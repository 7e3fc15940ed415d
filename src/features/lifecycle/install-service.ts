import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { isUnitOfCluster } from "./systemd-unit.ts";
import type { Topology } from "../../config/topology.ts";
import { readTextIfExists, writePublicFileAtomic } from "../../engine/write-files.ts";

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
  if (existing !== null && !isUnitOfCluster(existing, topology)) {
    throw new UsageError(
      `writing ${file}: the unit already exists and belongs to a different configuration file`,
      {
        next: "change `name` in vedette.yaml, or remove the existing unit first",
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
export async function runHostCommands(commands: readonly string[][], next: string): Promise<void> {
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
