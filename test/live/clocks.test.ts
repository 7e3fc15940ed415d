/** @module-tag extended */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { evaluateFindings } from "../../src/cluster/findings.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { useSharedFixture } from "../kit/shared-cluster.ts";
import { canShiftClocks, ShiftedClock } from "../kit/shifted-clock.ts";

/** TILT lasts for longer than anything that is awaited in it. */
const SENTINEL_CONFIG =
  "sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms, tilt: 60s } }\n";

describe.skipIf(!canShiftClocks())("where the Sentinels' clock is set back", () => {
  const getFixture = useSharedFixture(
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "vedette-clock-"));
      const clock = new ShiftedClock(dir);
      return {
        dir,
        clock,
        cluster: await clock.withClock(() =>
          LiveCluster.createAndStart(SENTINEL_CONFIG, { supervisor: true }),
        ),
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
    ({ cluster, clock } = getFixture());
    await cluster.waitForConvergence();
  });

  const countClockFindings = (snapshot: Snapshot) =>
    evaluateFindings(cluster.topology, snapshot).filter(({ code }) => code === "SENTINEL_CLOCK").length;

  it("by seconds, they act on nothing for a while, and a master that ends comes back at once", async () => {
    const oldMaster = await cluster.getMaster();
    const before = (await cluster.observe()).nodes.find(({ node }) => node === oldMaster);
    clock.setBack(3);
    const areAllInTilt = (snapshot: Snapshot) => snapshot.sentinels.every(({ tilt }) => tilt);
    await cluster.waitFor("all are in TILT", areAllInTilt);
    await cluster.runtime.injectFault(oldMaster, "kill");
    const snapshot = await cluster.waitFor("it takes writes again", ({ nodes }) =>
      nodes.some(
        ({ node, role, fenced, runId }) =>
          node === oldMaster && role === "master" && !fenced && runId !== before?.runId,
      ),
    );
    expect(areAllInTilt(snapshot)).toBe(true);
    expect(await cluster.countMasterChanges()).toBe(0);
  });

  it("by hours, they are told of, and replace a master that hangs all the same", async () => {
    await cluster.runtime.stopSupervisor(10_000);
    clock.setBack(7200);
    await cluster.waitFor("all are told of", (snapshot) => countClockFindings(snapshot) === 3);
    await clock.withClock(() => cluster.runtime.startSupervisor());
    await cluster.waitFor(
      "all are right",
      (snapshot) => countClockFindings(snapshot) === 0 && snapshot.quorum.reachable === 3,
    );
    await cluster.waitForConvergence();
    const oldMaster = await cluster.getMaster();
    await cluster.runtime.injectFault(oldMaster, "hang");
    await cluster.waitForNewMaster(oldMaster);
  });
});
