import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { reserveTestPorts } from "../../../test/support/live-cluster.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { startPrometheusMetricsPublisher } from "./metrics-task.ts";
import { runTasks } from "../../../test/support/fakes/supervisor-tasks.ts";

const parseTestTopology = (text: string) =>
  parseTopology(text, "/nowhere/vedette.yaml", "vedette.yaml").topology;

it("exports the observation and fails the run if the history cannot be read", async () => {
  const topology = parseTestTopology(`monitoring: { supervisor: { port: ${await reserveTestPorts(1)} } }`);
  const history = createMemoryStore().followHistory();
  const publisher = await startPrometheusMetricsPublisher(
    topology,
    createMemoryStore({ followHistory: () => history }),
    false,
    () => {},
  );
  if (publisher === null) throw new Error("expected monitoring to be enabled");
  const { snapshot } = buildDefaultCluster();
  try {
    await runTasks(publisher.tasks, snapshot);
    history.readNew = () => Promise.reject(new Error("input/output error"));
    await expect(runTasks(publisher.tasks, { ...snapshot, epoch: 7 })).rejects.toThrow("input/output error");
    expect(await publisher.metrics.registry.metrics()).toContain("vedette_config_epoch 7");
  } finally {
    for (const task of publisher.tasks) task.close?.();
  }
});

it("returns null if monitoring is off", async () => {
  expect(
    await startPrometheusMetricsPublisher(
      parseTestTopology("monitoring: off"),
      createMemoryStore(),
      false,
      () => {},
    ),
  ).toBeNull();
});
