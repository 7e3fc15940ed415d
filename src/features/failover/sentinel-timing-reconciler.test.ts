import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../../test/support/fakes/fake-lease.ts";
import { buildHostsSnapshot } from "../../../test/support/fixtures/hosts-snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { findSentinelWithClockSetBack, SentinelTimingReconciler } from "./sentinel-timing-reconciler.ts";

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
    findSetBackNode((it) => it.sentinels(2).sentinel("starved", { lastPingReplyMs: 60_000 })),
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

it("restarts a Sentinel whose clock was set back only from its own host", async () => {
  const { topology, snapshot } = buildHostsSnapshot();
  const sentinels = snapshot.sentinels.with(1, { ...snapshot.sentinels[1]!, ...CLOCK_SET_BACK });
  const restarts: string[] = [];
  for (const localHost of ["a", "b", "c"]) {
    const runtime = {
      stateDirectory: { acquireLease: async () => createFakeLease() },
      control: {
        stop: async () => {},
        start: async (node: string) => restarts.push(`${node} by ${localHost}`),
      },
    };
    const ctx = { topology: { ...topology, localHost }, runtime, report: () => {} } as unknown as Context;
    const reconciler = new SentinelTimingReconciler(ctx);
    await reconciler.restartIfClockSetBack({ ...snapshot, sentinels });
  }
  expect(restarts).toEqual(["redis-sentinel-b by b"]);
});
