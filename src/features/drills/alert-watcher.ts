import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollUntil } from "../../base/clock.ts";
import { describeError } from "../../base/errors.ts";
import { getAlertPendingDurationMs, getScrapeIntervalMs } from "../../render/monitoring/rule-timing.ts";
import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import { fetchClusterAlerts, requirePrometheus, type ActiveAlert } from "../monitoring/prometheus-api.ts";
import type { Context } from "../../engine/context.ts";
import type { DrillAlertStatus } from "./drill-results.ts";
import { formatSeconds } from "../../base/units.ts";

/**
 * Alerts that evaluate a window of several minutes and so can fire after the fault is over. The others fire
 * only while it lasts.
 */
const WINDOWED_ALERTS: ReadonlySet<AlertName> = new Set([
  "RedisFailoverHappened",
  "RedisFailoverStorm",
  "RedisNodeRestarted",
  "RedisFullResyncs",
  "RedisReplicaLinkFlapping",
  "RedisClientsRejected",
]);
/**
 * The extra time allowed for an alert, as scrape intervals plus a fixed margin. Prometheus scrapes, evaluates
 * rules and reports alerts at separate moments.
 */
const MARGIN_SCRAPES = 3;
const MARGIN_MS = 2_000;
/**
 * How long to wait for an alert from the previous drill to clear, in ms. With normal intervals it stays
 * active too long to wait for.
 */
const ALERT_CLEAR_TIMEOUT_MS = 8_000;

/** Watches for the alert that a drill's scenario expects. */
export class DrillAlertWatcher {
  /** Alert instances that were active before the fault, and so are not evidence of it. */
  private readonly preexisting = new Set<string>();
  private firedAt: number | null = null;

  private constructor(
    private readonly ctx: Context,
    private readonly alert: AlertName,
    /** Why the alert cannot be checked; null if it can. */
    private unavailableReason: string | null,
    private readonly onFire: (text: string) => void,
  ) {}

  /**
   * Creates a watcher, or returns null if no alert is expected. Waits briefly for active instances of the
   * alert to clear, and ignores those that remain.
   */
  static async create(
    ctx: Context,
    alert: AlertName | null,
    onFire: (text: string) => void,
    signal: AbortSignal,
  ): Promise<DrillAlertWatcher | null> {
    if (alert === null) return null;
    const watcher = new DrillAlertWatcher(
      ctx,
      alert,
      findUncheckableReason(alert, ctx.topology.monitoring),
      onFire,
    );
    if (watcher.unavailableReason !== null) return watcher;
    const { clock } = ctx;
    try {
      const isReady = async () =>
        (await watcher.listActiveInstances()).length === 0 && (await hasScrapedAllNodes(ctx));
      await pollUntil(isReady, { timeoutMs: ALERT_CLEAR_TIMEOUT_MS, intervalMs: 100, clock, signal });
      for (const instance of await watcher.listActiveInstances())
        watcher.preexisting.add(getAlertInstanceKey(instance));
    } catch (error) {
      watcher.unavailableReason = describeError(error);
    }
    return watcher;
  }

  /** Polls Prometheus until the alert fires or `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.pollUntilFired(Infinity, signal);
  }

  /** Waits until the alert fires, for as long as it may need from now. For a fault whose condition has just become true. */
  async waitUntilFired(signal: AbortSignal): Promise<void> {
    const { monitoring } = this.ctx.topology;
    const timeoutMs = getAlertDelayMs(this.alert, monitoring) + getMarginMs(monitoring);
    await this.pollUntilFired(stretchTimeout(timeoutMs), signal);
  }

