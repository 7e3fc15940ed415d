import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../clock.ts";
import { context, type Context } from "../operations/context.ts";
import { up } from "../operations/up.ts";
import { findProgram } from "../runtimes/local/companion-programs.ts";
import { claimPorts, type PortBlock } from "../runtimes/local/free-ports.ts";
import { LocalRuntime } from "../runtimes/local/local-runtime.ts";
import { makeSecrets, readSecrets } from "../runtimes/state/secrets.ts";
import { mountSmallDisk, TemporaryCluster } from "../runtimes/local/temporary-cluster.ts";
import { loadTopology } from "../topology/load.ts";
import type { Topology } from "../topology/model.ts";
import { sandboxPorts, sandboxTopology } from "../topology/sandbox.ts";

/** Room for each node's data where a full disk is practised: MB. */
const SMALL_DISK_MB = 64;

export interface Sandbox {
  ctx: Context;
  /** Every node's data is on a small file system of its own. */
  smallDisk: boolean;
  /** Ends every process and deletes everything. */
  end(): Promise<void>;
}

/**
 * Starts a throw-away copy of a cluster (the same topology, free ports, a temporary directory, a steward). Should this
 * process end without `end`, however that happens, the copy ends with it.
 */
export async function startSandbox(
  topology: Topology,
  wishes: { smallDisk: boolean },
  report: (line: string) => void,
): Promise<Sandbox> {
  if (topology.runtime !== "local") report("the copy runs as processes of this machine, not in containers");
  const dir = mkdtempSync(join(tmpdir(), "vedette-sandbox-"));
  let ports: PortBlock | null = null;
  let place: TemporaryCluster | null = null;
  try {
    const watched = canWatch(topology, report);
    ports = await claimPorts(sandboxPorts(topology, watched), systemClock.now());
    const ctx = await openCopy(topology, dir, { firstPort: ports.first, watched }, report);
    place = await TemporaryCluster.guard(dir, ports, ctx.runtime);
    const smallDisk = wishes.smallDisk && ctx.topology.redis.nodes.every(hasSmallDisk);
    await up(ctx, { force: null, steward: true });
    const made = place;
    return { ctx, smallDisk, end: () => made.end() };
  } catch (error) {
    if (place === null) {
      ports?.release();
      rmSync(dir, { recursive: true, force: true });
    } else await place.end();
    throw error;
  }
}

/** Without exporters and Prometheus the drills still run; they only cannot tell which alert fires. */
function canWatch({ monitoring }: Topology, report: (line: string) => void): boolean {
  if (monitoring?.prometheus == null) return false;
  for (const kind of ["exporter", "prometheus"] as const) {
    const found = findProgram(kind, process.env);
    if (!("missing" in found)) continue;
    report(`alerts are not practised: ${found.missing}`);
    return false;
  }
  return true;
}

async function openCopy(
  topology: Topology,
  dir: string,
  { firstPort, watched }: { firstPort: number; watched: boolean },
  report: (line: string) => void,
) {
  const file = join(dir, "vedette.yaml");
  const text = topology.file === null ? "" : readFileSync(topology.file, "utf8");
  writeFileSync(file, sandboxTopology(text, topology, firstPort, watched), { mode: 0o600 });
  const copy = loadTopology(file, dir).topology;
  await makeSecrets(copy, Date.now());
  const secrets = readSecrets(copy);
  const runtime = new LocalRuntime(copy, secrets);
  return { ...context(copy, runtime, secrets, report), runtime };
}

function hasSmallDisk({ dataDir }: { dataDir: string }): boolean {
  return mountSmallDisk(dataDir, SMALL_DISK_MB);
}
