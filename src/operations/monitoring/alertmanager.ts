import { Readable } from "node:stream";
import { describeError, VedetteError } from "../../errors.ts";
import { ALERTMANAGER_USER } from "../../render/alertmanager.ts";
import { readBoundedText } from "../../runtimes/text-within.ts";
import type { AlertChannelKind } from "../../topology/monitoring.ts";

/** How long it may take to answer: ms. */
const REQUEST_TIMEOUT_MS = 5_000;
/** At its port somebody else may listen: bytes. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;

/** Alertmanager's attempts on all ways of one kind since it was started. */
export interface NotificationCounters {
  made: number;
  failed: number;
  /** Messages that it has given up. */
  givenUp: number;
}

export type NotificationCountersByKind = Partial<Record<AlertChannelKind, NotificationCounters>>;

/** Questions to the Alertmanager of a cluster. Throws VedetteError when it does not answer, or not as it should. */
export class AlertmanagerApi {
  constructor(
    readonly url: string,
    private readonly password: string,
  ) {}

  async fetchCounters(): Promise<NotificationCountersByKind> {
    return parseNotificationCounters(await this.request("/metrics"));
  }

  /** Whether it was told of an alert with this label. */
  async hasAlert(label: string, value: string): Promise<boolean> {
    return (
      (await this.request(`/api/v2/alerts?filter=${encodeURIComponent(`${label}="${value}"`)}`)).trim() !==
      "[]"
    );
  }

  private async request(path: string): Promise<string> {
    const action = `asking Alertmanager at ${this.url}`;
    try {
      const credentials = Buffer.from(`${ALERTMANAGER_USER}:${this.password}`).toString("base64");
      const response = await fetch(`${this.url}${path}`, {
        headers: { authorization: `Basic ${credentials}` },
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      });
      const body = await readBoundedText(Readable.from(response.body ?? []), MAX_RESPONSE_BYTES);
      if (response.ok) return body;
      throw new VedetteError(`it answers ${response.status} ${body.trim().slice(0, 200)}`);
    } catch (cause) {
      throw new VedetteError(`${action}: ${describeError(cause)}`, {
        cause,
        next: "vedette up, then vedette ps",
      });
    }
  }
}

const COUNTER_BY_METRIC: Record<string, keyof NotificationCounters> = {
  notification_requests_total: "made",
  notification_requests_failed_total: "failed",
  notifications_failed_total: "givenUp",
};

/** Newer ones count by reason and receiver, too. */
export function parseNotificationCounters(metrics: string): NotificationCountersByKind {
  const countersByKind: NotificationCountersByKind = {};
  for (const [, name = "", kind = "", value] of metrics.matchAll(
    /^alertmanager_(\w+)\{(?:[^}]*,)?integration="(webhook|email|slack)"[^}]*\} (\S+)$/gm,
  )) {
    const counter = COUNTER_BY_METRIC[name];
    if (counter === undefined) continue;
    const counters = (countersByKind[kind as AlertChannelKind] ??= { made: 0, failed: 0, givenUp: 0 });
    counters[counter] += Number(value);
  }
  return countersByKind;
}
