import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { waitForCompleteAof } from "../../../src/engine/actions/persist-before-stop.ts";
import { reconfigureNodes } from "../../../src/engine/actions/reconfigure.ts";
import {
  crashHost,
  expectKeysEverywhere,
  listCopies,
  MASTER,
  REPLICA,
  runOrFail,
  startCluster,
  waitForObservation,
} from "../../support/faults/host-crash.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

function setAppendOnly({ dir }: LiveCluster, value: string): LiveCluster {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(/appendonly: \w+/, `appendonly: ${value}`));
  return LiveCluster.open(dir);
}

it.each([
  { from: "yes", to: "no", changed: REPLICA, final: "no" },
  { from: "yes", to: "no", changed: REPLICA, final: "yes" },
  { from: "no", to: "yes", changed: MASTER, final: "yes" },
])(
  "converges to appendonly $final after a host crash, when only $changed had changed from $from to $to",
  async ({ from, to, changed, final }) => {
    const original = await startCluster(
      `redis: { port: BASE, replicas: 2, config: { appendonly: ${from} } }\n`,
    );
    const edited = setAppendOnly(original, to);
    await reconfigureNodes(edited.ctx, [changed]);
    await waitForCompleteAof(edited.ctx, changed, new AbortController().signal);
    await waitForObservation(edited, MASTER);
    await crashHost(original);

    const cluster = setAppendOnly(edited, final);
    await runOrFail(cluster, "up");
    await expectKeysEverywhere(cluster, 100);
    for (const id of cluster.listDataNodeIds()) {
      expect(await cluster.call(id, "CONFIG", "GET", "appendonly"), id).toEqual(["appendonly", final]);
      expect(await cluster.runtime.config.getPendingChanges(id)).toEqual([]);
    }
    for (const each of [edited, cluster]) each.disconnect();
  },
);

it("starts empty after a host crash without persistence, although a rolling restart has saved the data", async () => {
  const cluster = await startCluster(
    'redis: { port: BASE, replicas: 2, config: { appendonly: no, save: "" } }\n',
  );
  await runOrFail(cluster, "restart", "--yes");
  await expectKeysEverywhere(cluster, 100);
  await cluster.call(await cluster.getMaster(), "DEL", "first:1");
  await crashHost(cluster);
  await runOrFail(cluster, "up");
  await expectKeysEverywhere(cluster, 0);
  expect(await listCopies(cluster)).toContainEqual(expect.objectContaining({ node: MASTER, format: "rdb" }));
});
