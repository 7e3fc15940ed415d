import { getMasterMemory, GROWTH_VALID_MS } from "../../../cluster/resources/memory-usage.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import { MEMORY_GROWTH_RECORD } from "../../../state/memory-records.ts";
import { GROWTH_WINDOWS_MS, measureSteadyGrowth, type MemorySample } from "./steady-growth.ts";

const SAMPLE_INTERVAL_MS = 5_000;
const MAX_SAMPLES = Math.max(...GROWTH_WINDOWS_MS) / SAMPLE_INTERVAL_MS + 2;

/** Samples the master's memory, and records its growth while that would soon fill `maxmemory`. */
export class MemoryGrowthTask implements SupervisorTask {
  readonly name = "memory-growth";
  readonly timeoutMs = 30_000;
  /** They continue across a failover, because the new master has the same data. */
  private samples: MemorySample[] = [];
  private recordedAt = -Infinity;

  constructor(private readonly ctx: ObservingContext) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { clock, runtime } = this.ctx;
    const memory = getMasterMemory(snapshot);
    const at = clock.monotonic();
    if (memory === null || at - (this.samples.at(-1)?.at ?? -Infinity) < SAMPLE_INTERVAL_MS) return;
    const { usedBytes, maxBytes, overhead } = memory;
    // The backlog grows only until it has its size, and the other two do not count toward maxmemory.
    const bytes = usedBytes - overhead.backlog - overhead.replicas - overhead.aof;
    this.samples = [...this.samples.slice(-MAX_SAMPLES), { at, bytes }];
    if (usedBytes >= maxBytes || at - this.recordedAt < GROWTH_VALID_MS / 4) return;
    const bytesPerSecond = measureSteadyGrowth(this.samples, maxBytes - usedBytes);
    if (bytesPerSecond === null) return;
    this.recordedAt = at;
    const growth = { time: clock.now(), usedBytes, bytesPerSecond };
    await runtime.store.write(MEMORY_GROWTH_RECORD, growth, { synced: false });
  }
}
