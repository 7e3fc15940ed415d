import { isIpv4 } from "./names-and-addresses.ts";

// The range of prefix lengths allowed for a cluster's Docker subnet, such as `172.28.0.0/24`.

const MIN_PREFIX_LENGTH = 16;
const MAX_PREFIX_LENGTH = 24;

/**
 * The last octet of the first data node's address and of the first Sentinel's. Docker assigns dynamic
 * addresses from the end of the subnet, so it never reuses the address of a stopped node.
 */
const FIRST_REDIS_OCTET = 10;
const FIRST_SENTINEL_OCTET = 120;
const DYNAMIC_RANGE_SUFFIX = "224/27";

/**
 * The private ranges of RFC 1918 and RFC 6598. Any other subnet would hide the host's routes to addresses
 * that belong to others.
 */
const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];

/**
 * Returns whether the text is a private IPv4 network from /16 to /24 without host bits. A /24 fits 100 nodes
 * of each kind and gives readable addresses; a larger subnet leaves space for other containers.
 */
export function isValidClusterSubnet(text: string): boolean {
  return normalizeSubnet(text) === text;
}

/**
 * Clears the host bits of a CIDR address: `10.1.2.0/22` → `10.1.0.0/22`. Returns null unless it is a private
 * IPv4 network from /16 to /24.
 */
export function normalizeSubnet(text: string): string | null {
  const [address = "", bits = "", ...rest] = text.split("/");
  const isValidLength =
    /^\d\d$/.test(bits) && Number(bits) >= MIN_PREFIX_LENGTH && Number(bits) <= MAX_PREFIX_LENGTH;
  if (
    rest.length > 0 ||
    !isValidLength ||
    !isIpv4(address) ||
    !PRIVATE_RANGES.some((privateRange) => hasCidrOverlap(privateRange, text))
  )
    return null;
  const first = parseCidrRange(text)?.first ?? 0;
  return `${[24, 16, 8, 0].map((shift) => Math.floor(first / 2 ** shift) % 256).join(".")}/${bits}`;
}

/**
 * Returns a node's fixed IP address. Addresses are in the first /24 of the subnet, so they do not change when
 * the subnet is enlarged.
 */
export function getNodeSubnetAddress(subnet: string, kind: "redis" | "sentinel", index: number): string {
  const bytes = subnet.split("/")[0]?.split(".").slice(0, 3) ?? [];
  return [...bytes, (kind === "redis" ? FIRST_REDIS_OCTET : FIRST_SENTINEL_OCTET) + index].join(".");
}

/**
 * Returns the range from which Docker assigns dynamic addresses: the last /27 of a /24, or the upper half of
 * a larger subnet.
 */
export function getDynamicIpRange(subnet: string): string {
  const [address = "", bits] = subnet.split("/");
  const [first = "", second = "", third = ""] = address.split(".");
  if (Number(bits) === MAX_PREFIX_LENGTH) return `${first}.${second}.${third}.${DYNAMIC_RANGE_SUFFIX}`;
  const half = 2 ** (MAX_PREFIX_LENGTH - Number(bits) - 1);
  return `${first}.${second}.${Number(third) + half}.0/${Number(bits) + 1}`;
}

/** Returns whether an IPv4 address is in a subnet. */
export function isInSubnet(subnet: string, address: string): boolean {
  return isIpv4(address) && hasCidrOverlap(subnet, `${address}/32`);
}

/** Returns whether two IPv4 networks in CIDR notation overlap. False if either is not IPv4. */
export function hasCidrOverlap(one: string, other: string): boolean {
  const [a, b] = [parseCidrRange(one), parseCidrRange(other)];
  return a !== null && b !== null && a.first <= b.last && b.first <= a.last;
}

function parseCidrRange(cidr: string): { first: number; last: number } | null {
  const [address = "", bits = ""] = cidr.split("/");
  const bytes = address.split(".").map(Number);
  const length = Number(bits);
  // Not IPv4.
  if (bytes.length !== 4 || bytes.some(Number.isNaN) || bits === "" || Number.isNaN(length)) return null;
  const size = 2 ** (32 - length);
  const numericAddress = bytes.reduce((sum, byte) => sum * 256 + byte, 0);
  const first = numericAddress - (numericAddress % size);
  return { first, last: first + size - 1 };
}
