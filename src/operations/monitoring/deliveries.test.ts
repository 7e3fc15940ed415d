import { describe, expect, it } from "vitest";
import type { Way, WayKind } from "../../topology/monitoring.ts";
import { attemptsIn, type Attempts } from "./alertmanager.ts";
import { closedKinds, deliveriesOf } from "./deliveries.ts";

const hook = (at: number): Way => ({ id: `webhook[${at}]`, kind: "webhook", name: `hook ${at}` });
const mail: Way = { id: "email[0]", kind: "email", name: "ops@example.com" };
const tried = (made: number, failed: number, givenUp: number): Attempts => ({ made, failed, givenUp });
const why = "no such host";

describe("a kind of ways to people", () => {
  const closed = (before: Attempts, now: Attempts, was: WayKind[] = [], ways = [hook(0)]) => [
    ...closedKinds(new Set(was), ways, { webhook: before }, { webhook: now }),
  ];
  const none = tried(0, 0, 0);

  it("is closed once a message was given up, and not while it is still tried", () => {
    expect(closed(none, tried(3, 3, 0))).toEqual([]);
    expect(closed(none, tried(9, 9, 1))).toEqual(["webhook"]);
  });

  it("stays so until one gets through, and while nothing is sent", () => {
    expect(closed(tried(9, 9, 1), tried(9, 9, 1), ["webhook"])).toEqual(["webhook"]);
    expect(closed(tried(9, 9, 1), tried(11, 10, 1), ["webhook"])).toEqual([]);
  });

  it("is closed also when only one of two fails, and when Alertmanager was started anew", () => {
    expect(closed(none, tried(9, 8, 1), [], [hook(0), hook(1)])).toEqual(["webhook"]);
    expect(closed(tried(90, 0, 0), tried(9, 9, 1))).toEqual(["webhook"]);
  });
});

describe("a message to everybody", () => {
  const states = (now: Attempts, failures: [string, boolean][], ways = [hook(0), hook(1)]) =>
    deliveriesOf(
      ways,
      { webhook: tried(5, 1, 1) },
      { webhook: now },
      new Map(failures.map(([id, final]) => [id, { why, final }])),
    ).map(({ state, why: told }) => (told === null ? state : `${state}: ${told}`));

  it("is open until it was handed over or given up, on each way", () => {
    expect(states(tried(5, 1, 1), [])).toEqual(["open", "open"]);
    expect(states(tried(7, 1, 1), [])).toEqual(["delivered", "delivered"]);
    expect(states(tried(7, 2, 1), [["webhook[1]", false]])).toEqual(["delivered", `open: ${why}`]);
    expect(states(tried(9, 4, 2), [["webhook[1]", true]])).toEqual(["delivered", `failed: ${why}`]);
    expect(states(tried(9, 5, 2), [["webhook[1]", true]])).toEqual(["open", `failed: ${why}`]);
  });

  it("is there when a later attempt got through", () => {
    expect(states(tried(8, 2, 1), [["webhook[1]", false]])).toEqual(["delivered", "delivered"]);
  });

  it("is judged by each kind for itself", () => {
    const found = deliveriesOf([hook(0), mail], {}, { webhook: tried(1, 0, 0) }, new Map());
    expect(found.map(({ state }) => state)).toEqual(["delivered", "open"]);
  });
});

it("Alertmanager's figures are those of old and new ones, over all reasons", () => {
  const figures = [
    "# HELP alertmanager_notifications_total x",
    'alertmanager_notifications_total{integration="webhook"} 3',
    'alertmanager_notification_requests_total{integration="webhook"} 7',
    'alertmanager_notification_requests_failed_total{integration="webhook"} 6',
    'alertmanager_notifications_failed_total{integration="webhook",reason="other"} 1',
    'alertmanager_notifications_failed_total{integration="webhook",reason="serverError"} 2',
    'alertmanager_notifications_failed_total{integration="pagerduty",reason="other"} 4',
  ];
  expect(attemptsIn(figures.join("\n"))).toEqual({ webhook: tried(7, 6, 3) });
});
