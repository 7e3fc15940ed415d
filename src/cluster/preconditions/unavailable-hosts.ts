import { advise, APPLY_CONFIG, CONFIG_FILE } from "../../base/remedy.ts";
import { getMajority, type NodeId, type Topology } from "../../config/topology.ts";
import { formatList, type OperationRefusal } from "../cluster-view.ts";
import type { NodeProcess } from "../snapshot.ts";

/** The nodes whose hosts an operation cannot do without, or `all` if it needs every host. */
export type RequiredNodes = readonly NodeId[] | "all";

/**
 * Refuses an operation if it needs a host that is excluded or unreachable, or if another host is unreachable and
 * was not excluded with `--exclude-host`. Returns null if the operation may run.
 */
export function checkHostsAvailable(
  { hosts }: Pick<Topology, "hosts">,
  processes: readonly NodeProcess[],
  required: RequiredNodes,
): OperationRefusal | null {
  const unknown = processes.filter(({ state }) => state === "unknown");
  const describe = ({ hostName, isExcluded, reason }: NodeProcess) =>
    isExcluded === true ? `host ${hostName} is excluded` : `host ${hostName} is unreachable (${reason})`;
  const needed = unknown.find(({ node }) => required === "all" || required.includes(node));
  if (needed !== undefined)
    return {
      reason: `${describe(needed)}, and this operation needs ${required === "all" ? "every host" : needed.node}`,
      next: advise`bring the host back and run the command without --exclude-host; if the host is lost, remove it from ${CONFIG_FILE} and run ${APPLY_CONFIG}`,
    };
  const unreachable = unknown.filter(({ isExcluded }) => isExcluded !== true);
  if (unreachable.length === 0) return null;
  const names = new Set(unknown.map(({ hostName }) => hostName));
  const majority = getMajority(hosts.length);
  const flags = [...names].map((name) => `--exclude-host ${name}`).join(" ");
  return {
    reason: formatList([...new Set(unreachable.map(describe))]),
    next:
      hosts.length - names.size >= majority
        ? `bring the host back, or continue without it: add ${flags}`
        : `bring back at least ${majority} hosts, which are a majority`,
  };
}
