import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/cluster-builder.ts";
import { findSentinelWithClockSetBack } from "./sentinel-timing-reconciler.ts";

const CLOCK_SET_BACK = { lastPingReplyMs: -7_200_000 };
const findSetBackNode = (build: (built: ReturnType<typeof createClusterBuilder>) => unknown) => {
  const built = createClusterBuilder().master("redis-master").replica("redis-slave-1");
  build(built);
  return findSentinelWithClockSetBack(built.snapshot)?.node ?? null;
};

it("selects one Sentinel whose clock was set back, unless another is down or the cluster is paused", () => {
  expect(findSetBackNode((it) => it.sentinels(3))).toBeNull();
  expect(findSetBackNode((it) => it.sentinels(1).sentinels(2, CLOCK_SET_BACK))).toBe("redis-sentinel-2");
  expect(
    findSetBackNode((it) => it.sentinels(2).sentinel("sends no PINGs", { lastPingReplyMs: 60_000 })),
  ).toBe("sends no PINGs");
  expect(
    findSetBackNode((it) =>
      it.sentinels(2).sentinel("asked", { lastPingReplyMs: 60_000, pendingPingMs: 59_000 }),
    ),
  ).toBeNull();
  const peers = [{ host: "10.0.0.2", port: 26379, up: true, ...CLOCK_SET_BACK }];
  expect(
    findSetBackNode((it) => it.sentinels(2).sentinel("has since switched masters", { peers })),
  ).not.toBeNull();
  expect(
    findSetBackNode((it) => it.sentinels(1, CLOCK_SET_BACK).sentinels(1).sentinelDown("redis-sentinel-3")),
  ).toBeNull();
  expect(findSetBackNode((it) => it.sentinels(3, CLOCK_SET_BACK).paused())).toBeNull();
});
