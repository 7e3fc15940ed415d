import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { reserveTestPorts } from "../../../test/support/live-cluster.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { startPrometheusMetricsPublisher } from "./metrics-task.ts";

const parseTestTopology = (text: string) =>
  parseTopology(text, "/nowhere/vedette.yaml", "vedette.yaml").topology;

it("keeps running and logs one error if metrics collection keeps failing", async () => {
  const topology = parseTestTopology(`monitoring: { supervisor: { port: ${await reserveTestPorts(1)} } }`);
  const history = createMemoryStore().followHistory();
  const messages: string[] = [];
  const task = await startPrometheusMetricsPublisher(
    topology,
    createMemoryStore({ followHistory: () => history }),
    false,
    (line) => messages.push(line),
  );
  if (task === null) throw new Error("expected monitoring to be enabled");
  const observeOnce = () => setImmediate(task.onObservation(buildDefaultCluster().snapshot));
  try {
    await observeOnce();
    expect(messages).toEqual([]);
    history.readNew = () => Promise.reject(new Error("input/output error"));
    await observeOnce();
    await observeOnce();
    expect(messages).toEqual(["could not update the supervisor metrics: input/output error"]);
  } finally {
    task.close();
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
