import { describe, expect, it } from "vitest";
import type { AlertChannel, AlertChannelKind } from "../../config/settings/monitoring-settings.ts";
import { parseNotificationCounters, type NotificationCounters } from "./alertmanager-api.ts";
import { findFailingAlertChannelKinds, computeAlertChannelDeliveries } from "./alert-deliveries.ts";

const createWebhook = (index: number): AlertChannel => ({
  id: `webhook[${index}]`,
  kind: "webhook",
  name: `hook ${index}`,
});
const mail: AlertChannel = { id: "email[0]", kind: "email", name: "ops@example.com" };
const createCounters = (attempted: number, failed: number, abandoned: number): NotificationCounters => ({
  attempted,
  failed,
  abandoned,
});
const reason = "no such host";

describe("failing notification channel kinds", () => {
  const findFailing = (
    before: NotificationCounters,
    current: NotificationCounters,
    previouslyFailing: AlertChannelKind[] = [],
    channels = [createWebhook(0)],
  ) => [
    ...findFailingAlertChannelKinds(
      new Set(previouslyFailing),
      channels,
      { webhook: before },
      { webhook: current },
    ),
  ];
  const none = createCounters(0, 0, 0);

  it("reports a kind once a notification is abandoned, but not during retries", () => {
    expect(findFailing(none, createCounters(3, 3, 0))).toEqual([]);
    expect(findFailing(none, createCounters(9, 9, 1))).toEqual(["webhook"]);
  });

  it("keeps reporting a kind until a notification is delivered", () => {
    expect(findFailing(createCounters(9, 9, 1), createCounters(9, 9, 1), ["webhook"])).toEqual(["webhook"]);
    expect(findFailing(createCounters(9, 9, 1), createCounters(11, 10, 1), ["webhook"])).toEqual([]);
  });

  it("reports a kind if only one of two channels fails, and after an Alertmanager restart", () => {
    expect(findFailing(none, createCounters(9, 8, 1), [], [createWebhook(0), createWebhook(1)])).toEqual([
      "webhook",
    ]);
    expect(findFailing(createCounters(90, 0, 0), createCounters(9, 9, 1))).toEqual(["webhook"]);
  });
});

describe("delivery of a notification to all channels", () => {
  const getStates = (
    current: NotificationCounters,
    failures: [string, boolean][],
    channels = [createWebhook(0), createWebhook(1)],
  ) =>
    computeAlertChannelDeliveries(
      channels,
      { webhook: createCounters(5, 1, 1) },
      { webhook: current },
      new Map(failures.map(([id, final]) => [id, { reason, final }])),
    ).map(({ state, reason: failureReason }) =>
      failureReason === null ? state : `${state}: ${failureReason}`,
    );

  it("leaves each channel pending until the notification is delivered or abandoned", () => {
    expect(getStates(createCounters(5, 1, 1), [])).toEqual(["open", "open"]);
    expect(getStates(createCounters(7, 1, 1), [])).toEqual(["delivered", "delivered"]);
    expect(getStates(createCounters(7, 2, 1), [["webhook[1]", false]])).toEqual([
      "delivered",
      `open: ${reason}`,
    ]);
    expect(getStates(createCounters(9, 4, 2), [["webhook[1]", true]])).toEqual([
      "delivered",
      `failed: ${reason}`,
    ]);
    expect(getStates(createCounters(9, 5, 2), [["webhook[1]", true]])).toEqual(["open", `failed: ${reason}`]);
  });

  it("reports delivery if a retry succeeds", () => {
    expect(getStates(createCounters(8, 2, 1), [["webhook[1]", false]])).toEqual(["delivered", "delivered"]);
  });

  it("evaluates each kind of channel separately", () => {
    const deliveries = computeAlertChannelDeliveries(
      [createWebhook(0), mail],
      {},
      { webhook: createCounters(1, 0, 0) },
      new Map(),
    );
    expect(deliveries.map(({ state }) => state)).toEqual(["delivered", "open"]);
  });
});

it("parses the counters of old and new Alertmanager versions, summed over all reasons", () => {
  const metrics = [
    "# HELP alertmanager_notifications_total x",
    'alertmanager_notifications_total{integration="webhook"} 3',
    'alertmanager_notification_requests_total{integration="webhook"} 7',
    'alertmanager_notification_requests_failed_total{integration="webhook"} 6',
    'alertmanager_notifications_failed_total{integration="webhook",reason="other"} 1',
    'alertmanager_notifications_failed_total{integration="webhook",reason="serverError"} 2',
    'alertmanager_notifications_failed_total{integration="pagerduty",reason="other"} 4',
  ];
  expect(parseNotificationCounters(metrics.join("\n"))).toEqual({
    webhook: createCounters(7, 6, 3),
    pagerduty: createCounters(0, 0, 4),
  });
});
