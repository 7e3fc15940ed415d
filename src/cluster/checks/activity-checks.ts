import { advise, joinAdvice, shell, vedette, type Advice } from "../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import {
  findLoadCulprit,
  getLikelyClients,
  getUnknownFraction,
  listLoadItems,
  LOAD_CAUSES,
  type LoadItem,
} from "../resources/load-causes.ts";
import {
  describeClientGroup,
  formatLatency,
  formatShare,
  getCurrentActivity,
  type ClientGroup,
  type CommandUsage,
} from "../resources/node-activity-report.ts";

const MAX_NAMED_ITEMS = 3;
/** A command or cause is named from the first fraction of the culprit's time. A cause gets a cure from the second. */
const MIN_RELATIVE_SHARE = { named: 0.25, cured: 0.4 };

/** Reports a master whose main thread stays busy or, failing that, whose clients wait. */
export function checkMasterActivity({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const activity = getCurrentActivity(snapshot, snapshot.master?.node);
  const isBusy = activity?.conditions.includes("busy") === true;
  if (activity === null || !(isBusy || activity.conditions.includes("latency"))) return null;
  const { report } = activity;
  const { node, busyFraction, latencyMs } = report;
  const code = isBusy ? "MAIN_THREAD_BUSY" : "LATENCY_HIGH";
  const load = `the main thread of ${node} is ${formatShare(busyFraction)} busy${latencyMs === null ? "" : `, and a request waits ${formatLatency(latencyMs)}`}`;
  const unknown = getUnknownFraction(report);
  const culprit = findLoadCulprit(report);
  if (culprit === null)
    return createFinding(code, "warning", node, {
      message: `${load}; the cause is unknown: no command or counter of the server explains ${formatShare(unknown)}`,
      action: advise`no cure is known; ${vedette`top ${node}`} shows what was measured`,
    });
  const [, ...rest] = listLoadItems(report);
  const others = rest
    .filter(({ share }) => share >= culprit.share * MIN_RELATIVE_SHARE.named)
    .slice(0, MAX_NAMED_ITEMS - 1);
  const message = [
    load,
    ...[culprit, ...others].map(describeItem),
    ...(unknown >= culprit.share * MIN_RELATIVE_SHARE.named
      ? [`${formatShare(unknown)} is unexplained`]
      : []),
    ...("command" in culprit ? [describeCommandClients(culprit.command)] : []),
  ].join("; ");
  const cured = others.filter(
    (each) => "cause" in each && each.share >= culprit.share * MIN_RELATIVE_SHARE.cured,
  );
  const cures = [culprit, ...cured].map((item) => getCure(topology, item));
  const hasClient = "command" in culprit || getLikelyClients(culprit).length > 0;
  return createFinding(code, "warning", node, {
    message,
    action: advise`${joinAdvice(cures, "; also, ")}${hasClient ? "; a failover does not help, because the clients follow the master" : ""}`,
  });
}

function describeItem(item: LoadItem): string {
  if ("cause" in item) {
    const { kind, amount, likelyClients } = item.cause;
    const clients =
      likelyClients.length === 0 ? "" : `, for ${formatList(likelyClients.map(describeClientGroup))}`;
    return `about ${formatShare(item.share)} is spent on ${LOAD_CAUSES[kind].describe(amount)}${clients}`;
  }
  const { name, callsPerSecond, meanMs } = item.command;
  const rate = callsPerSecond.toFixed(callsPerSecond < 10 ? 1 : 0);
  return `${name} takes ${formatShare(item.share)} (${rate} calls/s of ${formatLatency(meanMs)})`;
}

function describeCommandClients({ name, likelyClients }: CommandUsage): string {
  return likelyClients.length === 0
    ? "the client is unknown"
    : `${name} likely comes from ${formatList(likelyClients.map(describeClientGroup))}`;
}

function getCure(topology: Topology, item: LoadItem): Advice {
  const cure =
    "cause" in item
      ? LOAD_CAUSES[item.cause.kind].cure
      : "stop or throttle the client, or make its commands cheaper";
  const [client] = getLikelyClients(item);
  return client === undefined ? cure : advise`${cure} (${getFindClientHint(topology, client)})`;
}

/** Says how to find a group's process. It needs no connection to a node, so it also works at `maxclients`. */
export function getFindClientHint({ runtime }: Topology, { host, address }: ClientGroup): Advice {
  if (RUNTIME_TRAITS[runtime].hasAddressPerNode)
    return advise`${shell`kubectl get pods --all-namespaces --field-selector ${`status.podIP=${host}`}`} shows its pod`;
  return address === null
    ? `its connections are short-lived, so look for a loop or a scheduled job on ${host}`
    : advise`as root on ${host}, ${shell`ss -tnp src ${address}`} shows its process`;
}
