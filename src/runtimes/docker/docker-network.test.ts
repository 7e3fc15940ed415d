import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { removeStaleNetworkResources, findNetworkRecreationBlockers } from "./docker-network.ts";

/** Creates a fake engine in which the cluster's network has the given subnet and containers. */
function createFakeEngine(subnet: string, ...names: string[]) {
  const requests: string[] = [];
  const containers = Object.fromEntries(names.map((Name, i) => [i, { Name }]));
  return {
    requests,
    json: async (method: string): Promise<unknown> => {
      requests.push(method);
      return {
        Id: "n",
        Name: "redis-network",
        IPAM: { Config: [{ Subnet: subnet }] },
        Containers: containers,
      };
    },
  };
}

const { topology: localTopology } = buildDefaultCluster();
const topology = { ...localTopology, runtime: "docker" as const };
const [SAME_SUBNET, NARROWER_SUBNET] = ["172.28.0.0/24", "172.28.0.0/25"];

it("reports an application container as a blocker only if the network must be recreated", async () => {
  expect(await findNetworkRecreationBlockers(createFakeEngine(SAME_SUBNET, "app"), topology, [])).toEqual([]);
  expect(
    await findNetworkRecreationBlockers(createFakeEngine(NARROWER_SUBNET, "app"), localTopology, []),
  ).toEqual([]);
  expect(await findNetworkRecreationBlockers(createFakeEngine(NARROWER_SUBNET, "app"), topology, [])).toEqual(
    [expect.stringContaining("docker network disconnect redis-network app")],
  );
});

it("keeps a matching network, and removes a mismatched one unless a container runs in it", async () => {
  for (const [engine, methods] of [
    [createFakeEngine(SAME_SUBNET), ["GET"]],
    [createFakeEngine(NARROWER_SUBNET), ["GET", "DELETE"]],
  ] as const) {
    await removeStaleNetworkResources(engine, topology, []);
    expect(engine.requests).toEqual(methods);
  }
  const busy = createFakeEngine(NARROWER_SUBNET, "redis-master");
  await expect(removeStaleNetworkResources(busy, topology, [])).rejects.toThrow(
    /recreating network \S+ for subnet 172.28.0.0\/24: the network is still in use by redis-master/,
  );
  expect(busy.requests).toEqual(["GET"]);
});
