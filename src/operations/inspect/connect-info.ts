import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type Address,
  type ClientConnectionConfig,
  type ClientAddresses,
} from "../../render/clients/cluster.ts";
import { findNodeByAddress, type Topology } from "../../topology/model.ts";
import { getProxyHost } from "../../topology/proxy.ts";
import { CLIENT_SNIPPETS } from "../../render/clients/catalog.ts";
import { probeAdvertisedAddresses, getRequiredNatMap, type AddressReport } from "./addresses.ts";
import type { Context } from "../context.ts";

export interface ConnectInfo {
  cluster: ClientConnectionConfig;
  /** How many Sentinels told their addresses; without one these are the topology's alone. */
  reachableSentinels: number;
  /** Told addresses that nobody here reaches, in no way. */
  unreachable: string[];
  /** For clients without Sentinel support; null without a proxy. */
  proxy: { write: Address; read: Address | null } | null;
}

/** The connection details that a client on this machine needs, as the Sentinels tell them now. */
export async function fetchConnectInfo(ctx: Context): Promise<ConnectInfo> {
  const report = await probeAdvertisedAddresses(ctx);
  return {
    cluster: buildClientConnectionConfig(ctx.topology, resolveClientAddresses(ctx.topology, report)),
    reachableSentinels: report.sentinels.filter(({ error }) => error === null).length,
    unreachable: report.addresses
      .filter(
        ({ answeredMs, instead, role }) => answeredMs === null && instead === null && role !== "sentinel",
      )
      .map(({ host, port }) => `${host}:${port}`),
    proxy: getProxyAddresses(ctx.topology),
  };
}

function getProxyAddresses({ proxy }: Topology): ConnectInfo["proxy"] {
  if (proxy === null) return null;
  const host = getProxyHost(proxy);
  const { writePort, readPort } = proxy;
  return { write: { host, port: writePort }, read: readPort === null ? null : { host, port: readPort } };
}

export function resolveClientAddresses(topology: Topology, report: AddressReport): ClientAddresses {
  const defaults = getInitialClientAddresses(topology);
  if (report.sentinels.every(({ error }) => error !== null)) return { ...defaults, master: null };
  const needsNat = getRequiredNatMap(topology, report) !== null;
  const advertisedMaster = report.addresses
    .filter(({ role }) => role === "master")
    .toSorted((a, b) => b.toldBy.length - a.toldBy.length)[0];
  // Nobody is sent with his password to a server that is none of ours, master or not.
  const node = advertisedMaster && findNodeByAddress(topology, advertisedMaster.host, advertisedMaster.port);
  const directAddress = node &&
    advertisedMaster && { host: advertisedMaster.host, port: advertisedMaster.port };
  return {
    sentinels: defaults.sentinels,
    master: (needsNat ? node?.reach : directAddress) ?? null,
    nat: needsNat ? defaults.nat : [],
  };
}

/** `vedette connect-info --json`, as docs/json-output.md has it. */
export function toConnectInfoJson(
  info: ConnectInfo,
  selectedClient: (typeof CLIENT_SNIPPETS)[number] | null,
) {
  const { name, sentinels, master, nat, auth, tls, timeouts } = info.cluster;
  return {
    schema: 1,
    cluster: name,
    answering: info.reachableSentinels,
    unreached: info.unreachable,
    sentinels,
    master,
    nat,
    auth,
    tls,
    patience: timeouts,
    proxy: info.proxy,
    clients: (selectedClient === null ? CLIENT_SNIPPETS : [selectedClient]).map((client) => ({
      name: client.name,
      what: client.description,
      language: client.language,
      code: client.render(info.cluster),
    })),
  };
}
