import { describe, expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import type { AdvertisedAddressReport, AdvertisedAddressProbe } from "./advertised-addresses.ts";
import { resolveClientAddresses } from "./connect-info.ts";

const { topology } = parseTopology(
  "runtime: docker\nredis: { replicas: 1 }\n",
  "/vedette.yaml",
  "vedette.yaml",
);
const [master, replica] = topology.redis.nodes.map(({ id, host, port, connectAddress }) => ({
  id,
  host,
  port,
  connectAddress,
}));
if (master === undefined || replica === undefined) throw new Error("expected two nodes");

const createAddressStatus = (
  { host, port }: typeof master,
  overrides: Partial<AdvertisedAddressProbe>,
): AdvertisedAddressProbe => ({
  host,
  port,
  role: "master",
  advertisedBy: ["redis-sentinel-1"],
  error: null,
  fallbackAddress: null,
  ...overrides,
});
const createSentinelResults = (error: string | null): AdvertisedAddressReport["sentinels"] =>
  topology.sentinel.nodes.map(() => ({ error }));

describe("client addresses", () => {
  it("uses the advertised addresses if they are reachable from this host", () => {
    const addresses = [createAddressStatus(replica, {}), createAddressStatus(master, { role: "replica" })];
    const result = resolveClientAddresses(topology, { sentinels: createSentinelResults(null), addresses });
    expect(result).toMatchObject({ master: { host: replica.host, port: replica.port }, nat: [] });
    expect(result.sentinels).toEqual(topology.sentinel.nodes.map(({ connectAddress }) => connectAddress));
  });

  it("maps every address if one node is reachable only through a fallback address", () => {
    const viaFallback = { error: "timed out", fallbackAddress: replica.connectAddress };
    const addresses = [
      createAddressStatus(replica, viaFallback),
      createAddressStatus(master, { role: "replica" }),
    ];
    const result = resolveClientAddresses(topology, { sentinels: createSentinelResults(null), addresses });
    expect(result.master).toEqual(replica.connectAddress);
    expect(result.nat).toHaveLength(5);
    expect(result.nat).toContainEqual({
      advertised: { host: master.host, port: master.port },
      reachable: master.connectAddress,
    });
  });

  it("uses the master that most Sentinels report if they disagree", () => {
    const addresses = [
      createAddressStatus(master, {}),
      createAddressStatus(replica, { advertisedBy: ["redis-sentinel-2", "redis-sentinel-3"] }),
    ];
    expect(
      resolveClientAddresses(topology, { sentinels: createSentinelResults(null), addresses }).master?.port,
    ).toBe(replica.port);
  });

  it("returns no master if it is a foreign server, so that no client sends it a password", () => {
    const addresses = [createAddressStatus({ ...master, host: "10.9.9.9" }, {})];
    expect(
      resolveClientAddresses(topology, { sentinels: createSentinelResults(null), addresses }).master,
    ).toBeNull();
  });

  it("returns no master and all possible mappings if no Sentinel replies", () => {
    const result = resolveClientAddresses(topology, {
      sentinels: createSentinelResults("refused"),
      addresses: [],
    });
    expect(result.master).toBeNull();
    expect(result.nat).toHaveLength(5);
  });
});
