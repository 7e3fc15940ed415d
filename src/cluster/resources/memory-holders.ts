import { CLIENT_MADE_PARTS } from "../key-groups/key-census.ts";
import type { MasterMemoryUsage } from "./memory-usage.ts";
import { getCurrentActivity, toClientLabel, type ClientGroup } from "./node-activity-report.ts";
import type { Snapshot } from "../snapshot.ts";

/** A part of the memory that clients fill without storing keys. */
export type HeldPart = (typeof CLIENT_MADE_PARTS)[number];

/** A held part of a node's memory, and who holds it. */
export interface MemoryHolder {
  kind: HeldPart;
  /** A phrase without a secret or a figure, such as `the subscriptions of client gateway (user app, from 10.0.0.7)`. */
  name: string;
  /** Null unless one group of clients holds most of it. */
  client: ClientGroup | null;
  /** The parts of the memory that count toward it. */
  parts: HeldPart[];
}

interface PartDescription {
  name: string;
  /** The words before the client. */
  ofClient: string;
  /** Returns a measure of what a group holds. */
  weigh(group: ClientGroup): number;
  /** The most bytes of the part that one unit of that measure explains. */
  maxBytesPerUnit: number;
}

const countSubscriptions = ({ channels, patterns }: ClientGroup): number => channels + patterns;

/** Redis records no client for scripts and functions. */
const PARTS: Record<HeldPart, PartDescription> = {
  clients: {
    name: "client buffers",
    ofClient: "the buffers of",
    weigh: ({ bufferBytes }) => bufferBytes,
    maxBytesPerUnit: 1,
  },
  scripts: { name: "cached scripts", ofClient: "", weigh: () => 0, maxBytesPerUnit: 0 },
  functions: { name: "function libraries", ofClient: "", weigh: () => 0, maxBytesPerUnit: 0 },
  subscriptions: {
    name: "Pub/Sub subscriptions",
    ofClient: "the subscriptions of",
    weigh: countSubscriptions,
    maxBytesPerUnit: 200,
  },
  tracking: {
    name: "the CLIENT TRACKING table",
    ofClient: "the CLIENT TRACKING table, now used by",
    weigh: ({ trackingClients }) => trackingClients,
    maxBytesPerUnit: Infinity,
  },
  watchedKeys: {
    name: "watched keys",
    ofClient: "the watched keys of",
    weigh: ({ watchedKeys }) => watchedKeys ?? 0,
    maxBytesPerUnit: 200,
  },
  // CLIENT LIST does not count the keys that a client waits for, but their names are in its buffers.
  blockingKeys: {
    name: "the keys that blocked clients wait for",
    ofClient: "the blocking commands of",
    weigh: ({ blockedClients, bufferBytes }) => (blockedClients > 0 ? bufferBytes : 0),
    maxBytesPerUnit: 20,
  },
};

/** A subscription adds less than this to its client's memory, in bytes. */
const MAX_CLIENT_BYTES_PER_SUBSCRIPTION = 64;

/** Describes each part of a node's memory that clients hold, from the supervisor's last record of the clients. */
export function describeMemoryHolders(snapshot: Snapshot, memory: MasterMemoryUsage): MemoryHolder[] {
  const holders = CLIENT_MADE_PARTS.map((kind): MemoryHolder => {
    const client = findHoldingClient(snapshot, memory, kind);
    const { name, ofClient } = PARTS[kind];
    return {
      kind,
      client,
      parts: [kind],
      name: client === null ? name : `${ofClient} client ${toClientLabel(client)}`,
    };
  });
  const buffering = findHoldingClient(snapshot, memory, "clients");
  if (
    buffering === null ||
    buffering.bufferBytes > MAX_CLIENT_BYTES_PER_SUBSCRIPTION * countSubscriptions(buffering)
  )
    return holders;
  // That client's "buffers" are its own list of its subscriptions.
  return holders
    .filter(({ kind }) => kind !== "clients")
    .map((each) => (each.kind === "subscriptions" ? { ...each, parts: ["subscriptions", "clients"] } : each));
}

/** Returns the group of clients that holds most of a part, or null if there is none. */
export function findHoldingClient(
  snapshot: Snapshot,
  { node, overhead }: MasterMemoryUsage,
  part: HeldPart,
): ClientGroup | null {
  const groups = getCurrentActivity(snapshot, node)?.report.clientGroups ?? [];
  const weigh = (group: ClientGroup): number => PARTS[part].weigh(group);
  const [largest] = groups.toSorted((one, other) => weigh(other) - weigh(one));
  if (largest === undefined || weigh(largest) <= groups.reduce((sum, each) => sum + weigh(each), 0) / 2)
    return null;
  // The record lists only the largest groups, and can be half a minute old. The rest belongs to clients that it lacks.
  return weigh(largest) * PARTS[part].maxBytesPerUnit > overhead[part] / 3 ? largest : null;
}
