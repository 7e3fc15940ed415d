import { networkInterfaces } from "node:os";
import { isWithin } from "../topology/subnet.ts";

const allAddresses = () => Object.values(networkInterfaces()).flatMap((each) => each ?? []);

/** Under which others may reach this machine by now; without addresses that need the name of an interface beside them. */
export function ownAddresses(): string[] {
  return allAddresses()
    .filter(({ internal, address }) => !internal && !address.toLowerCase().startsWith("fe80:"))
    .map(({ address }) => address);
}

/** Docker Desktop's name for the machine that it runs on: its engine has one of its own, and the network is there. */
const FROM_DESKTOP = "host.docker.internal";

/** This machine's address in the nodes' network; null while there is none, and where the network is elsewhere. */
export function ownAddressIn(subnet: string): string | null {
  return allAddresses().find(({ address }) => isWithin(subnet, address))?.address ?? null;
}

/** Where a container of that network reaches this machine. */
export function thisMachineFrom(subnet: string): string {
  return ownAddressIn(subnet) ?? FROM_DESKTOP;
}
