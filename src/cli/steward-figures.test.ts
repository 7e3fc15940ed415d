import { setImmediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { freePorts } from "../../test/kit/live-cluster.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import { parseTopology } from "../topology/load.ts";
import { stewardFigures } from "./steward-figures.ts";

const topologyOf = (text: string) => parseTopology(text, "/nowhere/vedette.yaml", "vedette.yaml").topology;

it("lets the steward go on when its figures cannot be had, and says so once", async () => {
  const topology = topologyOf(`monitoring: { steward: { port: ${await freePorts(1)} } }`);
  const history = memoryStore().followHistory();
  const told: string[] = [];
  const figures = await stewardFigures(
    topology,
    memoryStore({ followHistory: () => history }),
    false,
    (line) => told.push(line),
  );
  if (figures === null) throw new Error("it is watched");
  const look = () => setImmediate(figures.looked(seedCluster().snapshot));
  try {
    await look();
    expect(told).toEqual([]);
    history.fresh = () => Promise.reject(new Error("input/output error"));
    await look();
    await look();
    expect(told).toEqual(["could not take its own figures: input/output error"]);
  } finally {
    figures.close();
  }
});

it("has none where nothing is to watch", async () => {
  expect(await stewardFigures(topologyOf("monitoring: off"), memoryStore(), false, () => {})).toBeNull();
});
