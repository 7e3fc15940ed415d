import { describe, expect, it } from "vitest";
import {
  getRequiredNatMap,
  type AdvertisedAddressReport,
  type AdvertisedAddressProbe,
} from "./advertised-addresses.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { renderAddresses } from "./addresses-command.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

const getGoldenPath = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;
const { topology } = parseTopology(
  "runtime: docker\nredis: { replicas: 1 }\n",
  "/vedette.yaml",
  "vedette.yaml",
);
const sentinels = topology.sentinel.nodes.map(({ id, connectAddress }) => ({
  node: id,
  address: connectAddress,
  error: null,
}));

const createAddressStatus = (overrides: Partial<AdvertisedAddressProbe>): AdvertisedAddressProbe => ({
  host: "172.28.0.10",
  port: 6379,
  node: "redis-master",
  role: "master",
  advertisedBy: sentinels.map(({ node }) => node),
  pingMs: 1.23,
  error: null,
  fallbackAddress: null,
  ...overrides,
});
const replica = { host: "172.28.0.11", port: 6380, node: "redis-slave-1", role: "replica" } as const;
const unreachable = { pingMs: null, error: "PING 172.28.0.11:6380: timed out after 1000 ms" };

const ADDRESS_LISTS: Record<string, AdvertisedAddressReport> = {
  reached: { sentinels, addresses: [createAddressStatus({}), createAddressStatus(replica)] },
  unknown: {
    sentinels: sentinels.map((sentinel) => ({ ...sentinel, error: "connection refused" })),
    addresses: [],
  },
  translated: {
    sentinels,
    addresses: [
      createAddressStatus({}),
      createAddressStatus({ ...replica, ...unreachable, fallbackAddress: { host: "127.0.0.1", port: 6380 } }),
    ],
  },
  unreached: {
    sentinels: sentinels.map((sentinel, index) =>
      index === 2 ? { ...sentinel, error: "connection refused" } : sentinel,
    ),
    addresses: [
      createAddressStatus({ advertisedBy: ["redis-sentinel-1", "redis-sentinel-2"] }),
      createAddressStatus({
        ...replica,
        ...unreachable,
        advertisedBy: ["redis-sentinel-1", "redis-sentinel-2"],
      }),
      createAddressStatus({
        host: "172.28.0.9",
        port: 6379,
        node: null,
        role: "replica",
        advertisedBy: ["redis-sentinel-1"],
      }),
    ],
  },
};

describe("vedette addresses output", () => {
  it.each(Object.entries(ADDRESS_LISTS))(
    "matches the golden file for the %s case",
    async (name, addressList) => {
      await expect(`${renderAddresses(topology, addressList, NO_COLORS)}\n`).toMatchFileSnapshot(
        getGoldenPath(`addresses-${name}`),
      );
    },
  );

  it("builds a NAT map for every node only if some address needs translation", () => {
    expect(getRequiredNatMap(topology, ADDRESS_LISTS["reached"] as AdvertisedAddressReport)).toBeNull();
    expect(getRequiredNatMap(topology, ADDRESS_LISTS["unreached"] as AdvertisedAddressReport)).toBeNull();
    const map = getRequiredNatMap(topology, ADDRESS_LISTS["translated"] as AdvertisedAddressReport);
    expect(map).toMatchObject({ "172.28.0.11:6380": { host: "127.0.0.1", port: 6380 } });
    expect(Object.keys(map ?? {})).toHaveLength(5);
  });
});
