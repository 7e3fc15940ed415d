import {
  clientCluster,
  standpointOf,
  type Address,
  type ClientCluster,
  type Standpoint,
} from "../../render/clients/cluster.ts";
import { nodeAt, type Topology } from "../../topology/model.ts";
import { proxyHost } from "../../topology/proxy.ts";
import { CLIENTS } from "../../render/clients/catalog.ts";
import { askAddresses, natMapFor, type AddressBook } from "./addresses.ts";
import type { Context } from "../context.ts";

export interface ConnectInfo {
  cluster: ClientCluster;
  /** How many Sentinels told their addresses; without one these are the topology's alone. */
  answering: number;
  /** Told addresses that nobody here reaches, in no way. */
  unreached: string[];
  /** For clients without Sentinel support; null without a proxy. */
  proxy: { write: Address; read: Address | null } | null;
}

/** The connection details that a client on this machine needs, as the Sentinels tell them now. */
export async function connectInfo(ctx: Context): Promise<ConnectInfo> {
  const book = await askAddresses(ctx);
  return {
    cluster: clientCluster(ctx.topology, standpointIn(ctx.topology, book)),
    answering: book.sentinels.filter(({ error }) => error === null).length,
    unreached: book.addresses
      .filter(
        ({ answeredMs, instead, role }) => answeredMs === null && instead === null && role !== "sentinel",
      )
      .map(({ host, port }) => `${host}:${port}`),
    proxy: proxyOf(ctx.topology),
  };
}

function proxyOf({ proxy }: Topology): ConnectInfo["proxy"] {
  if (proxy === null) return null;
  const host = proxyHost(proxy);
  const { writePort, readPort } = proxy;
  return { write: { host, port: writePort }, read: readPort === null ? null : { host, port: readPort } };
}

export function standpointIn(topology: Topology, book: AddressBook): Standpoint {
  const assumed = standpointOf(topology);
  if (book.sentinels.every(({ error }) => error !== null)) return { ...assumed, master: null };
  const translated = natMapFor(topology, book) !== null;
  const named = book.addresses
    .filter(({ role }) => role === "master")
    .toSorted((a, b) => b.toldBy.length - a.toldBy.length)[0];
  // Nobody is sent with his password to a server that is none of ours, master or not.
  const node = named && nodeAt(topology, named.host, named.port);
  const reached = node && named && { host: named.host, port: named.port };
  return {
    sentinels: assumed.sentinels,
    master: (translated ? node?.reach : reached) ?? null,
    nat: translated ? assumed.nat : [],
  };
}

/** `vedette connect-info --json`, as docs/json-output.md has it. */
export function connectInfoJson(info: ConnectInfo, wanted: (typeof CLIENTS)[number] | null) {
  const { name, sentinels, master, nat, auth, tls, patience } = info.cluster;
  return {
    schema: 1,
    cluster: name,
    answering: info.answering,
    unreached: info.unreached,
    sentinels,
    master,
    nat,
    auth,
    tls,
    patience,
    proxy: info.proxy,
    clients: (wanted === null ? CLIENTS : [wanted]).map((client) => ({
      name: client.name,
      what: client.what,
      language: client.language,
      code: client.render(info.cluster),
    })),
  };
}
