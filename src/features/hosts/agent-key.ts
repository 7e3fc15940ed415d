import { randomBytes } from "node:crypto";
import type { ClusterHost } from "../../config/settings/host-settings.ts";
import { getAgentKey, getAgentKeyClusterId, listClusterMembers } from "./plan-membership.ts";
import type { InspectedHost } from "./host-facts.ts";

const KEY_DIGITS = 64;

/**
 * Returns the text of the agent key to deploy. A removed host knows the current key, so the key is replaced unless an
 * interrupted `up` has already done that. Provisioning writes the key before the configuration.
 */
export function selectAgentKey(hosts: readonly InspectedHost[], removed: readonly ClusterHost[]): string {
  const isRemoved = (host: ClusterHost) =>
    removed.some(({ name, address }) => name === host.name && address === host.address);
  const keys = listClusterMembers(hosts)
    .filter(({ deployed }) => deployed?.hosts.some(isRemoved) === false)
    .flatMap((host) => getAgentKey(host) ?? []);
  // A host that was excluded from the last replacement has an old key, and is in the minority.
  const countHosts = (key: string) => keys.filter((each) => each === key).length;
  const [current] = keys.toSorted((a, b) => countHosts(b) - countHosts(a));
  if (current !== undefined) return current;
  const clusterId = hosts.map(getAgentKeyClusterId).find(Boolean) ?? "";
  return `${clusterId}${randomBytes((KEY_DIGITS - clusterId.length) / 2).toString("hex")}\n`;
}
