import { BlockList, isIP } from "node:net";
import { normalizeHost, isLoopback } from "./names-and-addresses.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the HTTP proxy for a URL from the standard environment variables (`HTTPS_PROXY`, `NO_PROXY`, …), or
 * null if there is none.
 *
 * As in curl and Go, a `NO_PROXY` entry also matches subdomains and may be a CIDR range. The common libraries
 * support neither, and a bucket's host name is a subdomain of its server.
 */
export function getHttpProxyForUrl(url: string, env: Environment): string | null {
  if (!URL.canParse(url)) return null;
  const { protocol, hostname, port } = new URL(url);
  const scheme = protocol.slice(0, -1);
  const host = normalizeHost(hostname);
  const readVariable = (name: string) => env[name] || env[name.toUpperCase()] || "";
  const configured = readVariable(`${scheme}_proxy`) || readVariable("all_proxy");
  const proxy = configured === "" || configured.includes("://") ? configured : `http://${configured}`;
  if (!/^https?:/.test(proxy) || !URL.canParse(proxy) || isLoopback(host)) return null;
  const effectivePort = port === "" ? (scheme === "https" ? "443" : "80") : port;
  const noProxyEntries = readVariable("no_proxy").split(/[\s,]+/);
  return noProxyEntries.some((each) => matchesNoProxyEntry(each.toLowerCase(), host, effectivePort))
    ? null
    : proxy;
}

function matchesNoProxyEntry(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  const [, name = "", entryPort] = /^(\[[^\]]*\]|[^:]*)(?::(\d+))?$/.exec(entry) ?? [null, entry];
  if (entryPort !== undefined && entryPort !== port) return false;
  if (isIP(host) !== 0) return matchesIpEntry(name, host);
  const domain = name.replace(/^\*?\./, "");
  return domain !== "" && (host === domain || host.endsWith(`.${domain}`));
}

/** Returns true if `address` equals the entry or is in its CIDR range, such as `10.0.0.0/8`. */
function matchesIpEntry(entry: string, address: string): boolean {
  const [net = "", bits] = entry.replaceAll(/[[\]]/g, "").split("/");
  const getFamily = (ip: string) => (isIP(ip) === 6 ? "ipv6" : "ipv4");
  if (isIP(net) === 0) return false;
  const list = new BlockList();
  const maxPrefix = isIP(net) === 6 ? 128 : 32;
  const prefix = bits === undefined ? maxPrefix : Number(bits);
  if (!Number.isInteger(prefix) || prefix < 0 || prefix > maxPrefix) return false;
  list.addSubnet(net, prefix, getFamily(net));
  return list.check(address, getFamily(address));
}
