import { tryOrNull } from "../errors.ts";

/** Names and addresses: what may be one, and what it tells about who can reach it. */

export const NAMING_SCHEMES = ["roles", "numbered"] as const;

/** On Kubernetes nodes are called as their pods are, which are counted from 0. */
export function listPodNodeIds(kind: "redis" | "sentinel", count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${kind}-${i}`);
}

/**
 * The names of data nodes, the initial master first. By `roles` as the seed gives them, though a name is an address, whoever is master by now;
 * else `redis-1`, `redis-2` and so on.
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

export function listSentinelIds(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `redis-sentinel-${i + 1}`);
}

/**
 * A cluster name becomes a directory, Sentinel's name of the master and part of service names, so it is
 * limited to what all of them take.
 */
export const CLUSTER_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,62}$/;

/** The form in which addresses are compared and used: `localhost` is what Redis resolves it to. */
export function normalizeHost(host: string): string {
  const bare = host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
  if (bare.toLowerCase() === "localhost") return "127.0.0.1";
  return bare.includes(":") && !bare.includes(".") ? compressIpv6(bare) : bare;
}

/** `0:0:0:0:0:0:0:1` as `::1`: Sentinel resolves and prints addresses so, and nodes are found by comparing them. */
function compressIpv6(ipv6: string): string {
  // `::*`, and what is no address, stay as they are.
  return tryOrNull(() => new URL(`http://[${ipv6}]`).hostname.slice(1, -1)) ?? ipv6;
}

/** A value that `bind` takes: one or several addresses separated by spaces, as in redis.conf. */
export function isValidBind(text: string): boolean {
  const addresses = splitBindEntries(text);
  return (
    addresses.length > 0 &&
    addresses.map(parseBindEntry).every((address) => isWildcardAddress(address) || isValidHost(address))
  );
}

export function splitBindEntries(text: string): string[] {
  return text.split(/\s+/).filter((entry) => entry !== "");
}

/** A `bind` entry without the `-` that lets Redis start when the address does not exist. */
export function parseBindEntry(entry: string): string {
  return normalizeHost(entry.startsWith("-") ? entry.slice(1) : entry);
}

/** Listens on every interface. `::*` is how Redis writes the IPv6 wildcard. */
export function isWildcardAddress(host: string): boolean {
  if (host === "*" || host === "::*") return true;
  return isIpv4(host) ? host === "0.0.0.0" : parseIpv6(host) === "::";
}

/** Where somebody of this machine reaches what listens on such an address. */
export function getLocalConnectHost(bindEntry: string): string {
  const address = parseBindEntry(bindEntry);
  if (!isWildcardAddress(address)) return address;
  return address.includes(":") ? "::1" : "127.0.0.1";
}

/** `host:port`, with brackets around what has colons itself. */
export function formatHostPort({ host, port }: { host: string; port: number }): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Reachable from this machine only. A host name other than localhost is not taken on trust. */
export function isLoopback(host: string): boolean {
  const name = normalizeHost(host);
  if (isIpv4(name)) return name.startsWith("127.");
  const address = parseIpv6(name);
  return address !== null && (address === "::1" || /^::ffff:7f[0-9a-f]{2}:/.test(address));
}

export function isIpAddress(host: string): boolean {
  return isIpv4(host) || parseIpv6(host) !== null;
}

/** An IP address or a host name that DNS could carry. */
export function isValidHost(host: string): boolean {
  if (isIpAddress(host)) return true;
  // All digits and dots is a mistyped address, not a name.
  if (/^[\d.]+$/.test(host) || host.length > 253) return false;
  return host.split(".").every((label) => /^[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label));
}

export function isIpv4(host: string): boolean {
  const parts = host.split(".");
  return (
    parts.length === 4 && parts.every((part) => /^(?:0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255)
  );
}

/** The canonical text of an IPv6 address, or null for anything else. */
function parseIpv6(host: string): string | null {
  if (!/^[0-9a-fA-F:.]*:[0-9a-fA-F:.]*$/.test(host)) return null;
  const url = `http://[${host}]/`;
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : null;
}

/**
 * A host as a server tells it; null for what is none. Whoever listens at the address of a node or a Sentinel may say anything, and
 * hosts stand in the commands that we advise people to type.
 */
export function parseReportedHost(text: string | null | undefined): string | null {
  return text != null && /^[\w.:%-]{1,255}$/.test(text) && !text.startsWith("-") ? text : null;
}

/** False where one of them is not known. Spellings are not compared: `localhost` is not `127.0.0.1`. */
export function isSameAddress(a: { host: string; port: number } | null, b: typeof a): boolean {
  return a !== null && b !== null && a.host === b.host && a.port === b.port;
}
