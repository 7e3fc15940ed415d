import { beforeEach, expect, it } from "vitest";
import type { toAvailabilityJson } from "../../../src/features/history/write-gaps.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

type RecordedAvailability = ReturnType<typeof toAvailabilityJson>;

const getCluster = useSharedCluster(() => LiveCluster.createAndStart("", { supervisor: true }));

let startedAt: string;
beforeEach(async () => {
  await getCluster().waitForConvergence();
  startedAt = new Date().toISOString();
  await waitUntilWritable();
});

/** Waits until the availability that was recorded since the start of the test meets a condition. */
function waitForRecord(description: string, matches: (recorded: RecordedAvailability) => boolean) {
  const read = async () => {
    const { out } = await runVedetteInProcess(getCluster().dir, "history", "--json", "--since", startedAt);
    const { availability } = JSON.parse(out) as { availability: RecordedAvailability };
    return matches(availability) ? availability : null;
  };
  return waitFor(description, read, { timeoutMs: 40_000, intervalMs: 250 });
}

function waitUntilWritable() {
  const now = new Date().toISOString();
  return waitForRecord("a later successful write", ({ periods }) =>
    periods.writes.some(({ state, until }) => state === "ok" && until > now),
  );
}

it("records a crash of the master as one outage", async () => {
  const master = await getCluster().getMaster();
  await getCluster().runtime.control.injectFault(master, "kill");
  await getCluster().waitForNewMaster(master);
  expect((await waitUntilWritable()).gaps).toMatchObject([{ node: master, cause: "down" }]);
});

it("records the time without a supervisor as unknown", async () => {
  await getCluster().runtime.supervisor.kill();
  const killedAt = new Date().toISOString();
  await getCluster().runtime.supervisor.start();
  const { periods } = await waitUntilWritable();
  expect(periods.writes.find(({ from, until }) => from <= killedAt && until > killedAt)?.state).toBe(
    "unknown",
  );
});
