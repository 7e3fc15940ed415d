import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../base/clock.ts";
import { createContext, type Context } from "../../engine/context.ts";
import { bringClusterUp } from "../lifecycle/up.ts";
import { findAuxServiceBinary } from "../../runtimes/local/aux-service-binaries.ts";
import { reservePorts, type PortBlock } from "../../runtimes/local/port-reservation.ts";
import { createLocalRuntime } from "../../runtimes/local/local-runtime.ts";
import { ensureSecrets, readSecrets } from "../../runtimes/control-plane/secrets/cluster-secrets.ts";
import { mountSmallTmpfs, TemporaryCluster } from "../../runtimes/local/temporary-cluster.ts";
import { loadTopology } from "../../config/load-topology.ts";
import { formatLocalHostSuffix, type Topology } from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { countSandboxPorts, renderSandboxConfig } from "../../config/sandbox-config.ts";
import { readUserText } from "../../base/user-files.ts";

/** The size of each node's file system in the disk-full drill, in MB. */
const SMALL_DISK_MB = 64;

export interface DrillSandbox {
  ctx: Context;
  /** True if each node's data is on its own small file system. */
  smallDisk: boolean;
  /** Stops all processes and deletes the sandbox. */
  destroy(): Promise<void>;
}

/**
 * Starts a temporary copy of a cluster: the same topology on free ports, in a temporary directory, with a
 * supervisor. The copy is destroyed when this process exits for any reason, even if `DrillSandbox.destroy`
 * was not called.
 */
export async function startDrillSandbox(
  topology: Topology,
  options: { smallDisk: boolean },
  report: (line: string) => void,
): Promise<DrillSandbox> {
  if (RUNTIME_TRAITS[topology.runtime].usesImages)
    report("the sandbox cluster runs as local processes on this host, not in containers");
  else if (RUNTIME_TRAITS[topology.runtime].spansHosts)
    report(`the sandbox cluster runs all its nodes${formatLocalHostSuffix(topology)}`);
  const dir = mkdtempSync(join(tmpdir(), "vedette-sandbox-"));
  let ports: PortBlock | null = null;
  let tempCluster: TemporaryCluster | null = null;
  try {
    const monitored = canMonitor(topology, report);
    ports = await reservePorts(countSandboxPorts(topology, monitored), systemClock.now());
    const ctx = await createSandboxContext(topology, dir, { firstPort: ports.first, monitored }, report);
    tempCluster = await TemporaryCluster.createWithReaper(dir, ports, ctx);
    const smallDisk = options.smallDisk && ctx.topology.redis.nodes.every(tryMountSmallDisk);
    await bringClusterUp(ctx, { force: null, supervisor: true });
    const created = tempCluster;
    return { ctx, smallDisk, destroy: () => created.destroy() };
  } catch (error) {
    if (tempCluster === null) {
      ports?.release();
      rmSync(dir, { recursive: true, force: true });
    } else await tempCluster.destroy();
    throw error;
  }
}

/**
 * Returns true if the sandbox can run exporters and Prometheus. Without them the drills still run, but cannot
 * report which alerts fire.
 */
function canMonitor({ monitoring }: Topology, report: (line: string) => void): boolean {
  if (monitoring?.prometheus == null) return false;
  for (const kind of ["exporter", "prometheus"] as const) {
    const binary = findAuxServiceBinary(kind, process.env);
    if (!("missing" in binary)) continue;
    report(`alerts will not be tested: ${binary.missing}`);
    return false;
  }
  return true;
}

async function createSandboxContext(
  topology: Topology,
  dir: string,
  { firstPort, monitored }: { firstPort: number; monitored: boolean },
  report: (line: string) => void,
) {
  const file = join(dir, "vedette.yaml");
  const text = topology.file === null ? "" : readUserText(topology.file);
  writeFileSync(file, renderSandboxConfig(text, topology, firstPort, monitored), { mode: 0o600 });
  const copy = loadTopology(file, dir).topology;
  await ensureSecrets(copy, Date.now());
  const secrets = readSecrets(copy);
  const runtime = createLocalRuntime(copy, secrets);
  return { ...createContext(copy, runtime, secrets, report), runtime };
}

function tryMountSmallDisk({ dataDir }: { dataDir: string }): boolean {
  return mountSmallTmpfs(dataDir, SMALL_DISK_MB);
}
