import { listAllNodes, type Topology } from "./topology.ts";
import { parseBindEntry, isLoopback } from "./names-and-addresses.ts";

/** Describes the settings that decide which clients can connect: listen addresses, authentication and TLS. */
export function describeNetworkExposure(topology: Topology): string {
  const { auth, tls } = topology.security;
  const bind = new Set(listAllNodes(topology).flatMap((node) => node.bind));
  const proxyBind = (topology.proxy?.bind ?? []).filter((address) => !isLoopback(parseBindEntry(address)));
  return [
    `bind ${[...bind].join(" ")}`,
    ...(proxyBind.length === 0 ? [] : [`proxy.bind ${proxyBind.join(" ")}`]),
    `security.auth ${auth}`,
    tls === null ? "tls off" : `tls on, clientCertificates ${tls.clients}`,
  ].join(", ");
}

/**
 * Returns whether any of these ACL users (each a name followed by its rules) is enabled and needs no
 * password.
 */
export function hasAnonymousUser(users: readonly string[][]): boolean {
  return users.some((rules) => rules.includes("on") && rules.includes("nopass"));
}

/**
 * Returns whether legacy access may stay enabled with the topology's access settings.
 *
 * Earlier versions did not record `exposure`. In that case legacy access stays enabled unless a passwordless
 * user would be reachable from the network.
 */
export function canKeepLegacyAccess(
  topology: Topology,
  { exposure, users }: { exposure?: string | undefined; users: { redis: readonly string[][] } },
): boolean {
  if (exposure !== undefined) return exposure === describeNetworkExposure(topology);
  const binds = [...listAllNodes(topology).flatMap((node) => node.bind), ...(topology.proxy?.bind ?? [])];
  return !hasAnonymousUser(users.redis) || binds.every((address) => isLoopback(parseBindEntry(address)));
}
