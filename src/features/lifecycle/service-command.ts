import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { userInfo } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import {
  SYSTEM_UNIT_DIR,
  getUserUnitDir,
  enableSystemdUnit,
  hasSystemd,
  getEnableSystemdUnitCommands,
  writeSystemdUnit,
  type SystemdUnitLocation,
  uninstallServiceOperation,
} from "./systemd-service.ts";
import { renderSystemdUnit, getSystemdUnitName } from "./systemd-unit.ts";
import {
  requireRedisBinaries,
  requireBinary,
  getEnvWithBinariesPath,
} from "../../runtimes/control-plane/processes/binaries.ts";
import { resolvePackageFile } from "../../runtimes/control-plane/package-files.ts";
import type { Topology } from "../../config/topology.ts";
import type { Invocation } from "../../terminal/command.ts";
import type { Io } from "../../terminal/io.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { loadTopologyKeepingRoot } from "../../terminal/select-topology.ts";

/**
 * Implements `vedette service install`: writes and enables a systemd unit that starts the cluster at boot.
 * Prints the unit instead with `--print`, or if it cannot be installed. `--out` only writes the unit to a
 * directory.
 */
export async function runServiceInstallCommand({ io, options }: Invocation): Promise<number> {
  const { topology, owner } = loadTopologyKeepingRoot(options);
  const user = options.userUnit === true;
  const unit = getSystemdUnitName(topology);
  const text = renderSystemdUnit(topology, {
    node: process.execPath,
    vedette: resolvePackageFile("dist/vedette.js"),
    path: [...new Set(listRequiredBinaries(topology, owner).map((binary) => dirname(binary)))],
    user: user ? null : getServiceUser(topology, owner),
  });
  if (options.out !== undefined) {
    io.out(
      `wrote ${writeSystemdUnit(topology, { directory: resolve(options.out), user }, unit, text)}; the unit was not enabled in systemd`,
    );
    return 0;
  }
  const location: SystemdUnitLocation = { directory: user ? getUserUnitDir() : SYSTEM_UNIT_DIR, user };
  const blocker = options.print ? null : findInstallBlocker(user);
  if (options.print || blocker !== null) {
    printUnit(io, location, unit, text, blocker);
    return 0;
  }
  const file = writeSystemdUnit(topology, location, unit, text);
  await enableSystemdUnit(location, unit);
  io.out(`wrote ${file} and enabled it: the cluster will start at boot`);
  io.out(`No process was started. ${formatStartHint(location, unit)}`);
  return 0;
}

/** Implements `vedette service uninstall`: disables and deletes the cluster's system unit or user unit. */
export async function runServiceUninstallCommand(invocation: Invocation): Promise<number> {
  const { topology } = loadTopologyKeepingRoot(invocation.options);
  const locations = [
    { directory: SYSTEM_UNIT_DIR, user: false },
    { directory: getUserUnitDir(), user: true },
  ];
  const host = { locations, hasSystemd: hasSystemd(), isRoot: isRoot() };
  const sudoNote =
    isRoot() && process.env["SUDO_USER"] !== undefined
      ? "\nIf you also installed a user unit, run this command again without sudo."
      : "";
  const noUnitText = `cluster ${topology.name} has no systemd unit in ${locations.map(({ directory }) => directory).join(" or ")}${sudoNote}`;
  return runOperationInCli(invocation, { topology }, uninstallServiceOperation, host, {
    plan: ({ commands }) => {
      if (commands.length === 0) return invocation.options.dryRun === true ? noUnitText : "";
      const lines = commands.map((command) => `  ${command.map(shellQuoteIfNeeded).join(" ")}`);
      return ["plan for service uninstall:", ...lines].join("\n");
    },
    result: ({ deleted }) =>
      deleted.length === 0
        ? noUnitText
        : `deleted ${deleted.join(" and ")}\nNo process was stopped and no data was deleted. To stop the cluster, run ${formatAdvice(vedette`down`)}.${sudoNote}`,
  });
}

/**
 * Returns the paths of the binaries that `up` runs. The unit needs their directories, because systemd's
 * default PATH is minimal.
 */
function listRequiredBinaries(topology: Topology, clusterOwner: number | undefined): string[] {
  switch (topology.runtime) {
    case "docker":
      return [requireBinary("docker", process.env)];
    case "local":
    case "hosts":
    case "kubernetes": {
      // The owner's binaries are not trusted for root, which only needs their paths. The unit checks them
      // when it runs as the owner.
      const { server, cli } = requireRedisBinaries(
        topology,
        clusterOwner !== undefined && topology.binaries !== null
          ? { PATH: [topology.binaries, process.env["PATH"]].join(delimiter) }
          : getEnvWithBinariesPath(topology),
      );
      return [server, cli];
    }
  }
}

/** Returns why a systemd unit cannot be installed on this host, or null if it can. */
function findInstallBlocker(user: boolean): string | null {
  if (!hasSystemd()) return "this host does not run systemd";
  return user || isRoot() ? null : "installing a system unit requires root";
}

/** Prints the unit to stdout, so that it can be redirected, and the installation instructions to stderr. */
function printUnit(
  io: Io,
  location: SystemdUnitLocation,
  unit: string,
  text: string,
  blocker: string | null,
): void {
  io.out(text);
  const sudo = location.user || isRoot() ? "" : "sudo ";
  const ownCommand = [process.execPath, resolvePackageFile("dist/vedette.js"), ...process.argv.slice(2)].map(
    shellQuoteIfNeeded,
  );
  const printCommand = [...ownCommand.filter((word) => word !== "--print"), "--print"].join(" ");
  io.log(
    blocker === null
      ? "The unit was not installed. To install it, run:"
      : `The unit was not installed: ${blocker}. To install it manually, run:`,
  );
  if (location.user) io.log(`  mkdir -p ${shellQuoteIfNeeded(location.directory)}`);
  io.log(
    `  ${printCommand} 2>/dev/null | ${sudo}tee ${shellQuoteIfNeeded(join(location.directory, unit))} >/dev/null`,
  );
  for (const command of getEnableSystemdUnitCommands(location, unit)) io.log(`  ${sudo}${command.join(" ")}`);
  io.log(formatStartHint(location, unit));
}

function formatStartHint({ user }: SystemdUnitLocation, unit: string): string {
  const start = user ? `systemctl --user start ${unit}` : `${isRoot() ? "" : "sudo "}systemctl start ${unit}`;
  const linger = user
    ? " To start the unit at boot instead of at your first login, run `loginctl enable-linger`."
    : "";
  return `Run \`${start}\` to start the cluster. Processes that are already running stay outside the unit and are not stopped in order when the host shuts down; ${formatAdvice(vedette`doctor`)} lists them and shows how to move them into the unit.${linger}`;
}

function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/**
 * Returns the user that the unit runs as: the owner of the cluster's state, even when installing with sudo.
 * Running as root would create files that the owner can no longer use.
 */
function getServiceUser({ stateDir }: Topology, clusterOwner: number | undefined): string {
  const owner = clusterOwner ?? statSync(stateDir, { throwIfNoEntry: false })?.uid;
  if (owner === undefined) return process.env["SUDO_USER"] || userInfo().username;
  if (owner === process.getuid?.()) return userInfo().username;
  try {
    return execFileSync("id", ["-un", String(owner)], { encoding: "utf8" }).trim();
  } catch (cause) {
    throw new UsageError(
      `writing the systemd unit: no user account exists for UID ${owner}, which owns this cluster`,
      {
        cause,
      },
    );
  }
}
