import { until } from "../../clock.ts";
import { explain } from "../../errors.ts";
import { holdMs, scrapeEveryMs } from "../../render/rule-spans.ts";
import type { AlertName } from "../../topology/alerts.ts";
import type { Monitoring } from "../../topology/monitoring.ts";
import { clusterAlerts, prometheusOf, type FiringAlert } from "../monitoring/prometheus.ts";
import type { Context } from "../context.ts";
import type { AlertSeen } from "./record.ts";
import { showSeconds } from "../../topology/units.ts";

/** These look back over minutes, so that they fire when what they tell of is over; the others only while it lasts. */
const LOOK_BACK: ReadonlySet<AlertName> = new Set([
  "RedisFailoverHappened",
  "RedisFailoverStorm",
  "RedisNodeRestarted",
  "RedisFullResyncs",
  "RedisReplicaLinkFlapping",
  "RedisClientsRejected",
]);
/** Prometheus scrapes, works its rules out and tells of them, each at its own moment: scrapes, and ms. */
const SCRAPES = 3;
const SLACK_MS = 2_000;
/** An alert of the drill before may still fire; at an ordinary pace it goes on for longer than anybody would wait: ms. */
const QUIET_WITHIN_MS = 8_000;

/** Watches during a drill for the alert that its scenario names. */
export class AlertWatch {
  /** An alert that was active before the fault says nothing of it. */
  private readonly known = new Set<string>();
  private firedAt: number | null = null;

  private constructor(
    private readonly ctx: Context,
    private readonly alert: AlertName,
    /** Why nothing can be said of it. */
    private trouble: string | null,
    private readonly onFire: (text: string) => void,
  ) {}

  /** Null where there is nothing to watch for. What fires already, and goes on to fire, is remembered. */
  static async on(
    ctx: Context,
    alert: AlertName | null,
    onFire: (text: string) => void,
    signal: AbortSignal,
  ): Promise<AlertWatch | null> {
    if (alert === null) return null;
    const watch = new AlertWatch(ctx, alert, impossible(alert, ctx.topology.monitoring), onFire);
    if (watch.trouble !== null) return watch;
    const { clock } = ctx;
    try {
      const ready = async () => (await watch.mine()).length === 0 && (await knowsAll(ctx));
      await until(ready, { deadlineMs: QUIET_WITHIN_MS, everyMs: 100, clock, signal });
      for (const each of await watch.mine()) watch.known.add(identity(each));
    } catch (error) {
      watch.trouble = explain(error);
    }
    return watch;
  }

  /** Asks again and again until it fires or `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.look(Infinity, signal);
  }

  /** The outcome of the watch; waits for the alert where it is still to come. */
  async outcome(
    { zeroAt, healedAt }: { zeroAt: number; healedAt: number },
    signal: AbortSignal,
  ): Promise<AlertSeen> {
    const { clock, topology, report } = this.ctx;
    const needsMs = timeNeeded(this.alert, topology.monitoring);
    const lastedMs = LOOK_BACK.has(this.alert) ? Infinity : healedAt - zeroAt;
    const leftMs = zeroAt + needsMs + slackMs(topology.monitoring) - clock.monotonic();
    if (this.firedAt === null && this.trouble === null && leftMs > 0)
      report(`waiting for the alert ${this.alert}: ${Math.ceil(leftMs / 1000)} s at most`);
    await this.look(Math.max(0, leftMs), signal);
    signal.throwIfAborted();
    const name = this.alert;
    if (this.firedAt !== null) return { name, state: "fired", afterMs: Math.round(this.firedAt - zeroAt) };
    const why = this.trouble ?? this.excuse(lastedMs, needsMs);
    return why === null ? { name, state: "silent", needsMs } : { name, state: "unknown", why };
  }

  private excuse(lastedMs: number, needsMs: number): string | null {
    if (this.known.size > 0) return "it was active already when the drill began";
    if (lastedMs >= needsMs + slackMs(this.ctx.topology.monitoring)) return null;
    return `the fault lasted ${showSeconds(lastedMs)}, and the alert needs ${showSeconds(needsMs)} and some scrapes`;
  }

  private async look(deadlineMs: number, signal: AbortSignal): Promise<void> {
    const { clock, topology } = this.ctx;
    if (impossible(this.alert, topology.monitoring) !== null) return;
    const everyMs = Math.max(100, scrapeMs(topology.monitoring) / 5);
    await until(() => this.fires(), { deadlineMs, everyMs, clock, signal });
  }

  private async fires(): Promise<boolean> {
    if (this.firedAt !== null) return true;
    try {
      const all = await this.mine();
      this.trouble = null;
      if (!all.some((each) => each.state === "firing" && !this.known.has(identity(each)))) return false;
      this.firedAt = this.ctx.clock.monotonic();
      this.onFire(`the alert ${this.alert} fires`);
      return true;
    } catch (error) {
      this.trouble = explain(error);
      return false;
    }
  }

  private async mine(): Promise<FiringAlert[]> {
    return (await clusterAlerts(this.ctx)).filter(({ name }) => name === this.alert);
  }
}

/** Has Prometheus seen every node long enough to notice when it starts anew? */
async function knowsAll(ctx: Context): Promise<boolean> {
  const { topology } = ctx;
  const settled = `count(redis_uptime_in_seconds{job="redis", cluster="${topology.name}"} >= 2)`;
  return (await (await prometheusOf(ctx)).query(settled))[0]?.value === topology.redis.nodes.length;
}

/** The same alert on the same node since the same moment. */
function identity({ labels, activeAt }: FiringAlert): string {
  return JSON.stringify([labels, activeAt]);
}

function impossible(alert: AlertName, monitoring: Monitoring | null): string | null {
  if (monitoring === null || monitoring.prometheus === null) return "no Prometheus watches this cluster";
  return monitoring.alerts[alert] === null ? "it is switched off in vedette.yaml" : null;
}

/** How long a fault must last until the alert fires, at the topology's pace: ms. */
function timeNeeded(alert: AlertName, monitoring: Monitoring | null): number {
  const settings = monitoring?.alerts[alert];
  if (monitoring === null || settings == null) return 0;
  const silence = alert === "RedisReplicaSilent" ? (settings.threshold ?? 0) * 1000 : 0;
  return holdMs(monitoring, settings.forMs) + silence;
}

function slackMs(monitoring: Monitoring | null): number {
  return SCRAPES * scrapeMs(monitoring) + SLACK_MS;
}

function scrapeMs(monitoring: Monitoring | null): number {
  return monitoring === null ? 0 : scrapeEveryMs(monitoring);
}
