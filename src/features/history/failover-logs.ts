import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import { parseSentinelEvent, type SentinelEvent } from "../../redis/sentinel-events.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { LogLine } from "../../runtimes/shared/logs/log-lines.ts";

/**
 * One failover as recorded in the log of one Sentinel. Times are Unix timestamps in ms; a field is null if
 * the Sentinel did not log it.
 */
export interface SentinelFailoverLog {
  sentinel: NodeId;
  from: NodeId;
  to: NodeId;
  epoch: number | null;
  /**
   * Whether this Sentinel led the failover. Only the leader's epoch is reliable: the others may have learned
   * of a later epoch in the meantime.
   */
  isLeader: boolean;
  /**
   * When the Sentinel marked the master as subjectively down (`+sdown`). The next field is when the quorum
   * agreed (`+odown`).
   */
  downAt: number | null;
  agreedAt: number | null;
  /** The number of Sentinels that agreed that the master was down, and the quorum, such as `3/2`. */
  quorumVotes: string | null;
  /** When the Sentinel received `SENTINEL FAILOVER`. */
  requestedAt: number | null;
  attemptedAt: number | null;
  electedAt: number | null;
  /** Number of failover attempts by this Sentinel, including the current one. */
  attempts: number;
  /** When the Sentinel saw the selected replica report the master role. */
  promotedAt: number | null;
  /** When the Sentinel started to return the new master to clients. */
  announcedAt: number;
}

/** Matches the Sentinel log lines that are relevant to failovers. */
export const SENTINEL_EVENT_LINE_PATTERN =
  /(?:[*#] |message=")(?:[+-][a-z]|Executing user requested FAILOVER)/;

type PendingFailover = Omit<SentinelFailoverLog, "sentinel" | "from" | "to" | "announcedAt"> & {
  from: NodeId | null;
  to: NodeId | null;
};

/** Extracts the failovers of this cluster from Sentinel log lines, oldest first for each Sentinel. */
export function parseSentinelFailovers(topology: Topology, lines: readonly LogLine[]): SentinelFailoverLog[] {
  const sentinels = [...new Set(lines.map((line) => line.node))];
  return sentinels.flatMap((id) =>
    new SentinelLogParser(topology, id).parse(lines.filter((line) => line.node === id)),
  );
}

/** Parses the event in a Sentinel log line. Returns null if the line is not an event. */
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
        this.pending.requestedAt = line.time;
    }
    // The leader announces the promoted replica before it finishes the failover, so report an unfinished
    // failover too.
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
        // Ignore `-sdown` during a failover: the old master may come back as a replica before the failover
        // finishes.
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
    requestedAt: null,
    attemptedAt: null,
    electedAt: null,
    attempts,
    promotedAt: null,
  };
}

/** A failover-related event in the log of a data node. `time` is a Unix timestamp in ms. */
export type NodeFailoverLogEvent = { node: NodeId; time: number } & NodeLogEventDetails;

type NodeLogEventDetails =
  | { kind: "promoted" }
  /**
   * The node started a new replication history. The history with ID `replId` is valid up to `offset` (bytes).
   */
  | { kind: "new-replid"; replId: string; offset: number }
  | { kind: "lost" }
  /** The node has all data up to `offset` (bytes) and requests a partial resync from there. */
  | { kind: "psync"; replId: string; offset: number }
  | { kind: "linked"; to: NodeId | null };

/**
 * Matches the data node log lines that are relevant to failovers. Valkey logs "primary" where Redis logs
 * "master".
 */
export const NODE_FAILOVER_LINE_PATTERN =
  /(?:MASTER|PRIMARY) MODE enabled|Setting secondary replication ID|Connection with (?:master|primary) lost|Connecting to (?:MASTER|PRIMARY)|Trying a partial resync|Successful partial resync|sync: Finished with success/;

const NEW_REPL_ID_PATTERN = /^Setting secondary replication ID to (\w+), valid up to offset: (\d{1,15})\b/;
const PSYNC_REQUEST_PATTERN = /^Trying a partial resynchronization \(request (\w+):(\d{1,15})\)/;
const CONNECTING_PATTERN = /^Connecting to (?:MASTER|PRIMARY) (.+):(\d+)/;
const SYNC_FINISHED_PATTERN =
  /^(?:Successful partial resynchronization|(?:MASTER|PRIMARY) <-> REPLICA sync: Finished with success)/;

/** Extracts the failover-related events from the log lines of all data nodes, oldest first. */
export function parseNodeFailoverLogEvents(
  topology: Topology,
  lines: readonly LogLine[],
): NodeFailoverLogEvent[] {
  const masterByNode = new Map<NodeId, NodeId>();
  return lines
    .flatMap((line): NodeFailoverLogEvent[] => {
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
  if (forkId !== undefined) return { kind: "new-replid", replId: forkId, offset: Number(forkOffset) - 1 };
  const [, psyncId, psyncOffset] = PSYNC_REQUEST_PATTERN.exec(message) ?? [];
  // The logged offset is that of the first byte that the replica is missing.
  return psyncId === undefined ? null : { kind: "psync", replId: psyncId, offset: Number(psyncOffset) - 1 };
}
