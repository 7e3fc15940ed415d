import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { createProxyDiscoveryStrategy } from "./drill-writer.ts";

it("identifies the node behind the proxy by its announced address when all nodes use the same port", async () => {
  const { topology } = parseTestTopology("hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]");
  const proxy = { host: "10.0.0.1", port: 6400 };
  const call = async (command: string) =>
    command === "INFO" ? "tcp_port:6379\r\n" : ["replica-announce-ip", "10.0.0.2"];
  const strategy = createProxyDiscoveryStrategy(topology, proxy);
  expect(await strategy.identifyMaster({ call } as unknown as RedisConnection, proxy)).toEqual({
    host: "10.0.0.2",
    port: 6379,
  });
});
