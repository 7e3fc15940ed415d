import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { clearNetwork, guestsInTheWay } from "./network.ts";

/** An engine whose network of the cluster has this subnet, with these containers in it. */
function engineWith(subnet: string, ...names: string[]) {
  const asked: string[] = [];
  const containers = Object.fromEntries(names.map((Name, i) => [i, { Name }]));
  return {
    asked,
    json: async (method: string): Promise<unknown> => {
      asked.push(method);
      return {
        Id: "n",
        Name: "redis-network",
        IPAM: { Config: [{ Subnet: subnet }] },
        Containers: containers,
      };
    },
  };
}

const { topology: plain } = seedCluster();
const topology = { ...plain, runtime: "docker" as const };
const [SAME, NARROWER] = ["172.28.0.0/24", "172.28.0.0/25"];

it("an application's container is in the way of a network that has to be made anew, and of no other", async () => {
  expect(await guestsInTheWay(engineWith(SAME, "app"), topology, [])).toEqual([]);
  expect(await guestsInTheWay(engineWith(NARROWER, "app"), plain, [])).toEqual([]);
  expect(await guestsInTheWay(engineWith(NARROWER, "app"), topology, [])).toEqual([
    expect.stringContaining("docker network disconnect redis-network app"),
  ]);
});

it("a network that is as it should be stays, another one goes, unless somebody runs in it", async () => {
  for (const [engine, methods] of [
    [engineWith(SAME), ["GET"]],
    [engineWith(NARROWER), ["GET", "DELETE"]],
  ] as const) {
    await clearNetwork(engine, topology, []);
    expect(engine.asked).toEqual(methods);
  }
  const busy = engineWith(NARROWER, "redis-master");
  await expect(clearNetwork(busy, topology, [])).rejects.toThrow(/anew for 172.28.0.0\/24: redis-master run/);
  expect(busy.asked).toEqual(["GET"]);
});
