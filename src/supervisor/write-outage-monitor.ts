import { describeError } from "../base/errors.ts";
import {
  createUnknownWrites,
  evaluateDiscovery,
  evaluateFailover,
  type Availability,
  type WriteAvailability,
} from "../cluster/availability/availability.ts";
import { HEARTBEAT_INTERVAL_MS, MAX_PROBE_GAP_MS } from "../cluster/availability/recorded-availability.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ObservingContext } from "../engine/context.ts";
import { EndpointWatcher } from "../engine/endpoint-watcher.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../engine/supervisor-task.ts";
import { WakeableSleep } from "../engine/wakeable-sleep.ts";
import { AVAILABILITY_HEARTBEAT_RECORD, WRITE_OUTAGE_RECORD } from "../state/state-records.ts";
import { AvailabilityRecorder, type AvailabilityEvent } from "./availability-recorder.ts";
import { MasterWriteProbe } from "./master-write-probe.ts";

const PROBE_INTERVAL_MS = 500;
/** The probe interval while an outage is likely to end at any moment, in ms. */
const FAST_PROBE_INTERVAL_MS = 50;
/** How long a fast failover may take, in ms. Meanwhile the monitor does not block the event loop with disk writes. */
const FAST_FAILOVER_MS = 1_000;
/** The age (ms) at which an observation no longer answers whether discovery and failover work. */
const MAX_SNAPSHOT_AGE_MS = 10_000;

const STALE_ANSWER = { ok: null, reason: "the supervisor has no recent observation of the cluster" };

/**
 * Probes writes continuously, and records and publishes the three availability answers.
 *
 * It has its own loop, because the main loop's observations take seconds while nodes hang or a failover runs.
 */
export class WriteOutageMonitor implements SupervisorTask {
  readonly name = "write-outage";
  readonly timeoutMs = 30_000;
  private readonly stopped = new AbortController();
  private readonly recorder = new AvailabilityRecorder();
  private readonly probeSleep: WakeableSleep;
  private readonly errors: ErrorDeduplicator;
  /** The latest observation, and when it arrived (monotonic ms). */
  private latest: { snapshot: Snapshot; receivedAt: number } | null = null;
  private isStarted = false;
  private readonly unsavedEvents: AvailabilityEvent[] = [];
  /** The time of the last probe and the start of the current outage (Unix ms). */
  private probedAt: number | null = null;
  private failingSince: number | null = null;
  /** False if the outage may be older than `failingSince`, because no accepted write immediately preceded it. */
  private hasSeenOutageStart = false;
  private saved: { at: number; node: string | null } | null = null;

