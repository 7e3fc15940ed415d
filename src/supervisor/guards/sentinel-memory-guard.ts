import type { ObservingContext } from "../../engine/context.ts";
import type { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * Memory above which a Sentinel counts as overloaded, in bytes. A Sentinel uses about 20 MB, plus up to 256
 * MB for clients (`maxmemory-clients`).
 */
const MAX_SENTINEL_MEMORY_BYTES = 512 * 1024 * 1024;

/**
 * Records an overload for each Sentinel that uses too much memory.
 *
 * Channel names can be megabytes long, are not counted as client memory (`getClientMemoryUsage`), and are not
 * limited by any setting.
 */
export class SentinelMemoryGuard implements SupervisorTask {
  readonly name = "sentinel-memory";
  readonly timeoutMs = 30_000;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly overloads: ApplicationOverloadRecorder,
  ) {}

  async run(): Promise<void> {
    const { runtime, topology } = this.ctx;
    if (topology.security.auth !== "acl") return;
    const sentinels = topology.sentinel.nodes.map(({ id }) => id);
    await runTaskOnNodesConcurrently(sentinels, async (id) => {
      const memoryBytes = (await runtime.processMonitor?.getUsage(id))?.memoryBytes ?? 0;
      if (memoryBytes > MAX_SENTINEL_MEMORY_BYTES) await this.overloads.record("sentinel-memory", id);
    });
  }
}
