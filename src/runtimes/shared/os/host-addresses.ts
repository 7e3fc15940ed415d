import { networkInterfaces } from "node:os";
import { isInSubnet } from "../../../config/docker-subnet.ts";

const listInterfaceAddresses = () => Object.values(networkInterfaces()).flatMap((each) => each ?? []);

/**
 * Returns the addresses at which other hosts may currently reach this host. Omits link-local IPv6 addresses,
 * which need an interface name.
 */
export function listHostAddresses(): string[] {
  return listInterfaceAddresses()
    .filter(({ internal, address }) => !internal && !address.toLowerCase().startsWith("fe80:"))
    .map(({ address }) => address);
}

/**
 * Docker Desktop's name for the host. Its engine, and therefore the container network, runs in a separate VM.
 */
const DOCKER_DESKTOP_HOST = "host.docker.internal";

/**
 * Returns this host's address in the nodes' subnet. Returns null if the network does not exist yet or is on
 * another host.
 */
export function findHostAddressInSubnet(subnet: string): string | null {
  return listInterfaceAddresses().find(({ address }) => isInSubnet(subnet, address))?.address ?? null;
}

/** Returns the address at which a container in the subnet reaches this host. */
export function getHostAddressForContainers(subnet: string): string {
  return findHostAddressInSubnet(subnet) ?? DOCKER_DESKTOP_HOST;
}
