import { writeFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { listHistoryFiles, type HistoryEvent } from "../../../src/state/history-file.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";

const EVENT_INTERVAL_MS = 10_000;
/** Together about 20 MB, which is the size of the two history files just before a rotation. */
const EVENT_COUNT = 150_000;

it("serves its pages with a full history, also while the master is down", async () => {
  const port = await reserveTestPorts(1);
  const cluster = await LiveCluster.createAndStart(
    `security: { auth: off }\nconsole: { port: ${port} }\nredis: { port: BASE, replicas: 0 }\nsentinel: { port: SENTINELS, count: 1 }\n`,
  );
  onTestFinished(() => cluster.destroy());
  const now = Date.now();
  const events = Array.from({ length: EVENT_COUNT }, (_, index): HistoryEvent => ({
    time: now - (EVENT_COUNT - index) * EVENT_INTERVAL_MS,
    kind: index % 2 === 0 ? "node-down" : "node-up",
    node: "redis-master",
    cause: `the process ${index} was killed by SIGKILL`,
    by: "supervisor",
  }));
  const [rotated = ""] = listHistoryFiles(getStatePaths(cluster.topology).history);
  writeFileSync(rotated, events.map((event) => `${JSON.stringify(event)}\n`).join(""));
  await cluster.runtime.control.injectFault("redis-master", "kill");
  // No supervisor runs, so a console that ran out of memory stays down.
  for (const path of ["/?range=31d", "/events?range=31d", "/metrics", "/report", "/api/history"])
    await expect
      .poll(async () => (await fetch(`http://127.0.0.1:${port}${path}`)).status, { timeout: 30_000 })
      .toBe(200);
  expect((await fetch(`http://127.0.0.1:${port}/readiness`)).status).toBe(503);
});
