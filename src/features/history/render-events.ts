import type { Address } from "../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import type { SentinelEvent } from "../../redis/sentinel-events.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import { formatPreciseTimestamp, createNodeNameFormatter } from "../../terminal/text-format.ts";
import { escapeControlChars } from "../../base/control-characters.ts";

/** Returns a function that formats a cluster event as one line: its time, source and description. */
export function createEventFormatter(
  names: EventNodeNameLookup,
  colors: Colors,
): (event: ClusterEvent) => string {
  const formatNode = createNodeNameFormatter(
    listAllNodes(names.topology).map(({ id }) => id),
    colors,
  );
  return (event) => {
    const { time } = event;
    const description =
      event.kind === "sentinel"
        ? renderSentinelEvent(names, event.event, colors)
        : event.kind === "history"
          ? escapeControlChars(describeHistoryEvent(event.event))
          : colors.yellow(event.kind === "lost" ? `unreachable: ${event.reason}` : "reachable again");
    const source = event.kind === "history" ? event.event.by : event.sentinel;
    return `${colors.dim(formatPreciseTimestamp(time))}  ${formatNode(source)}  ${description}`;
  };
}

/** The time after `+switch-master` in which a Sentinel rebuilds its list of replicas, in ms. */
const REPLICA_RELIST_WINDOW_MS = 100;

/**
 * Returns a filter that drops the `+slave` events that a Sentinel emits for every replica right after a
 * master switch. The filter is stateful and must receive the events in order.
 */
export function createEventNoiseFilter(): (event: ClusterEvent) => boolean {
  const switchedAt = new Map<string, number>();
  return (event) => {
    if (event.kind !== "sentinel") return true;
    const { channel } = event.event;
    if (channel === "+switch-master") switchedAt.set(event.sentinel, event.time);
    const elapsedMs = event.time - (switchedAt.get(event.sentinel) ?? -Infinity);
    return channel !== "+slave" || elapsedMs > REPLICA_RELIST_WINDOW_MS;
  };
}

function describeHistoryEvent({ kind, node, from, to, epoch, cause, remaining = [] }: HistoryEvent): string {
  const causeSuffix = cause === undefined ? "" : `: ${cause.split("\n")[0] ?? ""}`;
  switch (kind) {
    case "node-down":
      return `${node ?? "?"} exited${causeSuffix}`;
    case "node-up":
      return `${node ?? "?"} started${cause === undefined ? "" : ` (${cause})`}`;
    case "crash-loop":
      return `${node ?? "?"} is in a crash loop and is restarted with increasing delays${causeSuffix}`;
    case "failover":
    case "switchover": {
      const epochSuffix = epoch === undefined || epoch === null ? "" : ` at epoch ${epoch}`;
      return `${kind} ${from ?? "?"} → ${to ?? "?"}${epochSuffix}${causeSuffix}`;
    }
    case "operation":
      return `${cause?.split("\n")[0] ?? kind}${remaining.length === 0 ? "" : `; remaining: ${remaining.join(", ")}`}`;
    case "supervisor":
      return cause?.split("\n")[0] ?? kind;
    default:
      return `${kind}${node === undefined ? "" : ` ${node}`}${causeSuffix}`;
  }
}

/**
 * The data needed to show node names in an event's description. `EventNodeNameLookup.voters` maps the IDs that
 * Sentinels use in leader votes to their node names.
 */
export interface EventNodeNameLookup {
  topology: Topology;
  voters: ReadonlyMap<string, NodeId>;
}

/**
 * Renders a Sentinel event as a colored description, or as Sentinel's raw message if there is no description
 * for it.
 */
export function renderSentinelEvent(
  names: EventNodeNameLookup,
  event: SentinelEvent,
  colors: Colors,
): string {
  const description = describeSentinelEvent(names, event);
  return description === null
    ? colors.dim(`${event.channel} ${event.raw}`)
    : colorizeByChannel(event.channel, description, colors);
}

