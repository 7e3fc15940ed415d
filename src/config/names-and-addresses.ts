import { tryOrNull } from "../base/errors.ts";

/** The values of the `naming` setting, which selects how data nodes are named. */

export const NAMING_SCHEMES = ["roles", "numbered"] as const;

/** Returns the node IDs for Kubernetes. They match the pod ordinals, which start at 0. */
export function listPodNodeIds(kind: "redis" | "sentinel", count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${kind}-${i}`);
}

/**
 * Returns the IDs of the data nodes, starting with the initial master.
 *
 * `roles` gives `redis-master`, `redis-slave-1` and so on; the IDs do not change after a failover. `numbered`
 * gives `redis-1`, `redis-2` and so on.
 */
export function listRedisNodeIds(
  replicas: number,
  naming: (typeof NAMING_SCHEMES)[number] = "roles",
): string[] {
  const createNumberedIds = (length: number, prefix: string) =>
    Array.from({ length }, (_, i) => `${prefix}-${i + 1}`);
  return naming === "numbered"
    ? createNumberedIds(replicas + 1, "redis")
    : ["redis-master", ...createNumberedIds(replicas, "redis-slave")];
}

/** Returns the IDs of the Sentinels: `redis-sentinel-1`, `redis-sentinel-2` and so on. */
export function listSentinelIds(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `redis-sentinel-${i + 1}`);
}

/**
 * Matches a valid cluster name. The name is used as a directory, as Sentinel's master name and in service
 * names, so it must be valid in all of them.
 */
export const CLUSTER_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,62}$/;

/**
 * Normalizes a host for comparison: removes brackets, compresses IPv6 addresses, and replaces `localhost`
 * with 127.0.0.1, as Redis resolves it.
 */
export function normalizeHost(host: string): string {
  const bare = host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
  if (bare.toLowerCase() === "localhost") return "127.0.0.1";
  return bare.includes(":") && !bare.includes(".") ? compressIpv6(bare) : bare;
}

/**
 * Compresses an IPv6 address, such as `0:0:0:0:0:0:0:1` to `::1`. Sentinel reports addresses in this form,
 * and nodes are identified by comparing them.
 */
function compressIpv6(ipv6: string): string {
  // `::*` and invalid addresses are returned unchanged.
  return tryOrNull(() => new URL(`http://[${ipv6}]`).hostname.slice(1, -1)) ?? ipv6;
}

/**
 * Returns whether the text is a valid `bind` value: one or more space-separated addresses, as in redis.conf.
 */
export function isValidBind(text: string): boolean {
  const addresses = splitBindEntries(text);
  return (
    addresses.length > 0 &&
    addresses.map(parseBindEntry).every((address) => isWildcardAddress(address) || isValidHost(address))
  );
}

/** Splits a `bind` value into its space-separated entries. */
export function splitBindEntries(text: string): string[] {
  return text.split(/\s+/).filter((entry) => entry !== "");
}

/**
 * Returns the normalized address of a `bind` entry, without the `-` prefix that lets Redis start when the
 * address is unavailable.
 */
export function parseBindEntry(entry: string): string {
  return normalizeHost(entry.startsWith("-") ? entry.slice(1) : entry);
}

/** Returns whether a bind address means all interfaces. Redis writes the IPv6 wildcard as `::*`. */
export function isWildcardAddress(host: string): boolean {
  if (host === "*" || host === "::*") return true;
  return isIpv4(host) ? host === "0.0.0.0" : parseIpv6(host) === "::";
}

/**
 * Returns the host at which a local client reaches a server bound to this address. A wildcard maps to
 * loopback.
 */
export function getLocalConnectHost(bindEntry: string): string {
  const address = parseBindEntry(bindEntry);
  if (!isWildcardAddress(address)) return address;
  return address.includes(":") ? "::1" : "127.0.0.1";
}

/**
 * Returns the bind address that other hosts are most likely to reach: the first one that is neither loopback nor a wildcard,
 * or else a wildcard. Returns null if there are only loopback addresses.
 */
export function findExposedAddress(bind: readonly string[]): string | null {
  const exposed = bind.map(parseBindEntry).filter((address) => !isLoopback(address));
  return exposed.find((address) => !isWildcardAddress(address)) ?? exposed[0] ?? null;
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export function formatHostPort({ host, port }: { host: string; port: number }): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * Returns whether a host is a loopback address. Host names are not resolved, so only `localhost` qualifies.
 */
export function isLoopback(host: string): boolean {
  const name = normalizeHost(host);
  if (isIpv4(name)) return name.startsWith("127.");
  const address = parseIpv6(name);
  return address !== null && (address === "::1" || /^::ffff:7f[0-9a-f]{2}:/.test(address));
}

/** Returns whether a URL can open on another machine: it is valid, and its host is neither loopback nor a wildcard. */
export function isRemoteUrl(url: string): boolean {
  if (!URL.canParse(url)) return false;
  // Browsers resolve every name below localhost to loopback (RFC 6761).
  const host = normalizeHost(new URL(url).hostname.replace(/^(?:.+\.)?localhost\.?$/, "localhost"));
  return !isLoopback(host) && !isWildcardAddress(host);
}

/** Returns whether a host is an IPv4 or IPv6 address. */
export function isIpAddress(host: string): boolean {
  return isIpv4(host) || parseIpv6(host) !== null;
}

/** Returns whether the text is an IP address or a syntactically valid DNS name. */
export function isValidHost(host: string): boolean {
  if (isIpAddress(host)) return true;
  // Text with only digits and dots is a mistyped IP address, not a host name.
  if (/^[\d.]+$/.test(host) || host.length > 253) return false;
  return host.split(".").every((label) => /^[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label));
}

/** Returns whether a host is an IPv4 address in dotted decimal notation, without leading zeros. */
export function isIpv4(host: string): boolean {
  const parts = host.split(".");
  return (
    parts.length === 4 && parts.every((part) => /^(?:0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255)
  );
}

/** Returns the canonical form of an IPv6 address, or null if the text is not one. */
function parseIpv6(host: string): string | null {
  if (!/^[0-9a-fA-F:.]*:[0-9a-fA-F:.]*$/.test(host)) return null;
  const url = `http://[${host}]/`;
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : null;
}

/**
 * Returns a host that a server reported, or null if it is malformed. The value is untrusted, because any
 * process can listen at a node's address, and it appears in shell commands that Vedette suggests to the user.
 */
export function parseReportedHost(text: string | null | undefined): string | null {
  return text != null && /^[\w.:%-]{1,255}$/.test(text) && !text.startsWith("-") ? text : null;
}

/**
 * Returns whether two addresses have the same host and port; false if either is null. Hosts are compared
 * literally, so `localhost` differs from `127.0.0.1`.
 */
export function isSameAddress(a: { host: string; port: number } | null, b: typeof a): boolean {
  return a !== null && b !== null && a.host === b.host && a.port === b.port;
}
