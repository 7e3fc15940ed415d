import { inspect } from "node:util";
import { getRequiredNatMap, type AddressReport, type AddressStatus } from "./advertised-addresses.ts";
import type { Topology } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable } from "../../terminal/table.ts";

/** Options for `util.inspect` that print one entry per line, like handwritten code. */
const INSPECT_OPTIONS = { depth: 4, compact: 1, breakLength: 80 };

/**
 * Renders `vedette addresses`: the addresses that the Sentinels announce to clients, and whether each is
 * reachable from this host.
 */
export function renderAddresses(topology: Topology, addressList: AddressReport, colors: Colors): string {
  const sentinelRows = addressList.sentinels.map(({ node, address, error }) => [
    node,
    `${address.host}:${address.port}`,
    error === null ? colors.green("answers") : colors.red(error),
  ]);
  const reachableSentinels = addressList.sentinels.filter(({ error }) => error === null).length;
  const rows = addressList.addresses.map((entry) => [
    `${entry.host}:${entry.port}`,
    entry.node ?? colors.red("no node of this cluster"),
    entry.role,
    // A Sentinel does not report its own address.
    `${entry.advertisedBy.length} of ${entry.role === "sentinel" ? reachableSentinels - 1 : reachableSentinels}`,
    formatReachability(entry, colors),
  ]);
  return [
    ...renderTable(["SENTINEL", "ASKED AT", "FROM HERE"], sentinelRows),
    "",
    ...renderTable(["TOLD ADDRESS", "NODE", "AS", "TOLD BY", "FROM HERE"], rows),
    "",
    ...renderAddressAdvice(topology, addressList),
  ].join("\n");
}

function formatReachability({ pingMs, error, fallbackAddress }: AddressStatus, colors: Colors): string {
  if (pingMs !== null) return colors.green(`answers in ${pingMs.toFixed(1)} ms`);
  if (fallbackAddress !== null)
    return colors.yellow(`only as ${fallbackAddress.host}:${fallbackAddress.port}`);
  return colors.red(error ?? "no answer");
}

function renderAddressAdvice(topology: Topology, addressList: AddressReport): string[] {
  if (addressList.addresses.length === 0)
    return ["No Sentinel tells an address, so no client finds the master: `vedette status` tells why."];
  const natMap = getRequiredNatMap(topology, addressList);
  if (
    addressList.addresses.some(({ pingMs, fallbackAddress }) => pingMs === null && fallbackAddress === null)
  ) {
    return [
      "Some addresses cannot be reached from here, so a client here cannot follow a failover there.",
      "`vedette status` tells which nodes are down; docs/docker.md tells which address to announce.",
    ];
  }
  if (natMap === null) return ["A client on this machine reaches every address that the Sentinels tell it."];
  const sentinels = addressList.sentinels.map(({ address }) => address);
  return [
    "Docker keeps the nodes' network to itself here, so a client on this machine must translate. For ioredis:",
    "",
    ...`new Redis(${inspect({ name: topology.name, sentinels, natMap }, INSPECT_OPTIONS)})`
      .split("\n")
      .map((line) => `  ${line}`),
    "",
    "node-redis takes the same map as nodeAddressMap. A client in the nodes' own network needs none.",
  ];
}