  /** Returns whether the alert fired. Waits first if it may still fire. */
  async waitForResult(
    { firstFaultAt, healedAt }: { firstFaultAt: number; healedAt: number },
    signal: AbortSignal,
  ): Promise<DrillAlertStatus> {
    const { clock, topology, report } = this.ctx;
    const needsMs = getAlertDelayMs(this.alert, topology.monitoring);
    const lastedMs = WINDOWED_ALERTS.has(this.alert) ? Infinity : healedAt - firstFaultAt;
    const remainingMs = firstFaultAt + needsMs + getMarginMs(topology.monitoring) - clock.monotonic();
    if (this.firedAt === null && this.unavailableReason === null && remainingMs > 0)
      report(`waiting for alert ${this.alert} (up to ${Math.ceil(remainingMs / 1000)} s)`);
    await this.pollUntilFired(Math.max(0, remainingMs), signal);
    signal.throwIfAborted();
    const name = this.alert;
    if (this.firedAt !== null)
      return { name, state: "fired", afterMs: Math.round(this.firedAt - firstFaultAt) };
    const reason = this.unavailableReason ?? this.findInconclusiveReason(lastedMs, needsMs);
    return reason === null ? { name, state: "not-fired", needsMs } : { name, state: "unknown", reason };
  }

  private findInconclusiveReason(lastedMs: number, needsMs: number): string | null {
    if (this.preexisting.size > 0) return "the alert was already active when the drill started";
    if (lastedMs >= needsMs + getMarginMs(this.ctx.topology.monitoring)) return null;
    return `the fault lasted ${formatSeconds(lastedMs)}, but the alert needs ${formatSeconds(needsMs)} plus a few scrape intervals to fire`;
  }

  private async pollUntilFired(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { clock, topology } = this.ctx;
    if (findUncheckableReason(this.alert, topology.monitoring) !== null) return;
    const intervalMs = Math.max(100, getScrapeMs(topology.monitoring) / 5);
    await pollUntil(() => this.checkFired(), { timeoutMs, intervalMs, clock, signal });
  }

  private async checkFired(): Promise<boolean> {
    if (this.firedAt !== null) return true;
    try {
      const all = await this.listActiveInstances();
      this.unavailableReason = null;
      if (
        !all.some(
          (instance) => instance.state === "firing" && !this.preexisting.has(getAlertInstanceKey(instance)),
        )
      )
        return false;
      this.firedAt = this.ctx.clock.monotonic();
      this.onFire(`alert ${this.alert} fired`);
      return true;
    } catch (error) {
      this.unavailableReason = describeError(error);
      return false;
    }
  }

  private async listActiveInstances(): Promise<ActiveAlert[]> {
    return (await fetchClusterAlerts(this.ctx)).filter(({ name }) => name === this.alert);
  }
}

/** Returns true if Prometheus has observed every node long enough to detect a restart. */
async function hasScrapedAllNodes(ctx: Context): Promise<boolean> {
  const { topology } = ctx;
  const query = `count(redis_uptime_in_seconds{job="redis", cluster="${topology.name}"} >= 2)`;
  return (await (await requirePrometheus(ctx)).query(query))[0]?.value === topology.redis.nodes.length;
}

/** Returns a key that identifies an alert instance by its labels and activation time. */
function getAlertInstanceKey({ labels, activeAt }: ActiveAlert): string {
  return JSON.stringify([labels, activeAt]);
}

function findUncheckableReason(alert: AlertName, monitoring: MonitoringSettings | null): string | null {
  if (monitoring === null || monitoring.prometheus === null)
    return "Prometheus is not enabled for this cluster";
  return monitoring.alerts[alert] === null ? "the alert is disabled in vedette.yaml" : null;
}

/** Returns how long a fault must last for the alert to fire with the configured intervals, in ms. */
function getAlertDelayMs(alert: AlertName, monitoring: MonitoringSettings | null): number {
  const settings = monitoring?.alerts[alert];
  if (monitoring === null || settings == null) return 0;
  const thresholdMs = alert === "RedisReplicaUnresponsive" ? (settings.threshold ?? 0) * 1000 : 0;
  return getAlertPendingDurationMs(monitoring, settings.forMs) + thresholdMs;
}

function getMarginMs(monitoring: MonitoringSettings | null): number {
  return MARGIN_SCRAPES * getScrapeMs(monitoring) + MARGIN_MS;
}

function getScrapeMs(monitoring: MonitoringSettings | null): number {
  return monitoring === null ? 0 : getScrapeIntervalMs(monitoring);
}
