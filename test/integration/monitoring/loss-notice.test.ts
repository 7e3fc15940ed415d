import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import {
  crashHost,
  MASTER,
  runOrFail,
  waitForObservation,
  writeKeys,
} from "../../support/faults/host-crash.ts";
import { createMonitoredCluster, waitForAlertsToResolve } from "../../support/clusters/monitored-cluster.ts";
import { startWebhookSink } from "../../support/fakes/notification-sinks.ts";

it("sends one notification for a power cut, with the key counts and the command that compares a copy", async () => {
  const hook = await startWebhookSink();
  const monitoring = `alertmanager: { port: PORT, webhook: "http://127.0.0.1:${hook.port}/" }, alerts: { VedetteLossUnknown: { for: 5m } }`;
  const cluster = await createMonitoredCluster(0.05, monitoring);
  onTestFinished(async () => {
    await cluster.destroy();
    hook.close();
  });
  await cluster.up();
  await writeKeys(cluster, "first", 100);
  for (const id of cluster.listDataNodeIds()) await waitForObservation(cluster, id);
  await crashHost(cluster);
  writeFileSync(join(getStatePaths(cluster.topology).redis(MASTER), "boot-id"), "earlier-boot\n");
  await cluster.up({ supervisor: true });

  const listNotices = () =>
    hook.received.filter((body) => body.includes("VedetteLossUnknown")).map((body) => JSON.parse(body));
  await expect.poll(listNotices, { timeout: 90_000 }).toHaveLength(1);
  expect(listNotices()[0].alerts).toMatchObject([
    {
      labels: { severity: "info" },
      annotations: {
        summary: expect.stringMatching(
          /lost power .* had about 100 keys .* Next: run `?vedette restore \S+-copy-\S+ --keys '\*' --dry-run/,
        ),
      },
    },
  ]);
  await runOrFail(cluster, "acknowledge", "--all", "--reason", "compared");
  await waitForAlertsToResolve(cluster, ["VedetteLossUnknown"]);
  await systemClock.sleep(10_000); // allow-sleep: three group intervals, in which no second notification may arrive
  expect(listNotices()).toHaveLength(1);
  expect(hook.received.join()).not.toContain("VedetteWritesDropped");
});
