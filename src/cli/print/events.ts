import type { Address } from "../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../cluster/view.ts";
import type { ClusterEvent } from "../../operations/events/cluster-event.ts";
import type { SentinelEvent } from "../../redis/events.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { listAllNodes, type NodeId, type Topology } from "../../topology/model.ts";
import type { Colors } from "./colours.ts";
import { escapeControlChars, formatPreciseTimestamp, createNodeNameFormatter } from "./text.ts";

/** One event on a line: when, who said it, what. */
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

/** A Sentinel makes its list of replicas anew with every switch: ms. */
const REPLICA_RELIST_WINDOW_MS = 100;

/**
 * False for what a person need not read: that a Sentinel knows every replica again, right after it switched to another
 * master. To be asked of one event after the other.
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
    case "gave-up":
      return `${node ?? "?"} does not stay up, and is tried less and less often${causeSuffix}`;
    case "failover":
    case "switchover": {
      const epochSuffix = epoch === undefined || epoch === null ? "" : ` at epoch ${epoch}`;
      return `${kind} ${from ?? "?"} → ${to ?? "?"}${epochSuffix}${causeSuffix}`;
    }
    case "operation":
    case "steward":
      return cause?.split("\n")[0] ?? kind;
    default:
      return `${kind}${node === undefined ? "" : ` ${node}`}${causeSuffix}`;
  }
}

/** The names needed to say an event in words: `voters` has the ids under which the Sentinels vote for each other. */
export interface EventNameLookup {
  topology: Topology;
  voters: ReadonlyMap<string, NodeId>;
}

/** A Sentinel's event in words, or as the Sentinel says it where we have none. */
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

/** Null for what has no words of ours: it is shown as Sentinel says it. */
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

/** `<id> <epoch>` of a vote; TILT has no arguments. */
function describeVoteOrTilt({ voters }: EventNameLookup, { channel, raw }: SentinelEvent): string | null {
  const [id = "", epoch] = raw.split(" ");
  if (channel === "+tilt") return "is in TILT (its clock jumped, or it was frozen) and acts on nothing";
  if (channel === "-tilt") return "is out of TILT";
  if (channel !== "+vote-for-leader") return null;
  return `votes for ${voters.get(id) ?? id} at epoch ${epoch ?? "?"}`;
}
