import type { NotificationFailure } from "../../runtimes/logs/deliveries.ts";
import type { AlertChannel, AlertChannelKind } from "../../topology/monitoring.ts";
import type { NotificationCounters, NotificationCountersByKind } from "./alertmanager.ts";

const ZERO_COUNTERS: NotificationCounters = { made: 0, failed: 0, givenUp: 0 };

/** The attempts made on ways of a kind between two looks. Alertmanager counts anew when it is started. */
function diffCounters(
  before: NotificationCountersByKind,
  current: NotificationCountersByKind,
  kind: AlertChannelKind,
) {
  const latest = current[kind] ?? ZERO_COUNTERS;
  const previous = before[kind] ?? ZERO_COUNTERS;
  const baseline = latest.made < previous.made ? ZERO_COUNTERS : previous;
  return {
    delivered: latest.made - latest.failed - (baseline.made - baseline.failed),
    abandoned: latest.givenUp - baseline.givenUp,
  };
}

/**
 * The kinds of ways on which messages are given up. Only a message that was handed over shows that a way is open again: with none
 * since the last look, nothing has changed.
 *
 * @param closed the same at the last look
 */
export function findFailingChannelKinds(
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

/** The outcome of one message to everybody, on one way. */
export type ChannelDelivery = AlertChannel & {
  state: "delivered" | "failed" | "open";
  reason: string | null;
};

/** Alertmanager counts by kind what it hands over, and its log has by way what it does not. */
export function computeChannelDeliveries(
  channels: readonly AlertChannel[],
  before: NotificationCountersByKind,
  current: NotificationCountersByKind,
  failures: ReadonlyMap<string, NotificationFailure>,
): ChannelDelivery[] {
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

export function toDeliveriesJson(cluster: string, deliveries: readonly ChannelDelivery[]) {
  return {
    schema: 1,
    cluster,
    ways: deliveries.map(({ id, name, state, reason }) => ({
      id,
      name,
      delivered: state === "delivered",
      why: reason,
    })),
  };
}
