import type { Gauge } from "prom-client";
import { findMemoryCulprits, labelMemoryCulprit } from "../../cluster/resources/memory-culprits.ts";
import {
  forecastMsUntilFull,
  getMasterMemory,
  isNearlyFull,
  mayNameMissingKeys,
  splitMemory,
} from "../../cluster/resources/memory-usage.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { formatRoughDuration } from "../../base/durations.ts";

export type CreateGauge = <L extends string>(
  name: string,
  help: string,
  labelNames: readonly L[],
) => Gauge<L>;

/** Bounds the number of series. */
const MAX_GROUPS = 10;

/** The supervisor's metrics about what uses the master's memory. Labels have only the fixed parts of key names. */
export class MemoryMetrics {
  private readonly parts: Gauge<"part">;
  private readonly groups: Gauge<"database" | "type" | "pattern">;
  private readonly censusTime: Gauge<"complete">;
  private readonly untilFull: Gauge<"node">;
  private readonly culprits: Gauge<"rank" | "culprit" | "grew_in">;

  constructor(createGauge: CreateGauge) {
    this.parts = createGauge(
      "memory_part_bytes",
      "The master's used memory, divided into parts that add up",
      ["part"],
    );
    this.groups = createGauge(
      "key_group_bytes",
      `Size of each of the ${MAX_GROUPS} largest groups of keys in the last key census`,
      ["database", "type", "pattern"],
    );
    this.censusTime = createGauge("key_census_timestamp_seconds", "Time of the last key census", [
      "complete",
    ]);
    this.untilFull = createGauge(
      "memory_until_full_seconds",
      "Time until the master reaches maxmemory; absent unless its memory grows steadily",
      ["node"],
    );
    this.culprits = createGauge(
      "memory_culprit_bytes",
      "While the memory is nearly full or filling up, the size of each main cause, or its growth in the period `grew_in`",
      ["rank", "culprit", "grew_in"],
    );
  }

  record(snapshot: Snapshot): void {
    for (const gauge of [this.parts, this.groups, this.censusTime, this.untilFull, this.culprits])
      gauge.reset();
    const census = snapshot.keyCensus ?? null;
    if (census !== null)
      this.censusTime.set({ complete: String(census.stopReason === null) }, census.time / 1000);
    const memory = getMasterMemory(snapshot);
    if (census !== null && (memory === null || !mayNameMissingKeys(memory, census)))
      for (const { database, type, pattern, bytes } of census.groups.slice(0, MAX_GROUPS))
        this.groups.set({ database, type, pattern }, bytes);
    if (memory === null) return;
    for (const [part, bytes] of Object.entries(splitMemory(memory, census))) this.parts.set({ part }, bytes);
    const msUntilFull = forecastMsUntilFull(snapshot);
    if (msUntilFull !== null) this.untilFull.set({ node: memory.node }, Math.round(msUntilFull / 1000));
    if (msUntilFull === null && !isNearlyFull(memory)) return;
    for (const [index, culprit] of findMemoryCulprits(snapshot).entries()) {
      const { growth, bytes } = culprit;
      const period = growth === null ? "" : formatRoughDuration(growth.ms);
      this.culprits.set(
        { rank: index + 1, culprit: labelMemoryCulprit(culprit), grew_in: period },
        growth?.bytes ?? bytes,
      );
    }
  }
}
