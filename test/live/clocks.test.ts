/** @module-tag extended */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { findings } from "../../src/cluster/findings.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { shared } from "../kit/shared-cluster.ts";
import { canShiftClocks, ShiftedClock } from "../kit/shifted-clock.ts";

/** TILT lasts for longer than anything that is awaited in it. */
const SENTINELS =
  "sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms, tilt: 60s } }\n";

describe.skipIf(!canShiftClocks())("where the Sentinels' clock is set back", () => {
  const place = shared(
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "vedette-clock-"));
      const clock = new ShiftedClock(dir);
      return {
        dir,
        clock,
        cluster: await clock.for(() => LiveCluster.started(SENTINELS, { steward: true })),
      };
    },
    async ({ dir, cluster }) => {
      await cluster.destroy();
      rmSync(dir, { recursive: true, force: true });
    },
  );
  let cluster: LiveCluster;
  let clock: ShiftedClock;
  beforeEach(async () => {
    ({ cluster, clock } = place());
    await cluster.settled();
  });

  const late = (now: Snapshot) =>
    findings(cluster.topology, now).filter(({ code }) => code === "SENTINEL_CLOCK").length;

  it("by seconds, they act on nothing for a while, and a master that ends comes back at once", async () => {
    const old = await cluster.master();
    const before = (await cluster.look()).nodes.find(({ node }) => node === old);
    clock.setBack(3);
    const tilted = (now: Snapshot) => now.sentinels.every(({ tilt }) => tilt);
    await cluster.eventually("all are in TILT", tilted);
    await cluster.runtime.fault(old, "kill");
    const now = await cluster.eventually("it takes writes again", ({ nodes }) =>
      nodes.some(
        ({ node, role, fenced, runId }) =>
          node === old && role === "master" && !fenced && runId !== before?.runId,
      ),
    );
    expect(tilted(now)).toBe(true);
    expect(await cluster.moves()).toBe(0);
  });

  it("by hours, they are told of, and replace a master that hangs all the same", async () => {
    await cluster.runtime.stopSteward(10_000);
    clock.setBack(7200);
    await cluster.eventually("all are told of", (now) => late(now) === 3);
    await clock.for(() => cluster.runtime.startSteward());
    await cluster.eventually("all are right", (now) => late(now) === 0 && now.quorum.reachable === 3);
    await cluster.settled();
    const old = await cluster.master();
    await cluster.runtime.fault(old, "hang");
    await cluster.movedFrom(old);
  });
});
