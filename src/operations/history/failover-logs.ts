import { formatNodeOrAddress } from "../../cluster/view.ts";
import { parseSentinelEvent, type SentinelEvent } from "../../redis/events.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { LogLine } from "../../runtimes/logs/log-lines.ts";

/** One move of the master as one Sentinel logged it. Times are wall clock ms; null is what it did not log. */
export interface SentinelFailoverLog {
  sentinel: NodeId;
  from: NodeId;
  to: NodeId;
  epoch: number | null;
  /** It led the failover: its epoch is certain, others may have heard of a later one meanwhile. */
  isLeader: boolean;
  /** It held the master for down (s_down), and a quorum agreed (o_down). */
  downAt: number | null;
  agreedAt: number | null;
  /** `3/2`: how many agreed, of how many needed. */
  quorumVotes: string | null;
  /** It was asked for this failover (SENTINEL FAILOVER). */
  askedAt: number | null;
  attemptedAt: number | null;
  electedAt: number | null;
  /** How many attempts it made itself, this one included. */
  attempts: number;
  /** It saw the replica answer as master. */
  promotedAt: number | null;
  /** From then on it told clients the new master. */
  announcedAt: number;
}

/** The lines of a Sentinel's log that tell of failovers. */
export const SENTINEL_EVENT_LINE_PATTERN =
  /(?:[*#] |message=")(?:[+-][a-z]|Executing user requested FAILOVER)/;

type PendingFailover = Omit<SentinelFailoverLog, "sentinel" | "from" | "to" | "announcedAt"> & {
  from: NodeId | null;
  to: NodeId | null;
};

/** The moves of this topology's master that a Sentinel's log tells, oldest first. */
export function parseSentinelFailovers(topology: Topology, lines: readonly LogLine[]): SentinelFailoverLog[] {
  const sentinels = [...new Set(lines.map((line) => line.node))];
  return sentinels.flatMap((id) =>
    new SentinelLogParser(topology, id).parse(lines.filter((line) => line.node === id)),
  );
}

/** The event that a log line tells, or null. */
export function parseSentinelLogEvent({ message }: LogLine): SentinelEvent | null {
  if (!/^[+-][a-z]/.test(message)) return null;
  const [channel = "", ...args] = message.split(" ");
  return parseSentinelEvent(channel, args.join(" "));
}

class SentinelLogParser {
  private readonly failovers: SentinelFailoverLog[] = [];
  private epoch: number | null = null;
  private pending: PendingFailover = createPendingFailover(0);

  constructor(
    private readonly topology: Topology,
    private readonly sentinel: NodeId,
  ) {}

  parse(lines: readonly LogLine[]): SentinelFailoverLog[] {
    for (const line of lines) {
      if (line.time === null) continue;
      const event = parseSentinelLogEvent(line);
      if (event !== null) this.handleEvent(event, line.time);
      else if (line.message === `Executing user requested FAILOVER of '${this.topology.name}'`)
        this.pending.askedAt = line.time;
    }
    // It names the promoted replica before it has ended the failover.
    const { from, to, promotedAt } = this.pending;
    if (from !== null && to !== null && promotedAt !== null) this.recordFailover(from, to, promotedAt);
    return this.failovers;
  }

  private handleEvent(event: SentinelEvent, time: number): void {
    if (event.kind === "epoch") this.epoch = event.epoch;
    if (event.kind === "switch-master" && event.name === this.topology.name)
      this.recordFailover(
        formatNodeOrAddress(this.topology, event.from),
        formatNodeOrAddress(this.topology, event.to),
        time,
      );
    if (event.kind === "instance" && event.master.name === this.topology.name)
      this.handleInstanceEvent(event, time);
  }

  private handleInstanceEvent(event: SentinelEvent & { kind: "instance" }, time: number): void {
    const { pending } = this;
    const isAboutMaster = event.instance === "master";
    switch (event.channel) {
      case "+sdown":
        if (isAboutMaster) pending.downAt ??= time;
        break;
      case "-sdown":
        // The old master answers again, as a replica, before a failover under way has ended.
        if (isAboutMaster && pending.attemptedAt === null)
          Object.assign(pending, { downAt: null, agreedAt: null });
        break;
      case "+odown":
        pending.agreedAt ??= time;
        pending.quorumVotes ??= /#quorum (\d+\/\d+)/.exec(event.detail ?? "")?.[1] ?? null;
        break;
      case "+try-failover":
        pending.attemptedAt = time;
        pending.attempts += 1;
        pending.epoch = this.epoch;
        break;
      case "+elected-leader":
        pending.electedAt = time;
        pending.isLeader = true;
        break;
      case "+selected-slave":
        pending.from = formatNodeOrAddress(this.topology, event.master.address);
        pending.to = formatNodeOrAddress(this.topology, event.address);
        break;
      case "+promoted-slave":
        pending.promotedAt = time;
        break;
      default:
        if (event.channel.startsWith("-failover-abort")) this.handleAbort();
    }
  }

  private handleAbort(): void {
    const { downAt, agreedAt, quorumVotes, attempts } = this.pending;
    this.pending = { ...createPendingFailover(attempts), downAt, agreedAt, quorumVotes };
  }

  private recordFailover(from: NodeId, to: NodeId, time: number): void {
    const { pending } = this;
    const isLeader = pending.isLeader && pending.to === to;
    this.failovers.push({
      ...pending,
      sentinel: this.sentinel,
      from,
      to,
      isLeader,
      epoch: isLeader ? pending.epoch : this.epoch,
      announcedAt: isLeader ? (pending.promotedAt ?? time) : time,
    });
    this.pending = createPendingFailover(0);
  }
}

function createPendingFailover(attempts: number): PendingFailover {
  return {
    from: null,
    to: null,
    epoch: null,
    isLeader: false,
    downAt: null,
    agreedAt: null,
    quorumVotes: null,
    askedAt: null,
    attemptedAt: null,
    electedAt: null,
    attempts,
    promotedAt: null,
  };
}

/** An event in a data node's log about its part in a failover. Times are wall clock ms. */
export type NodeLogEvent = { node: NodeId; time: number } & NodeLogEventDetails;

type NodeLogEventDetails =
  | { kind: "promoted" }
  /** Where its history ends and its own begins: bytes. */
  | { kind: "forks"; replId: string; offset: number }
  | { kind: "lost" }
  /** It has everything up to this offset and asks for what follows: bytes. */
  | { kind: "asks"; replId: string; offset: number }
  | { kind: "linked"; to: NodeId | null };

/** The lines of a node's log that tell of failovers. Valkey says primary where Redis says master. */
export const NODE_FAILOVER_LINE_PATTERN =
  /(?:MASTER|PRIMARY) MODE enabled|Setting secondary replication ID|Connection with (?:master|primary) lost|Connecting to (?:MASTER|PRIMARY)|Trying a partial resync|Successful partial resync|sync: Finished with success/;

const NEW_REPL_ID_PATTERN = /^Setting secondary replication ID to (\w+), valid up to offset: (\d+)/;
const PSYNC_REQUEST_PATTERN = /^Trying a partial resynchronization \(request (\w+):(\d+)\)/;
const CONNECTING_PATTERN = /^Connecting to (?:MASTER|PRIMARY) (.+):(\d+)/;
const SYNC_FINISHED_PATTERN =
  /^(?:Successful partial resynchronization|(?:MASTER|PRIMARY) <-> REPLICA sync: Finished with success)/;

/** The failover events that all nodes log, oldest first. */
export function parseNodeLogEvents(topology: Topology, lines: readonly LogLine[]): NodeLogEvent[] {
  const masterByNode = new Map<NodeId, NodeId>();
  return lines
    .flatMap((line): NodeLogEvent[] => {
      const { node, time, message } = line;
      const [, host, port] = CONNECTING_PATTERN.exec(message) ?? [];
      if (host !== undefined)
        masterByNode.set(node, formatNodeOrAddress(topology, { host, port: Number(port) }));
      const details = time === null ? null : parseNodeLogMessage(message, masterByNode.get(node) ?? null);
      return details === null || time === null ? [] : [{ node, time, ...details }];
    })
    .sort((a, b) => a.time - b.time);
}

function parseNodeLogMessage(message: string, master: NodeId | null): NodeLogEventDetails | null {
  if (/^(?:MASTER|PRIMARY) MODE enabled/.test(message)) return { kind: "promoted" };
  if (/^Connection with (?:master|primary) lost/.test(message)) return { kind: "lost" };
  if (SYNC_FINISHED_PATTERN.test(message)) return { kind: "linked", to: master };
  const [, forkId, forkOffset] = NEW_REPL_ID_PATTERN.exec(message) ?? [];
  if (forkId !== undefined) return { kind: "forks", replId: forkId, offset: Number(forkOffset) - 1 };
  const [, psyncId, psyncOffset] = PSYNC_REQUEST_PATTERN.exec(message) ?? [];
  // It names the first byte that it does not have.
  return psyncId === undefined ? null : { kind: "asks", replId: psyncId, offset: Number(psyncOffset) - 1 };
}
