import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { reserveTestPorts } from "../../../test/support/live-cluster.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { Reporter } from "../../base/reporter.ts";
import { startPrometheusMetricsPublisher } from "./metrics-task.ts";

it("reports a token file that cannot be created, and still serves this host", async () => {
  const port = await reserveTestPorts(1);
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-scrape-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  writeFileSync(join(stateDir, "metrics"), "");
  const { topology } = parseTestTopology(
    `security: { auth: acl, tls: off }\nmonitoring: { metricsBind: 0.0.0.0, supervisor: { port: ${port} } }`,
  );
  const report = vi.fn<Reporter>();
  const publisher = await startPrometheusMetricsPublisher(
    { ...topology, stateDir },
    createMemoryStore(),
    false,
    report,
  );
  onTestFinished(() => publisher?.tasks[0]?.close?.());
  await expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/metrics`)).status).toBe(200);
  expect(report).toHaveBeenCalledWith(
    expect.stringContaining("other hosts cannot scrape metrics"),
    expect.objectContaining({ level: "error" }),
  );
});
