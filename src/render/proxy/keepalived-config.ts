import { UsageError } from "../../base/errors.ts";
import { isIpv4, isLoopback, isWildcardAddress, parseBindEntry } from "../../config/names-and-addresses.ts";
import type { ClusterHost } from "../../config/settings/host-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { PROXY_READY_PATH } from "./haproxy-config.ts";
import { getAdmissionSocketPath } from "./proxy-files.ts";
import { SERVER_USER } from "../../config/server-user.ts";

/** The name of the file next to a host's `vedette.yaml`. Root reads it, so only root may write it. */
export const KEEPALIVED_CONFIG_FILE = "keepalived.conf";

/** A host gives up the virtual IP after this many checks, one per second, find that its proxy does not respond. */
const DEAD_PROXY_CHECKS = 2;
/**
 * A host gives up the virtual IP after this many checks find that its proxy has no master. No proxy has one during a
 * failover, and the address should stay where it is for that long.
 */
const NO_MASTER_CHECKS = 6;

/**
 * Renders one host's keepalived configuration, or returns null without `proxy.virtualIp`. assets/keepalived-configure.sh
 * replaces `@INTERFACE@`. See docs/decisions/proxy.md for the rationale.
 *
 * @throws {UsageError} if a host has no IPv4 address
 */
export function renderKeepalivedConfig(topology: Topology, host: ClusterHost): string | null {
  const virtualIp = topology.proxy?.virtualIp ?? null;
  if (virtualIp === null) return null;
  const peers = topology.hosts.filter(({ name }) => name !== host.name).map(requireVrrpAddress);
  // The checks run as the server user, who owns the socket.
  const renderCheck = (name: string, curlOptions: string, fall: number) => `vrrp_script ${name} {
  script "/usr/bin/curl -q ${curlOptions} --max-time 1 --output /dev/null --unix-socket '${getAdmissionSocketPath(topology)}' http://proxy${PROXY_READY_PATH}"
  user ${SERVER_USER}
  interval 1
  timeout 2
  fall ${fall}
  rise 1
  init_fail
}`;
  return `# Generated from vedette.yaml. Edit that file instead of this one.
global_defs {
  enable_script_security
  script_user ${SERVER_USER}
  vrrp_version 3
  # Correct the neighbors' ARP caches after a partition in which two hosts had the address.
  vrrp_higher_prio_send_advert true
  vrrp_garp_master_refresh 10
}

${renderCheck("proxy_responds", "--silent", DEAD_PROXY_CHECKS)}

${renderCheck("proxy_has_master", "--silent --fail", NO_MASTER_CHECKS)}

vrrp_instance vedette_${topology.name} {
  state BACKUP
  nopreempt
  interface @INTERFACE@
  virtual_router_id ${getVirtualRouterId(virtualIp)}
  advert_int 0.5
  unicast_src_ip ${requireVrrpAddress(host)}
  check_unicast_src
  unicast_peer {
${peers.map((address) => `    ${address}`).join("\n")}
  }
  # With /32, the kernel never selects the address as the source of a connection to another host.
  virtual_ipaddress {
    ${virtualIp}/32
  }
  track_script {
    proxy_responds
    proxy_has_master
  }
}
`;
}

/** Returns the VRRP router ID (1 to 255). It is the address's last byte, so it differs between clusters in a /24. */
function getVirtualRouterId(virtualIp: string): number {
  return Number(virtualIp.split(".").at(-1)) || 255;
}

/** Returns the address of a host's own interface. Behind NAT, that is a bind address and not the announced one. */
function requireVrrpAddress({ name, address, bind }: ClusterHost): string {
  const addresses = bind.map(parseBindEntry);
  const found = [...(addresses.includes(address) ? [] : addresses), address].find(
    (each) => isIpv4(each) && !isLoopback(each) && !isWildcardAddress(each),
  );
  if (found !== undefined) return found;
  throw new UsageError(
    `configuring proxy.virtualIp: host ${name} needs an IPv4 address for VRRP, but has ${address}`,
    {
      next: `set address or bind of host ${name} to the IPv4 address of its interface`,
    },
  );
}