  /**
   * @param holdsLock returns false once the state directory was deleted, so that a write does not recreate it
   * @param onAvailability called after every probe
   */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly holdsLock: () => boolean,
    private readonly onAvailability: (availability: Availability) => void,
    private readonly probe: Pick<MasterWriteProbe, "probe" | "close"> = new MasterWriteProbe(ctx, () =>
      this.probeSleep.wake(),
    ),
    private readonly endpoints: Pick<EndpointWatcher, "poll" | "close"> = new EndpointWatcher(ctx),
  ) {
    this.probeSleep = new WakeableSleep(ctx.clock);
    this.errors = new ErrorDeduplicator((reason) =>
      ctx.report(`could not record availability: ${reason}`, { level: "error", task: this.name }),
    );
  }

  observe(snapshot: Snapshot): void {
    this.latest = { snapshot, receivedAt: this.ctx.clock.monotonic() };
  }

  /** Starts the probe loop after the first observation. */
  async run({ availabilityHeartbeat }: Snapshot): Promise<void> {
    if (this.isStarted) return;
    this.isStarted = true;
    const { periods = [] } = availabilityHeartbeat ?? {};
    this.recorder.continueAfter(periods);
    const cause = "the previous supervisor stopped probing";
    if (periods.length > 0)
      this.unsavedEvents.push({ time: this.ctx.clock.now(), kind: "availability", cause, periods });
    void this.probeUntilStopped();
  }

  close(): void {
    this.stopped.abort();
    this.probe.close();
    this.endpoints.close();
    if (this.holdsLock()) this.saveHeartbeat().catch((error) => this.errors.reportOnce(describeError(error)));
  }

  private async probeUntilStopped(): Promise<void> {
    const { clock } = this.ctx;
    const { signal } = this.stopped;
    while (!signal.aborted && this.latest !== null) {
      const { snapshot } = this.latest;
      const [startedAt, startTime] = [clock.monotonic(), clock.now()];
      const writes = await this.probe
        .probe(snapshot)
        .catch((error: unknown) => createUnknownWrites(null, describeError(error)));
      if (signal.aborted) return;
      // A write has failed since it was sent, but has succeeded only when the reply arrives.
      const at = writes.ok === false ? startTime : clock.now();
      this.record(at, writes, this.latest);
      const isNewOutage =
        this.failingSince !== null && Math.abs(clock.now() - this.failingSince) < FAST_FAILOVER_MS;
      if (!isNewOutage)
        await this.saveIfDue(at, writes).catch((error) => this.errors.reportOnce(describeError(error)));
      // An operation that starts the master must not finish before the probe has seen the master.
      const isStarting =
        writes.ok === false && snapshot.operation !== null && snapshot.operation.kind !== "drill";
      const intervalMs = isNewOutage || isStarting ? FAST_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS;
      await this.probeSleep.sleep(Math.max(1, startedAt + intervalMs - clock.monotonic()), signal);
    }
  }

  private record(
    at: number,
    writes: WriteAvailability,
    { snapshot, receivedAt }: { snapshot: Snapshot; receivedAt: number },
  ): void {
    const { topology, clock } = this.ctx;
    const isStale = clock.monotonic() - receivedAt > MAX_SNAPSHOT_AGE_MS;
    const hasProbeGap = this.probedAt === null || at - this.probedAt > MAX_PROBE_GAP_MS;
    this.hasSeenOutageStart =
      writes.ok === false ? this.hasSeenOutageStart && !hasProbeGap : writes.ok === true;
    this.probedAt = at;
    this.failingSince = writes.ok === false ? (this.failingSince ?? at) : null;
    const availability = {
      writes: {
        ...writes,
        since: this.getOutageStart(),
        endpoints: isStale ? [] : this.endpoints.poll(snapshot, writes),
      },
      discovery: isStale ? STALE_ANSWER : evaluateDiscovery(topology, snapshot),
      failover: isStale ? STALE_ANSWER : evaluateFailover(topology, snapshot),
    };
    this.onAvailability(availability);
    this.unsavedEvents.push(...this.recorder.record(at, availability, snapshot.nodes));
  }

  private getOutageStart(): number | null {
    return this.hasSeenOutageStart ? this.failingSince : null;
  }

  private async saveIfDue(at: number, { node }: WriteAvailability): Promise<void> {
    const { store } = this.ctx.runtime;
    const { saved, unsavedEvents } = this;
    const hasChanged = saved === null || unsavedEvents.length > 0;
    const isDue = hasChanged || saved.node !== node || at - saved.at >= HEARTBEAT_INTERVAL_MS;
    if (!isDue || !this.holdsLock()) return;
    await this.saveHeartbeat();
    for (const event of unsavedEvents.slice()) {
      await store.appendEvent({ ...event, by: "supervisor" });
      unsavedEvents.shift();
    }
    // On Kubernetes this is an API request, so it shares the rate limit of the events.
    if (hasChanged) {
      const since = this.getOutageStart();
      await store.write(WRITE_OUTAGE_RECORD, since === null ? null : { since }, { synced: false });
    }
    this.saved = { at, node };
    this.errors.reset();
  }

  /** Includes the periods of unsaved events, so that the next supervisor records them if this one exits now. */
  private async saveHeartbeat(): Promise<void> {
    if (this.probedAt === null) return;
    const periods = [
      ...this.unsavedEvents.flatMap((event) => event.periods ?? []),
      ...this.recorder.listOpenPeriods(),
    ];
    const heartbeat = { at: this.probedAt, periods };
    await this.ctx.runtime.store.write(AVAILABILITY_HEARTBEAT_RECORD, heartbeat, { synced: false });
  }
}