function colorizeByChannel(channel: string, text: string, colors: Colors): string {
  if (channel === "+switch-master" || channel === "+promoted-slave") return colors.green(text);
  if (channel.startsWith("-failover-abort")) return colors.red(text);
  return channel === "+sdown" || channel === "+odown" ? colors.yellow(text) : text;
}

/**
 * Describes a Sentinel event in plain text. Returns null for an event without a description; the caller then
 * shows the raw message.
 */
export function describeSentinelEvent(names: EventNodeNameLookup, event: SentinelEvent): string | null {
  const getNodeName = (address: Address) => formatNodeOrAddress(names.topology, address);
  switch (event.kind) {
    case "switch-master":
      return `now reports ${getNodeName(event.to)} as master (was ${getNodeName(event.from)})`;
    case "epoch":
      return `advanced to epoch ${event.epoch}`;
    case "other":
      return describeVoteOrTilt(names, event);
    case "instance": {
      const description = INSTANCE_EVENT_TEXTS[event.channel]?.(getNodeName(event.address));
      if (description === undefined) return null;
      return event.detail === null ? description : `${description} (${event.detail.replace(/^#/, "")})`;
    }
  }
}

const INSTANCE_EVENT_TEXTS: Record<string, (node: string) => string> = {
  "+sdown": (node) => `marked ${node} as subjectively down: not responding`,
  "-sdown": (node) => `${node} is responding again`,
  "+odown": (node) => `marked ${node} as objectively down: a quorum of Sentinels agrees`,
  "-odown": (node) => `${node} is no longer objectively down`,
  "+try-failover": (node) => `attempting a failover of ${node} and requesting votes`,
  "+elected-leader": () => "was elected failover leader",
  "+failover-state-select-slave": () => "selecting a replica to promote",
  "+selected-slave": (node) => `selected ${node} for promotion`,
  "+failover-state-send-slaveof-noone": (node) => `promoting ${node}`,
  "+failover-state-wait-promotion": (node) => `waiting for ${node} to become master`,
  "+promoted-slave": (node) => `confirmed that ${node} is now master`,
  "+failover-state-reconf-slaves": () => "reconfiguring the other replicas to use the new master",
  "+slave-reconf-sent": (node) => `sent REPLICAOF with the new master to ${node}`,
  "+slave-reconf-inprog": (node) => `${node} is syncing with the new master`,
  "+slave-reconf-done": (node) => `${node} is in sync with the new master`,
  "+failover-end": () => "completed the failover",
  "+failover-end-for-timeout": () => "ended the failover because failover-timeout expired",
  "-failover-abort-not-elected": () => "aborted the failover: not elected leader",
  "-failover-abort-no-good-slave": () => "aborted the failover: no replica is eligible for promotion",
  "+config-update-from": (node) => `received the new configuration from ${node}`,
  "+convert-to-slave": (node) => `converted ${node} to a replica`,
  "+slave": (node) => `discovered replica ${node}`,
  "+sentinel": (node) => `discovered Sentinel ${node}`,
  "+monitor": (node) => `started monitoring master ${node}`,
  "+reset-master": (node) => `reset its state for ${node} and its replicas`,
  "+failover-detected": (node) => `detected a failover of ${node} that was not led by a Sentinel`,
  "+fix-slave-config": (node) => `reconfigured ${node} to replicate from the correct master`,
  "+set": (node) => `changed a monitoring setting for ${node}`,
  "+reboot": (node) => `${node} was restarted`,
  "-role-change": (node) => `${node} now reports an unexpected role`,
  "+role-change": (node) => `${node} now reports the expected role`,
};

/**
 * Describes a leader vote, whose payload is `<id> <epoch>`, or a TILT event. Returns null for other events.
 */
function describeVoteOrTilt({ voters }: EventNodeNameLookup, { channel, raw }: SentinelEvent): string | null {
  const [id = "", epoch] = raw.split(" ");
  if (channel === "+tilt")
    return "entered TILT mode (its clock jumped or it was suspended) and takes no action";
  if (channel === "-tilt") return "exited TILT mode";
  if (channel !== "+vote-for-leader") return null;
  return `voted for ${voters.get(id) ?? id} as leader at epoch ${epoch ?? "?"}`;
}
