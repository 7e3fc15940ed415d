import type { Gauge } from "prom-client";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { isSourceArchiving } from "../../cluster/standby/standby-status.ts";
import type { CreateGauge } from "./memory-metrics.ts";

/**
 * The supervisor's metrics about a standby. Each has a label, because a gauge without one is exported as 0 before the first
 * observation.
 */
export class StandbyMetrics {
  private readonly isStandby: Gauge<"source">;
  private readonly completeUntil: Gauge<"source">;
  private readonly isArchiving: Gauge<"source">;

  constructor(createGauge: CreateGauge) {
    this.isStandby = createGauge(
      "standby",
      "1 if the cluster is a standby of `source`, 0 if it is an ordinary cluster",
      ["source"],
    );
    this.completeUntil = createGauge(
      "standby_complete_until_timestamp_seconds",
      "Time up to which a standby has all writes of its source, by the source's clock",
      ["source"],
    );
    this.isArchiving = createGauge(
      "standby_source_archiving",
      "1 if a standby's source is archiving, 0 if it has stopped, and absent while that is unknown",
      ["source"],
    );
  }

  record({ standby, observedAt }: Snapshot): void {
    for (const gauge of [this.isStandby, this.completeUntil, this.isArchiving]) gauge.reset();
    const labels = { source: standby?.source ?? "" };
    this.isStandby.set(labels, Number(standby !== undefined));
    if (standby === undefined) return;
    const until = standby.progress?.completeUntil ?? null;
    if (until !== null) this.completeUntil.set(labels, until / 1000);
    const isArchiving = isSourceArchiving(standby, observedAt);
    if (isArchiving !== null) this.isArchiving.set(labels, Number(isArchiving));
  }
}
