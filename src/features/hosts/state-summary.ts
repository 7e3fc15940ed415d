import { tryParseJson } from "../../base/file-reads.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import type { Topology } from "../../config/topology.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import { listOutdatedHosts } from "../../runtimes/hosts/cluster-state-decision.ts";
import { clusterStateSummarySchema, type ClusterStateSummary } from "../../runtimes/hosts/cluster-state.ts";
import { getStatePaths } from "../../state/state-paths.ts";

// The workstation reads the start of each host's cluster state, so that it runs no command with outdated passwords.

/** Root must not open a file that the user `vedette` can replace. */
const AS_HOST_USER = `timeout 2 setpriv --reuid ${HOST_USER} --regid ${HOST_USER} --clear-groups --no-new-privs env -i`;

/**
 * Returns the shell line that prints `state TEXT`, where the text ends before the passwords.
 * @param runAs the command that drops root's privileges
 */
export function formatStateSummaryProbe(topology: Topology, runAs = AS_HOST_USER): string {
  const file = shellQuote(getStatePaths(topology).clusterState);
  return `printf 'state %s\\n' "$(${runAs} sed -n '/"files":/q; p' ${file} 2>/dev/null | head -c 4096 | tr -d ' \\n')"`;
}

/** Parses the text that `formatStateSummaryProbe` prints. Returns null if the host has no state. */
export function parseStateSummary(text: string): ClusterStateSummary | null {
  const json = text.replace(/^\{"state":/, "").replace(/,$/, "}");
  return clusterStateSummarySchema.safeParse(tryParseJson(json)).data ?? null;
}

/** Returns the hosts that have not missed an operation. Never empty, unless `hosts` is. */
export function filterCurrentState<Host extends { name: string }>(
  hosts: readonly Host[],
  getSummary: (host: Host) => ClusterStateSummary | null,
): Host[] {
  const outdated = listOutdatedHosts(
    hosts.map((host) => ({ hostName: host.name, summary: getSummary(host) })),
  );
  const current = hosts.filter(({ name }) => !outdated.includes(name));
  return current.length > 0 ? current : [...hosts];
}
