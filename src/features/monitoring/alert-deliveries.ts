import type { JsonHeader } from "../../base/json-header.ts";
import type { AlertNotificationFailure } from "../../runtimes/shared/logs/notification-failures.ts";
import type { AlertChannel, AlertChannelKind } from "../../config/settings/monitoring-settings.ts";
import type { NotificationCounters, NotificationCountersByKind } from "./alertmanager-api.ts";

const ZERO_COUNTERS: NotificationCounters = { attempted: 0, failed: 0, abandoned: 0 };

/**
 * Returns the notifications delivered and abandoned on one kind of channel between two samples. Accounts for
 * the counter reset when Alertmanager restarts.
 */
function diffCounters(
  before: NotificationCountersByKind,
  current: NotificationCountersByKind,
  kind: AlertChannelKind,
) {
  const latest = current[kind] ?? ZERO_COUNTERS;
  const previous = before[kind] ?? ZERO_COUNTERS;
  const baseline = latest.attempted < previous.attempted ? ZERO_COUNTERS : previous;
  return {
    delivered: latest.attempted - latest.failed - (baseline.attempted - baseline.failed),
    abandoned: latest.abandoned - baseline.abandoned,
  };
}

/**
 * Returns the kinds of notification channel on which Alertmanager is abandoning notifications. Only a
 * successful delivery clears the failure; without any notification since the last sample, the state is
 * unchanged.
 *
 * @param previouslyFailing the result for the previous sample
 */
export function findFailingAlertChannelKinds(
  previouslyFailing: ReadonlySet<AlertChannelKind>,
  channels: readonly AlertChannel[],
  before: NotificationCountersByKind,
  current: NotificationCountersByKind,
): Set<AlertChannelKind> {
  const kinds = new Set(channels.map(({ kind }) => kind));
  return new Set(
    [...kinds].filter((kind) => {
      const { delivered, abandoned } = diffCounters(before, current, kind);
      if (delivered >= channels.filter((each) => each.kind === kind).length) return false;
      return abandoned > 0 || previouslyFailing.has(kind);
    }),
  );
}

/** The delivery state, on one channel, of a notification that is sent to all channels. */
export type AlertChannelDelivery = AlertChannel & {
  state: "delivered" | "failed" | "open";
  reason: string | null;
};

/**
 * Determines the delivery state of a notification on each channel. Combines Alertmanager's counters, which
 * report successes per kind of channel, with its log, which reports failures per channel.
 */
export function computeAlertChannelDeliveries(
  channels: readonly AlertChannel[],
  before: NotificationCountersByKind,
  current: NotificationCountersByKind,
  failures: ReadonlyMap<string, AlertNotificationFailure>,
): AlertChannelDelivery[] {
  return channels.map((channel) => {
    const sameKind = channels.filter(({ kind }) => kind === channel.kind);
    const failingCount = sameKind.filter(({ id }) => failures.has(id)).length;
    const { delivered } = diffCounters(before, current, channel.kind);
    const failure = failures.get(channel.id);
    const isDelivered = delivered >= sameKind.length - (failure === undefined ? failingCount : 0);
    if (isDelivered) return { ...channel, state: "delivered", reason: null };
    return {
      ...channel,
      state: failure?.final === true ? "failed" : "open",
      reason: failure?.reason ?? null,
    };
  });
}

/** The output of `vedette alerts --test --json`. */
export interface AlertDeliveriesJson extends JsonHeader {
  receivers: {
    /** The receiver's ID in Alertmanager's log, such as `webhook[0]`. */
    id: string;
    name: string;
    delivered: boolean;
    /** Why the delivery failed. Null after a success or a timeout. */
    reason: string | null;
  }[];
}

/** Returns the results of a test alert in the form for `--json`. */
export function toAlertDeliveriesJson(
  cluster: string,
  deliveries: readonly AlertChannelDelivery[],
): AlertDeliveriesJson {
  return {
    schema: 1,
    cluster,
    receivers: deliveries.map(({ id, name, state, reason }) => ({
      id,
      name,
      delivered: state === "delivered",
      reason,
    })),
  };
}
