import { expect, it, onTestFinished } from "vitest";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { waitForReplicasToCatchUp } from "./disaster-recovery-drill.ts";

it("writes before WAIT, which covers only the writes of its own connection", async () => {
  const commands: string[] = [];
  const server = await FakeRedis.start((command, args) => {
    commands.push([command, ...args].join(" "));
    return command === "WAIT" ? 2 : "OK";
  });
  onTestFinished(() => server.stop());
  const { topology } = parseTestTopology("redis: { replicas: 2 }");
  const master = Object.assign(topology.redis.nodes[0], { connectAddress: server.address });
  await waitForReplicasToCatchUp({ topology, access: NO_CREDENTIALS } as Context, master.id);
  expect(commands).toEqual([expect.stringMatching(/^SET vedette:/), expect.stringMatching(/^WAIT 2 /)]);
});
