import type { Address } from "../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import type { SentinelEvent } from "../../redis/sentinel-events.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { Colors } from "../../terminal/colors.ts";
import {
  escapeControlChars,
  formatPreciseTimestamp,
  createNodeNameFormatter,
} from "../../terminal/text-format.ts";

/** Returns a function that formats a cluster event as one line: its time, source and description. */
export function createEventFormatter(
  names: EventNameLookup,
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
          : colors.yellow(event.kind === "lost" ? `does not answer: ${event.reason}` : "answers again");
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

function describeHistoryEvent({ kind, node, from, to, epoch, cause }: HistoryEvent): string {
  const causeSuffix = cause === undefined ? "" : `: ${cause.split("\n")[0] ?? ""}`;
  switch (kind) {
    case "node-down":
      return `${node ?? "?"} has ended${causeSuffix}`;
    case "node-up":
      return `${node ?? "?"} started${cause === undefined ? "" : ` (${cause})`}`;
    case "crash-loop":
      return `${node ?? "?"} does not stay up, and is tried less and less often${causeSuffix}`;
    case "failover":
    case "switchover": {
      const epochSuffix = epoch === undefined || epoch === null ? "" : ` at epoch ${epoch}`;
      return `${kind} ${from ?? "?"} → ${to ?? "?"}${epochSuffix}${causeSuffix}`;
    }
    case "operation":
    case "supervisor":
      return cause?.split("\n")[0] ?? kind;
    default:
      return `${kind}${node === undefined ? "" : ` ${node}`}${causeSuffix}`;
  }
}

/**
 * The data needed to show node names in an event's description. `EventNameLookup.voters` maps the IDs that
 * Sentinels use in leader votes to their node names.
 */
export interface EventNameLookup {
  topology: Topology;
  voters: ReadonlyMap<string, NodeId>;
}

/**
 * Renders a Sentinel event as a colored description, or as Sentinel's raw message if there is no description
 * for it.
 */
export function renderSentinelEvent(names: EventNameLookup, event: SentinelEvent, colors: Colors): string {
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
export function describeSentinelEvent(names: EventNameLookup, event: SentinelEvent): string | null {
  const getNodeName = (address: Address) => formatNodeOrAddress(names.topology, address);
  switch (event.kind) {
    case "switch-master":
      return `sends clients to ${getNodeName(event.to)} (was ${getNodeName(event.from)})`;
    case "epoch":
      return `is at epoch ${event.epoch}`;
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
  "+sdown": (node) => `hears nothing of ${node}: subjectively down`,
  "-sdown": (node) => `hears ${node} again`,
  "+odown": (node) => `enough Sentinels agree that ${node} is down: objectively down`,
  "-odown": (node) => `${node} is not objectively down any more`,
  "+try-failover": (node) => `wants to fail ${node} over and asks for votes`,
  "+elected-leader": () => "is elected to lead the failover",
  "+failover-state-select-slave": () => "chooses a replica",
  "+selected-slave": (node) => `has chosen ${node}`,
  "+failover-state-send-slaveof-noone": (node) => `tells ${node} to be master`,
  "+failover-state-wait-promotion": (node) => `waits for ${node} to be master`,
  "+promoted-slave": (node) => `sees that ${node} is master now`,
  "+failover-state-reconf-slaves": () => "points the other replicas to the new master",
  "+slave-reconf-sent": (node) => `has told ${node} whom to follow`,
  "+slave-reconf-inprog": (node) => `sees ${node} follow the new master`,
  "+slave-reconf-done": (node) => `sees ${node} in sync`,
  "+failover-end": () => "has finished the failover",
  "+failover-end-for-timeout": () => "has ended the failover at its timeout",
  "-failover-abort-not-elected": () => "gives up: it was not elected",
  "-failover-abort-no-good-slave": () => "gives up: it finds no replica fit to be promoted",
  "+config-update-from": (node) => `learns the new configuration from ${node}`,
  "+convert-to-slave": (node) => `makes ${node} a replica`,
  "+slave": (node) => `knows ${node} as a replica`,
  "+sentinel": (node) => `knows the Sentinel ${node}`,
  "+monitor": (node) => `watches the master ${node}`,
  "+reset-master": (node) => `has forgotten all it knew of ${node} and its replicas`,
  "+failover-detected": (node) => `notices a failover of ${node} that no Sentinel led`,
  "+fix-slave-config": (node) => `points ${node} to the master that it should follow`,
  "+set": (node) => `was given another setting for ${node}`,
  "+reboot": (node) => `${node} was restarted`,
  "-role-change": (node) => `sees ${node} in another role than it knew`,
  "+role-change": (node) => `sees ${node} in the role it knew`,
};

/**
 * Describes a leader vote, whose payload is `<id> <epoch>`, or a TILT event. Returns null for other events.
 */
function describeVoteOrTilt({ voters }: EventNameLookup, { channel, raw }: SentinelEvent): string | null {
  const [id = "", epoch] = raw.split(" ");
  if (channel === "+tilt") return "is in TILT (its clock jumped, or it was frozen) and acts on nothing";
  if (channel === "-tilt") return "is out of TILT";
  if (channel !== "+vote-for-leader") return null;
  return `votes for ${voters.get(id) ?? id} at epoch ${epoch ?? "?"}`;
}
