import { networkInterfaces } from "node:os";
import { isInSubnet } from "../topology/subnet.ts";

const listInterfaceAddresses = () => Object.values(networkInterfaces()).flatMap((each) => each ?? []);

/** Under which others may reach this machine by now; without addresses that need the name of an interface beside them. */
export function listHostAddresses(): string[] {
  return listInterfaceAddresses()
    .filter(({ internal, address }) => !internal && !address.toLowerCase().startsWith("fe80:"))
    .map(({ address }) => address);
}

/** Docker Desktop's name for the machine that it runs on: its engine has one of its own, and the network is there. */
const DOCKER_DESKTOP_HOST = "host.docker.internal";

/** This machine's address in the nodes' network; null while there is none, and where the network is elsewhere. */
export function findHostAddressInSubnet(subnet: string): string | null {
  return listInterfaceAddresses().find(({ address }) => isInSubnet(subnet, address))?.address ?? null;
}

/** Where a container of that network reaches this machine. */
export function getHostAddressForContainers(subnet: string): string {
  return findHostAddressInSubnet(subnet) ?? DOCKER_DESKTOP_HOST;
}
