import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { freemem } from "node:os";
import { readOpenFileLimit } from "../../base/file-limit.ts";
import { tryReadText } from "../../base/file-reads.ts";
import { computeFreeMemory } from "../../base/free-memory.ts";
import { BUILD } from "../../base/version.ts";
import { parseAutomaticRebootTime } from "../../cluster/advice/automatic-reboots.ts";
import type { HostFacts } from "../../cluster/status/diagnostic-data.ts";
import { isOnLocalHost, type Topology } from "../../config/topology.ts";
import { getServerDir } from "../../config/server-user.ts";
import { collectHostDiagnostics } from "../shared/os/kernel-settings.ts";
import type { ServerAccess } from "../local/server-access.ts";
import type { AgentApi } from "./agent-api.ts";
import { getHostTargetName } from "../../render/systemd/host-layout.ts";

const COMMAND_TIMEOUT_MS = 5_000;

/** Creates the agent's methods that describe this host. */
export function createHostFactsReader(topology: Topology, servers: ServerAccess): AgentApi["host"] {
  // Hash the file now: the agent keeps running with this content even if it is replaced.
  const configHash = hash("sha256", tryReadText(topology.file ?? "") ?? "").slice(0, 12);
  const node = topology.redis.nodes.find((each) => isOnLocalHost(topology, each));
  return {
    async getFacts() {
      const pid = node === undefined ? null : (await servers.processes.inspect(node.id)).pid;
      return {
        ...collectHostDiagnostics("/"),
        build: BUILD,
        configHash,
        fileLimit: pid === null ? null : await readOpenFileLimit(pid, "/"),
        disk: await servers.files.getDiskSpace(node?.dataDir ?? getServerDir(topology)),
        bootState: await readUnitFileState(getHostTargetName(topology.name)),
        ...(await readAutomaticRebootTime()),
        time: Date.now(),
      };
    },
    // The agent's cgroup is not that of the data node, so its limits do not apply.
    getFreeMemory: async (exiting) => computeFreeMemory(() => null, freemem(), exiting),
  };
}

/** Returns the output of `systemctl is-enabled`, or null if it is unavailable. */
async function readUnitFileState(unit: string): Promise<string | null> {
  if (!existsSync("/run/systemd/system")) return null;
  // With --root, systemctl reads the files itself. An unprivileged user would otherwise need D-Bus.
  const args = ["--root=/", "is-enabled", unit];
  return new Promise((resolve) => {
    // The exit code is 1 for a disabled unit.
    execFile("systemctl", args, { timeout: COMMAND_TIMEOUT_MS }, (_, stdout) =>
      resolve(stdout.trim() || null),
    );
  });
}

/** Reads when unattended-upgrades reboots this host. Omits the field if apt cannot tell. */
async function readAutomaticRebootTime(): Promise<Pick<HostFacts, "automaticRebootTime">> {
  // Its settings remain after the package is removed.
  if (!existsSync("/usr/bin/unattended-upgrade")) return { automaticRebootTime: null };
  return new Promise((resolve) => {
    execFile("apt-config", ["dump", "Unattended-Upgrade"], { timeout: COMMAND_TIMEOUT_MS }, (error, stdout) =>
      resolve(error === null ? { automaticRebootTime: parseAutomaticRebootTime(stdout) } : {}),
    );
  });
}
