import { isIpv4 } from "./names.ts";

// The network that the nodes of a cluster in containers have for themselves, as `172.28.0.0/24`.

const MIN_PREFIX_LENGTH = 16;
const MAX_PREFIX_LENGTH = 24;

/**
 * The last byte of the first node's and the first Sentinel's address. Addresses that Docker gives by itself come
 * from the end of the subnet, so that it never gives away one of a node that is down.
 */
const FIRST_REDIS_OCTET = 10;
const FIRST_SENTINEL_OCTET = 120;
const DYNAMIC_RANGE_SUFFIX = "224/27";

/** Of RFC 1918 and RFC 6598: in any other the machine would lose its way to somebody else's addresses. */
const PRIVATE_RANGES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];

/** A /24 is all that a hundred nodes of each kind need, and easily read; a wider one has room for other containers. */
export function isValidClusterSubnet(text: string): boolean {
  return normalizeSubnet(text) === text;
}

/** The subnet that an address and a length mean, `10.1.0.0/22` for `10.1.2.0/22`; null when no cluster can have it. */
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

/** Nodes keep their addresses when the subnet gets wider. */
export function getNodeSubnetAddress(subnet: string, kind: "redis" | "sentinel", index: number): string {
  const bytes = subnet.split("/")[0]?.split(".").slice(0, 3) ?? [];
  return [...bytes, (kind === "redis" ? FIRST_REDIS_OCTET : FIRST_SENTINEL_OCTET) + index].join(".");
}

/** Where Docker's own choices come from: the upper half, where there is one beside the nodes. */
export function getDynamicIpRange(subnet: string): string {
  const [address = "", bits] = subnet.split("/");
  const [first = "", second = "", third = ""] = address.split(".");
  if (Number(bits) === MAX_PREFIX_LENGTH) return `${first}.${second}.${third}.${DYNAMIC_RANGE_SUFFIX}`;
  const half = 2 ** (MAX_PREFIX_LENGTH - Number(bits) - 1);
  return `${first}.${second}.${Number(third) + half}.0/${Number(bits) + 1}`;
}

export function isInSubnet(subnet: string, address: string): boolean {
  return isIpv4(address) && hasCidrOverlap(subnet, `${address}/32`);
}

/** Whether two IPv4 networks in CIDR form have an address in common. */
export function hasCidrOverlap(one: string, other: string): boolean {
  const [a, b] = [parseCidrRange(one), parseCidrRange(other)];
  return a !== null && b !== null && a.first <= b.last && b.first <= a.last;
}

function parseCidrRange(cidr: string): { first: number; last: number } | null {
  const [address = "", bits = ""] = cidr.split("/");
  const bytes = address.split(".").map(Number);
  const length = Number(bits);
  if (bytes.length !== 4 || bytes.some(Number.isNaN) || bits === "" || Number.isNaN(length)) return null; // IPv6
  const size = 2 ** (32 - length);
  const numericAddress = bytes.reduce((sum, byte) => sum * 256 + byte, 0);
  const first = numericAddress - (numericAddress % size);
  return { first, last: first + size - 1 };
}
