import { inspect } from "node:util";
import type { Topology } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderTable } from "../../terminal/table.ts";
import {
  probeAdvertisedAddresses,
  getRequiredNatMap,
  type AdvertisedAddressReport,
  type AdvertisedAddressProbe,
} from "./advertised-addresses.ts";

/**
 * Implements `vedette addresses`: lists the addresses that the Sentinels announce and tests each one from
 * this host. Returns 1 if an address or a Sentinel is unreachable.
 */
export async function runAddressesCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const addressList = await probeAdvertisedAddresses(ctx);
  if (options.json)
    printJson(io, {
      schema: 1,
      cluster: ctx.topology.name,
      ...addressList,
      natMap: getRequiredNatMap(ctx.topology, addressList),
    });
  else io.out(renderAddresses(ctx.topology, addressList, io.colors));
  const allReachable = addressList.addresses.every(
    ({ pingMs, fallbackAddress }) => pingMs !== null || fallbackAddress !== null,
  );
  return allReachable &&
    addressList.sentinels.every(({ error }) => error === null) &&
    addressList.addresses.length > 0
    ? 0
    : 1;
}

/** Options for `util.inspect` that print one entry per line, like handwritten code. */
const INSPECT_OPTIONS = { depth: 4, compact: 1, breakLength: 80 };

/**
 * Renders `vedette addresses`: the addresses that the Sentinels announce to clients, and whether each is
 * reachable from this host.
 */
export function renderAddresses(
  topology: Topology,
  addressList: AdvertisedAddressReport,
  colors: Colors,
): string {
  const sentinelRows = addressList.sentinels.map(({ node, address, error }) => [
    node,
    `${address.host}:${address.port}`,
    error === null ? colors.green("reachable") : colors.red(error),
  ]);
  const reachableSentinels = addressList.sentinels.filter(({ error }) => error === null).length;
  const rows = addressList.addresses.map((entry) => [
    `${entry.host}:${entry.port}`,
    entry.node ?? colors.red("not in this cluster"),
    entry.role,
    // A Sentinel does not report its own address.
    `${entry.advertisedBy.length} of ${entry.role === "sentinel" ? reachableSentinels - 1 : reachableSentinels}`,
    formatReachability(entry, colors),
  ]);
  const resultTitle = `FROM ${topology.localHost ?? "THIS HOST"}`;
  return [
    ...renderTable(["SENTINEL", "ADDRESS", resultTitle], sentinelRows),
    "",
    ...renderTable(["ANNOUNCED ADDRESS", "NODE", "ROLE", "ANNOUNCED BY", resultTitle], rows),
    "",
    ...renderAddressAdvice(topology, addressList),
  ].join("\n");
}

/** Names the host that tested the addresses. A workstation forwards the command, so it is not the user's. */
function describeProbingHost({ localHost }: Topology): string {
  return localHost === null ? "this host" : `host ${localHost}`;
}

function formatReachability(
  { pingMs, error, fallbackAddress }: AdvertisedAddressProbe,
  colors: Colors,
): string {
  if (pingMs !== null) return colors.green(`reachable (${pingMs.toFixed(1)} ms)`);
  if (fallbackAddress !== null)
    return colors.yellow(`reachable only at ${fallbackAddress.host}:${fallbackAddress.port}`);
  return colors.red(error ?? "unreachable");
}

function renderAddressAdvice(topology: Topology, addressList: AdvertisedAddressReport): string[] {
  if (addressList.addresses.length === 0)
    return [
      "No Sentinel announces an address, so clients cannot find the master. Run `vedette status` to see why.",
    ];
  const natMap = getRequiredNatMap(topology, addressList);
  const isRemote = topology.localHost !== null;
  if (
    addressList.addresses.some(({ pingMs, fallbackAddress }) => pingMs === null && fallbackAddress === null)
  ) {
    return [
      `Some addresses are unreachable from ${describeProbingHost(topology)}, so clients ${isRemote ? "there" : "here"} cannot reconnect after a failover to those nodes.`,
      `Run \`vedette status\` to see which nodes are down. See docs/guides/${isRemote ? "hosts" : "docker"}.md for which address to announce.`,
    ];
  }
  if (natMap === null)
    return [
      `Clients on ${describeProbingHost(topology)} can reach every address that the Sentinels announce.`,
    ];
  const sentinels = addressList.sentinels.map(({ address }) => address);
  return [
    "The nodes' Docker network is not reachable from this host, so clients here need a NAT map. For ioredis:",
    "",
    ...`new Redis(${inspect({ name: topology.name, sentinels, natMap }, INSPECT_OPTIONS)})`
      .split("\n")
      .map((line) => `  ${line}`),
    "",
    "For node-redis, pass the same map as nodeAddressMap. Clients in the nodes' network do not need a map.",
  ];
}
