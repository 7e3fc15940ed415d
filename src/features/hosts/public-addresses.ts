import { BlockList, isIP } from "node:net";
import type { Topology } from "../../config/topology.ts";
import type { HostProblem } from "./preflight-checks.ts";

/** The networks that the internet does not route: private, shared (RFC 6598), loopback and link-local. */
const PRIVATE_NETWORKS = [
  ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16"],
  ["fc00::/7", "fe80::/10", "::1/128"],
].flat();

const getFamily = (address: string): "ipv4" | "ipv6" => (isIP(address) === 6 ? "ipv6" : "ipv4");

function isPublicAddress(address: string): boolean {
  const networks = new BlockList();
  for (const [network = "", prefix] of PRIVATE_NETWORKS.map((each) => each.split("/")))
    networks.addSubnet(network, Number(prefix), getFamily(network));
  return isIP(address) !== 0 && !networks.check(address, getFamily(address));
}

/**
 * Reports each host that would listen on a public address only because it accepts SSH there.
 *
 * @param target the configuration to deploy, with the detected addresses
 * @param detected the names of the hosts whose entry sets neither `address` nor `bind`
 */
export function checkDetectedAddresses({ hosts }: Topology, detected: readonly string[]): HostProblem[] {
  return hosts
    .filter(({ name, address }) => detected.includes(name) && isPublicAddress(address))
    .map(({ name, ssh, address }) => ({
      message: `host ${name}: Redis, Sentinel and the agent would listen on the public address ${address}, where the host accepts SSH`,
      next: `set a private \`address\` in its entry; if a firewall protects the ports, keep the public one with { ssh: "${ssh}", name: "${name}", address: "${address}" }`,
    }));
}
