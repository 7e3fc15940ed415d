import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import { MasterWatch } from "./master-watch.ts";

const master = (pid: number | null) => [
  { node: "redis-master", pid, state: pid === null ? "stopped" : "running" } as NodeProcess,
];

/** Of a master that was seen well. Whatever reacts to its end comes no further than to the store. */
function watching(): MasterWatch {
  const { topology, snapshot } = seedCluster();
  const store = { operation: () => Promise.reject(new Error("reacting")) };
  const watch = new MasterWatch({ topology, runtime: { store } } as unknown as Context);
  watch.note(snapshot, master(7));
  return watch;
}

it("does not react while the master has its process: silence is no evidence", async () => {
  expect(await watching().react(master(7), false)).toBeNull();
});

it("reacts to the end of that process once", async () => {
  const watch = watching();
  await expect(watch.react(master(null), false)).rejects.toThrow("reacting");
  expect(await watch.react(master(null), false)).toBeNull();
});
