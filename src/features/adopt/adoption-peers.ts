import type { Address } from "../../cluster/snapshot.ts";
import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import { UsageError } from "../../base/errors.ts";
import { isSameAddress, parseReportedHost } from "../../config/names-and-addresses.ts";
import { formatHostPort } from "./adoption-preconditions.ts";

/** The Sentinels and replicas of the server that is being adopted. */
export interface AdoptedSentinelsAndReplicas {
  sentinels: readonly Address[];
  replicas: readonly Address[];
}

/** A Sentinel as described by a hello message. Any client of the server can forge one. */
export interface SentinelHello extends Address {
  /** The master name that the Sentinel monitors. */
  master: string;
  /** The master's config epoch, as known to the Sentinel. */
  epoch: number;
}

/** The maximum number of addresses in an error message. An attacker can announce any number of them. */
const MAX_LISTED_ADDRESSES = 10;

/**
 * Parses the value of `--sentinels` or `--replicas`: `HOST:PORT`, separated by commas.
 *
 * @throws UsageError for any other entry
 */
export function parseAddressList(option: string, text: string | undefined): Address[] {
  return (text?.split(",") ?? []).map((entry) => {
    const [, host, port] = /^\[?([^\]]+)\]?:(\d+)$/.exec(entry.trim()) ?? [];
    const address = toAddress(host, port);
    if (address !== null) return address;
    throw new UsageError(`reading ${option}: "${entry}" is not HOST:PORT`, {
      next: `use a comma-separated list, for example ${option} 10.0.0.6:26379,10.0.0.7:26379`,
    });
  });
}

/** Parses a message on `__sentinel__:hello` (sentinelSendHello); null if it is malformed. */
export function parseSentinelHello(message: string): SentinelHello | null {
  // ip, port, run id, current epoch, master name, master ip, master port, config epoch
  const fields = message.split(",");
  const [host, port, , , master = "", , , epoch = ""] = fields;
  const address = toAddress(host, port);
  if (address === null || fields.length !== 8 || !/^\S+$/.test(master) || !/^\d{1,15}$/.test(epoch))
    return null;
  return { ...address, master, epoch: Number(epoch) };
}

function toAddress(hostText: string | undefined, portText = ""): Address | null {
  const [host, port] = [parseReportedHost(hostText), Number(portText)];
  return host !== null && /^\d+$/.test(portText) && port > 0 && port <= 65_535 ? { host, port } : null;
}

/** Returns true if the list contains the address. Host names are not resolved. */
export function hasAddress(list: readonly Address[], address: Address): boolean {
  return list.some((candidate) => isSameAddress(candidate, address));
}

/**
 * Refuses an adoption that would send a password to an address that the operator has not named.
 *
 * Vedette authenticates to the old Sentinels and replicas, and the cluster's Sentinels authenticate to every peer and replica that they discover.
 * The advice has a placeholder instead of the addresses, so that a forged one is not confirmed by copy and paste.
 *
 * @param reported the addresses that the server and its Sentinels report, without the cluster's own nodes
 */
export function checkAdoptionPeersAllowlisted(
  reported: AdoptedSentinelsAndReplicas,
  named: AdoptedSentinelsAndReplicas,
): OperationRefusal | null {
  const unnamed = (["sentinels", "replicas"] as const)
    .map((kind) => ({
      kind,
      addresses: reported[kind].filter((candidate) => !hasAddress(named[kind], candidate)),
    }))
    .filter(({ addresses }) => addresses.length > 0);
  if (unnamed.length === 0) return null;
  const lists = unnamed.map(
    ({ kind, addresses }) =>
      `${kind === "sentinels" ? "Sentinels" : kind} at ${formatAddressList(addresses)}`,
  );
  const options = unnamed.map(({ kind }) => `--${kind} HOST:PORT,...`);
  return {
    reason: `the server has ${lists.join(" and ")} that you have not listed. These addresses would receive passwords, and any client of the server can forge such an address`,
    next: `check that each address is yours, then add ${options.join(" ")} (--yes does not confirm them). Otherwise disconnect the client that announces it, and run SENTINEL RESET on the old Sentinels, if there are any`,
  };
}

/** Refuses a named Sentinel that sends no hello messages: a mistyped address must not receive a password. */
export function checkNamedSentinelsSendHello(
  announced: readonly Address[],
  named: readonly Address[],
): OperationRefusal | null {
  const missing = named.filter((candidate) => !hasAddress(announced, candidate));
  if (missing.length === 0) return null;
  return {
    reason: `no Sentinel announces itself on the server as ${formatAddressList(missing)}`,
    next: "list only running Sentinels in --sentinels, each with the address that it announces",
  };
}

function formatAddressList(addresses: readonly Address[]): string {
  const names = [...new Set(addresses.map(formatHostPort))];
  const more = names.length > MAX_LISTED_ADDRESSES ? ` and ${names.length - MAX_LISTED_ADDRESSES} more` : "";
  return names.slice(0, MAX_LISTED_ADDRESSES).join(", ") + more;
}
