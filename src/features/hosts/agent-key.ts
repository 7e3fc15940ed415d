import { randomBytes } from "node:crypto";
import { AGENT_KEY_FILE, AGENT_KEY_PATTERN, type ClusterHost } from "../../config/settings/host-settings.ts";
import { listClusterMembers } from "./plan-membership.ts";
import type { InspectedHost } from "./host-facts.ts";

const KEY_DIGITS = 64;
/** A replaced key keeps this many hexadecimal digits, which identify the cluster. The other 192 bits are secret. */
const CLUSTER_ID_DIGITS = 16;

/** Returns the text of a host's key file, or null if it is missing or damaged. */
function getAgentKey({ facts }: Pick<InspectedHost, "facts">): string | null {
  const text = facts.contents[AGENT_KEY_FILE] ?? "";
  return AGENT_KEY_PATTERN.test(text.trim()) ? text : null;
}

/** Returns the part of a host's agent key that identifies its cluster, or null if the host has no valid key. */
export function getAgentKeyClusterId(host: Pick<InspectedHost, "facts">): string | null {
  return getAgentKey(host)?.slice(0, CLUSTER_ID_DIGITS) ?? null;
}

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
