import { Readable } from "node:stream";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { ALERTMANAGER_USER } from "../../render/monitoring/monitoring-args.ts";
import { readBoundedText } from "../../base/bounded-text.ts";
import type { AlertChannelKind } from "../../config/settings/monitoring-settings.ts";

const REQUEST_TIMEOUT_MS = 5_000;
/** Limits the response size, because another program may be listening on Alertmanager's port. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;

/** Alertmanager's delivery counters for all channels of one kind, since it started. */
export interface NotificationCounters {
  attempted: number;
  failed: number;
  /** Number of notifications that Alertmanager has stopped retrying. */
  abandoned: number;
}

export type NotificationCountersByKind = Partial<Record<AlertChannelKind, NotificationCounters>>;

/**
 * A client for the cluster's Alertmanager. Its methods throw `VedetteError` if Alertmanager is unreachable or
 * returns an error.
 */
export class AlertmanagerApi {
  constructor(
    readonly url: string,
    private readonly password: string,
  ) {}

  async fetchCounters(): Promise<NotificationCountersByKind> {
    return parseNotificationCounters(await this.request("/metrics"));
  }

  /** Returns true if Alertmanager has received an alert with this label value. */
  async hasAlert(label: string, value: string): Promise<boolean> {
    return (
      (await this.request(`/api/v2/alerts?filter=${encodeURIComponent(`${label}="${value}"`)}`)).trim() !==
      "[]"
    );
  }

  private async request(path: string): Promise<string> {
    const action = `querying Alertmanager at ${this.url}`;
    try {
      const credentials = Buffer.from(`${ALERTMANAGER_USER}:${this.password}`).toString("base64");
      const response = await fetch(`${this.url}${path}`, {
        headers: { authorization: `Basic ${credentials}` },
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      });
      const body = await readBoundedText(Readable.from(response.body ?? []), MAX_RESPONSE_BYTES);
      if (response.ok) return body;
      throw new VedetteError(`the server returned HTTP ${response.status} ${body.trim().slice(0, 200)}`);
    } catch (cause) {
      throw new VedetteError(`${action}: ${describeError(cause)}`, {
        cause,
        next: advise`run ${START_PROCESSES}, then check with ${vedette`status`} that Alertmanager is running`,
      });
    }
  }
}

const COUNTER_BY_METRIC: Record<string, keyof NotificationCounters> = {
  notification_requests_total: "attempted",
  notification_requests_failed_total: "failed",
  notifications_failed_total: "abandoned",
};

/**
 * Parses the notification counters from Alertmanager's `/metrics` output. Sums the series of each kind,
 * because newer versions also label them by reason and receiver.
 */
export function parseNotificationCounters(metrics: string): NotificationCountersByKind {
  const countersByKind: NotificationCountersByKind = {};
  for (const [, name = "", kind = "", value] of metrics.matchAll(
    /^alertmanager_(\w+)\{(?:[^}]*,)?integration="(\w+)"[^}]*\} (\S+)$/gm,
  )) {
    const counter = COUNTER_BY_METRIC[name];
    if (counter === undefined) continue;
    const counters = (countersByKind[kind] ??= { attempted: 0, failed: 0, abandoned: 0 });
    counters[counter] += Number(value);
  }
  return countersByKind;
}
