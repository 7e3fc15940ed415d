import { expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { resetSentinels } from "../../../src/features/failover/reset-sentinels.ts";
import { requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { ExternalServer, waitForText } from "../../support/servers/external-deployment.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";

it("reports an outside replica of the master as an error until it is attached to a replica", async () => {
  const cluster = await LiveCluster.createAndStart(`${NO_AUTH_YAML}durability: confirmed`);
  onTestFinished(() => cluster.destroy());
  const attachReplica = async (id: string, ...lines: string[]) => {
    const { host, port } = requireNode(cluster.topology, id);
    const config = [`replicaof ${host} ${port}`, "replica-priority 0", ...lines];
    const replica = await ExternalServer.start(null, config);
    await waitForText(() => cluster.call(id, "INFO", "replication"), `port=${replica.port},state=online`);
    return replica;
  };
  const listErrors = async () =>
    evaluateFindings(cluster.topology, await cluster.waitForConvergence()).filter(
      ({ severity }) => severity === "error",
    );
  const countAcknowledgments = async () => {
    const [, count] = await withNodeConnection(
      cluster.ctx,
      await cluster.getMaster(),
      (redis) =>
        redis.callPipelined([
          ["INCR", "counter"],
          ["WAIT", 3, 2_000],
        ]),
      10_000,
    );
    return count;
  };

  for (const announced of ["no", "yes"]) {
    const direct = await attachReplica("redis-master", `replica-announced ${announced}`);
    await waitForText(countAcknowledgments, "3");
    expect(await listErrors()).toMatchObject([
      { code: "FOREIGN_REPLICA", message: expect.stringContaining(direct.name) },
    ]);
    await direct.stop();
  }

  // Follows "Replicas outside the cluster" in docs/concepts/guarantees.md.
  await resetSentinels(cluster.ctx, { all: true, spacingMs: 0 });
  const chained = await attachReplica("redis-slave-1");
  expect(await countAcknowledgments()).toBe(2);
  expect(await listErrors()).toEqual([]);
  const switchOver = (to: string) =>
    waitForText(
      async () => (await runVedetteInProcess(cluster.dir, "switchover", "--to", to, "--yes")).code === 0,
      "true",
    );
  await switchOver("redis-slave-2");
  expect(await listErrors()).toEqual([]);
  expect(await countAcknowledgments()).toBe(2);
  await waitForText(
    () => chained.call("GET", "counter"),
    String(await cluster.call("redis-slave-2", "GET", "counter")),
  );

  await switchOver("redis-slave-1");
  await waitForText(countAcknowledgments, "3");
  expect(await listErrors()).toMatchObject([{ code: "FOREIGN_REPLICA" }]);
});
