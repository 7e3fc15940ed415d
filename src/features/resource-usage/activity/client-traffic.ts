import { parseClientInfo } from "../../../engine/parse-diagnostics.ts";

/** What a connection sends and receives. The values are only comparable within one sample. */
export interface Traffic {
  requests: number;
  bytesIn: number;
  bytesOut: number;
}

/** The size of a small request or reply. */
const SMALL_BYTES = 100;

/**
 * Compares the traffic of connections over several `CLIENT LIST` replies.
 *
 * Redis 8 and Valkey 8 count each connection's commands and bytes. Older servers only show the buffers that they are working
 * on, so each reply is a random sample of the traffic.
 */
export class TrafficSample {
  /** The lines of the connections that were less than a second old, by ID. */
  readonly newConnections = new Map<string, string>();
  private readonly connections = new Map<string, { first: Traffic; total: Traffic }>();
  private listCount = 0;

  add(list: string): void {
    this.listCount++;
    for (const [line] of list.matchAll(/.+/g)) {
      const fields = parseClientInfo(line);
      const { id = "", age } = fields;
      if (age === "0") this.newConnections.set(id, line);
      const now = readTraffic(fields);
      const known = this.connections.get(id);
      if (known === undefined) this.connections.set(id, { first: now, total: now });
      else known.total = "tot-cmds" in fields ? combine(now, known.first, -1) : combine(now, known.total, 1);
    }
  }

  /** Returns the traffic of a line of the last reply. With only one reply, it is a mean over a longer time. */
  get(fields: Record<string, string>): Traffic {
    const known = this.connections.get(fields["id"] ?? "");
    const read = (name: string) => Number(fields[name] ?? 0);
    if (this.listCount > 1 && known !== undefined) return known.total;
    const now = readTraffic(fields);
    if ("tot-cmds" in fields) return combine(NO_TRAFFIC, now, 1 / (1 + read("age")));
    // The recent peak of the reply buffer reveals a client that pipelines.
    return { ...now, requests: 1 + read("rbp") / SMALL_BYTES };
  }
}

const NO_TRAFFIC: Traffic = { requests: 0, bytesIn: 0, bytesOut: 0 };

function combine(a: Traffic, b: Traffic, factor: number): Traffic {
  return {
    requests: a.requests + b.requests * factor,
    bytesIn: a.bytesIn + b.bytesIn * factor,
    bytesOut: a.bytesOut + b.bytesOut * factor,
  };
}

function readTraffic(fields: Record<string, string>): Traffic {
  const read = (name: string) => Number(fields[name] ?? 0);
  if ("tot-cmds" in fields)
    return { requests: read("tot-cmds"), bytesIn: read("tot-net-in"), bytesOut: read("tot-net-out") };
  // Our own connection is always in a request.
  if (fields["cmd"] === "client|list") return NO_TRAFFIC;
  return {
    requests: Math.ceil(read("obl") / SMALL_BYTES),
    bytesIn: read("qbuf") + read("argv-mem"),
    bytesOut: read("obl") + read("omem"),
  };
}
