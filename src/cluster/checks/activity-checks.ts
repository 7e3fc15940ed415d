import { advise, shell, type Advice } from "../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import {
  describeClientGroup,
  formatLatency,
  formatShare,
  getCurrentActivity,
  type ClientGroup,
  type CommandUsage,
} from "../node-activity-report.ts";

const MAX_NAMED_COMMANDS = 3;
/** A command is named if it takes at least this fraction of the top command's time. */
const MIN_RELATIVE_SHARE = 0.25;

/** Reports a master whose main thread stays busy or, failing that, whose clients wait. */
export function checkMasterActivity({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const activity = getCurrentActivity(snapshot, snapshot.master?.node);
  const isBusy = activity?.conditions.includes("busy") === true;
  if (activity === null || !(isBusy || activity.conditions.includes("latency"))) return null;
  const { node, busyFraction, unexplainedFraction, latencyMs, commands } = activity.report;
  const [top] = commands;
  const named = commands
    .filter(({ share }) => share >= (top?.share ?? 0) * MIN_RELATIVE_SHARE)
    .slice(0, MAX_NAMED_COMMANDS);
  const clients = top?.likelyClients ?? [];
  const message = [
    `the main thread of ${node} is ${formatShare(busyFraction)} busy${latencyMs === null ? "" : `, and a request waits ${formatLatency(latencyMs)}`}`,
    ...named.map(describeCommand),
    ...(unexplainedFraction > (top?.share ?? 0)
      ? [
          `${formatShare(unexplainedFraction)} is unexplained by commands (network I/O, expiration or the AOF)`,
        ]
      : []),
    clients.length === 0
      ? "the client is unknown"
      : `${top?.name} likely comes from ${formatList(clients.map(describeClientGroup))}`,
  ].join("; ");
  const [client] = clients;
  return createFinding(isBusy ? "MAIN_THREAD_BUSY" : "LATENCY_HIGH", "warning", node, {
    message,
    action: advise`stop or throttle the client, or make its commands cheaper${client === undefined ? "" : advise` (${getFindClientHint(topology, client)})`}; a failover does not help, because the clients follow the master`,
  });
}

function describeCommand({ name, share, callsPerSecond, meanMs }: CommandUsage): string {
  const rate = callsPerSecond.toFixed(callsPerSecond < 10 ? 1 : 0);
  return `${name} takes ${formatShare(share)} (${rate} calls/s of ${formatLatency(meanMs)})`;
}

/** Says how to find a group's process. It needs no connection to a node, so it also works at `maxclients`. */
export function getFindClientHint({ runtime }: Topology, { host, address }: ClientGroup): Advice {
  if (RUNTIME_TRAITS[runtime].hasAddressPerNode)
    return advise`${shell`kubectl get pods --all-namespaces --field-selector ${`status.podIP=${host}`}`} shows its pod`;
  return address === null
    ? `its connections are short-lived, so look for a loop or a scheduled job on ${host}`
    : advise`as root on ${host}, ${shell`ss -tnp src ${address}`} shows its process`;
}
