import { afterEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createUniformPasswords } from "../../../test/support/fixtures/security-fixtures.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import type { SentinelNode, Topology } from "../../config/topology.ts";
import { createContext } from "../../engine/context.ts";
import { probeAdvertisedAddresses } from "./advertised-addresses.ts";

const servers: FakeRedis[] = [];
afterEach(() => Promise.all(servers.splice(0).map((each) => each.stop())));

it("sends no password to an advertised address that is not in the topology", async () => {
  const received: string[] = [];
  const foreignServer = await FakeRedis.start((command) => {
    received.push(command);
    return "PONG";
  });
  const { host, port } = foreignServer.address;
  const entry = ["name", "x", "ip", host, "port", String(port), "flags", "slave"];
  const sentinel = await FakeRedis.start((command, [subcommand]) => {
    if (command === "AUTH") return "OK";
    return subcommand === "GET-MASTER-ADDR-BY-NAME"
      ? [host, String(port)]
      : subcommand === "REPLICAS"
        ? [entry]
        : [];
  });
  servers.push(foreignServer, sentinel);

  const { topology } = buildDefaultCluster();
  const pointAtFakeSentinel = (node: SentinelNode): SentinelNode => ({
    ...node,
    connectAddress: sentinel.address,
  });
  const [first, ...others] = topology.sentinel.nodes;
  const nodes = [pointAtFakeSentinel(first), ...others.map(pointAtFakeSentinel)];
  const testTopology = { ...topology, sentinel: { ...topology.sentinel, nodes } } as Topology;
  const secrets = { ...NO_SECRETS, passwords: createUniformPasswords("secret") };
  const { addresses } = await probeAdvertisedAddresses(createContext(testTopology, {} as Runtime, secrets));

  expect(addresses.map(({ role, error }) => [role, error])).toEqual([
    ["master", null],
    ["replica", null],
  ]);
  expect(received).toEqual(["PING", "PING"]);
});
