import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import {
  buildDefaultCluster,
  createAuxServiceStatus,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createLocalRuntime } from "../../runtimes/local/local-runtime.ts";
import { AlertDeliveryFailureMonitor } from "./alert-delivery-task.ts";

it("fails on an Alertmanager that is not listening only after `up` has ended", async () => {
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-alert-delivery-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const yaml = "monitoring: { alertmanager: { webhook: https://hooks.example.com/ } }";
  const topology = { ...parseTestTopology(yaml).topology, stateDir };
  const monitor = new AlertDeliveryFailureMonitor(
    topology,
    createLocalRuntime(topology, NO_SECRETS),
    () => undefined,
  );
  const duringUp = {
    ...buildDefaultCluster().operation("up").snapshot,
    auxServices: [createAuxServiceStatus({ kind: "alertmanager", url: "http://127.0.0.1:2" })],
  };
  await expect(monitor.run(duringUp)).resolves.toBeUndefined();
  await expect(monitor.run({ ...duringUp, operation: null })).rejects.toThrow("ECONNREFUSED");
});
