import { parseReportedHost } from "../config/names-and-addresses.ts";

/**
 * Types for the events that Sentinel publishes. `PSUBSCRIBE *` on a Sentinel delivers one message per event,
 * and the channel is the event's name.
 */

export interface SentinelEventAddress {
  host: string;
  port: number;
}

export type SentinelEvent =
  | {
      kind: "switch-master";
      channel: "+switch-master";
      /** The master's name. */
      name: string;
      from: SentinelEventAddress;
      to: SentinelEventAddress;
      raw: string;
    }
  | {
      kind: "epoch";
      channel: "+new-epoch";
      epoch: number;
      raw: string;
    }
  | {
      /**
       * An event about one instance, such as `+sdown`, `+promoted-slave` or `-failover-abort-not-elected`.
       */
      kind: "instance";
      channel: string;
      instance: "master" | "replica" | "sentinel";
      name: string;
      address: SentinelEventAddress;
      /** The master that the instance belongs to. For a master, this is the instance itself. */
      master: { name: string; address: SentinelEventAddress };
      /** The text after the addresses, such as `#quorum 2/2`. */
      detail: string | null;
      raw: string;
    }
  | {
      /**
       * Any other event, such as `+tilt`, `-tilt`, `+vote-for-leader <run id> <epoch>`, or one that a later
       * Redis version adds.
       */
      kind: "other";
      channel: string;
      raw: string;
    };

/** Parses a Sentinel Pub/Sub message. Never throws: a message in an unknown format has the kind `other`. */
export function parseSentinelEvent(channel: string, message: string): SentinelEvent {
  return (
    parseSwitchMaster(channel, message) ??
    parseNewEpoch(channel, message) ??
    parseInstanceEvent(channel, message) ?? {
      kind: "other",
      channel,
      raw: message,
    }
  );
}

/** Parses a `+switch-master` message, such as `mymaster 127.0.0.1 6379 127.0.0.1 6380`. */
function parseSwitchMaster(channel: string, raw: string): SentinelEvent | null {
  if (channel !== "+switch-master") return null;
  const [name, fromHost, fromPort, toHost, toPort, ...extra] = raw.split(" ");
  const from = parseEventAddress(fromHost, fromPort);
  const to = parseEventAddress(toHost, toPort);
  if (name === undefined || from === null || to === null || extra.length > 0) return null;
  return { kind: "switch-master", channel, name, from, to, raw };
}

function parseNewEpoch(channel: string, raw: string): SentinelEvent | null {
  if (channel !== "+new-epoch" || !/^\d+$/.test(raw)) return null;
  return { kind: "epoch", channel, epoch: Number(raw), raw };
}

const INSTANCE_TYPES = {
  master: "master",
  slave: "replica",
  replica: "replica",
  sentinel: "sentinel",
} as const;

/**
 * Parses `<type> <name> <ip> <port>[ @ <master> <ip> <port>][
 * <detail>]`, the format that sentinelEvent() writes for `%@`. A master's event has no `@` part.
 */
function parseInstanceEvent(channel: string, raw: string): SentinelEvent | null {
  const [type = "", name, host, port, ...rest] = raw.split(" ");
  const instanceAddress = parseEventAddress(host, port);
  if (!isInstanceType(type) || name === undefined || instanceAddress === null) return null;
  const common = {
    kind: "instance",
    channel,
    instance: INSTANCE_TYPES[type],
    name,
    address: instanceAddress,
    raw,
  } as const;
  if (rest[0] !== "@")
    return { ...common, master: { name, address: instanceAddress }, detail: rest.join(" ") || null };
  const [, masterName, masterHost, masterPort, ...detail] = rest;
  const master = parseEventAddress(masterHost, masterPort);
  if (masterName === undefined || master === null) return null;
  return { ...common, master: { name: masterName, address: master }, detail: detail.join(" ") || null };
}

function isInstanceType(type: string): type is keyof typeof INSTANCE_TYPES {
  return Object.hasOwn(INSTANCE_TYPES, type);
}

function parseEventAddress(
  reportedHost: string | undefined,
  port: string | undefined,
): SentinelEventAddress | null {
  const host = parseReportedHost(reportedHost);
  if (host === null || port === undefined || !/^\d{1,5}$/.test(port)) return null;
  return { host, port: Number(port) };
}
