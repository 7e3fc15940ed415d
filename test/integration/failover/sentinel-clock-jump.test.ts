import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedFixture } from "../../support/shared-cluster.ts";
import { ShiftedClock } from "../../support/faults/shifted-clock.ts";

/** Sentinel settings with a TILT period that outlasts everything a test waits for during TILT. */
const SENTINEL_CONFIG =
  "sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms, tilt: 60s } }\n";

describe("setting the Sentinels' clock back", () => {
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
    evaluateFindings(cluster.topology, snapshot).filter(({ code }) => code === "SENTINEL_CLOCK_SET_BACK")
      .length;

  it("enters TILT after a jump of seconds, and a killed master resumes immediately without a failover", async () => {
    const oldMaster = await cluster.getMaster();
    const before = (await cluster.observe()).nodes.find(({ node }) => node === oldMaster);
    clock.setBack(3);
    const areAllInTilt = (snapshot: Snapshot) => snapshot.sentinels.every(({ tilt }) => tilt);
    await cluster.waitFor("all Sentinels are in TILT", areAllInTilt);
    await cluster.runtime.control.injectFault(oldMaster, "kill");
    const snapshot = await cluster.waitFor("the master accepts writes again", ({ nodes }) =>
      nodes.some(
        ({ node, role, fenced, runId }) =>
          node === oldMaster && role === "master" && !fenced && runId !== before?.runId,
      ),
    );
    expect(areAllInTilt(snapshot)).toBe(true);
    expect(await cluster.countMasterChanges()).toBe(0);
  });

  it("reports SENTINEL_CLOCK_SET_BACK after a jump of hours, and fails over a hung master once the supervisor has repaired it", async () => {
    await cluster.runtime.supervisor.stop(10_000);
    clock.setBack(7200);
    await cluster.waitFor(
      "all Sentinels have a clock finding",
      (snapshot) => countClockFindings(snapshot) === 3,
    );
    await clock.withClock(() => cluster.runtime.supervisor.start());
    await cluster.waitFor(
      "all Sentinels are repaired",
      (snapshot) => countClockFindings(snapshot) === 0 && snapshot.quorum.reachable === 3,
    );
    await cluster.waitForConvergence();
    const oldMaster = await cluster.getMaster();
    await cluster.runtime.control.injectFault(oldMaster, "hang");
    await cluster.waitForNewMaster(oldMaster);
  });
});
