import { ask, type Question } from "../../cluster/ask.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { WRITE_COMMANDS } from "../../render/write-commands.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, type Context } from "../context.ts";
import { figuresOf, clientsIn, slowOf } from "./replies.ts";
import { HOUR_MS } from "../../topology/units.ts";

/** A client that writes to a replica: it keeps a connection to an old master, or asks nobody who is master. */
export interface Astray {
  /** `10.0.0.5:50412`, with its name where it has one. */
  client: string;
  command: string;
}

export interface Refused {
  node: NodeId;
  /** The first word of the reply, such as `READONLY`; `maxclients` of connections. */
  why: string;
  count: number;
}

export interface ClientsSeen {
  /** In the last hour, as far as somebody has watched. */
  refused: Refused[];
  /** Now. */
  astray: (Astray & { node: NodeId })[];
}

/** In the `CLIENT LIST` of a replica: whose last command was a write. */
export function astrayIn(reply: unknown): Astray[] {
  const writes = new Set(WRITE_COMMANDS);
  return clientsIn(reply)
    .filter(({ cmd = "", flags = "" }) => writes.has(cmd.toLowerCase()) && !/[MS]/.test(flags))
    .map(({ addr = "?", name = "", cmd = "" }) => ({
      client: name === "" ? addr : `${addr} (${name})`,
      command: cmd.toUpperCase(),
    }));
}

/** The errors that count as a refusal of somebody's command; a wrong command is its sender's own matter. */
const REFUSALS =
  /^errorstat_(READONLY|NOREPLICAS|MISCONF|OOM|LOADING|BUSY|MASTERDOWN|NOAUTH|NOPERM|WRONGPASS)$/;

/** The sections that have them, one each: INFO takes several since 7.0 only. */
const COUNTERS: Question[] = [
  ["INFO", "server"],
  ["INFO", "stats"],
  ["INFO", "errorstats"],
];

/** Looks again and again at what nodes refuse, which they count. */
export class RefusalWatch {
  private last: (Refused & { at: number })[] = [];
  private readonly counted = new Map<NodeId, Record<string, number>>();

  constructor(private readonly ctx: Context) {}

  async look({ nodes, master }: Pick<Snapshot, "nodes" | "master">): Promise<ClientsSeen> {
    const up = this.ctx.topology.redis.nodes.filter(({ id }) =>
      nodes.some(({ node, state }) => node === id && state === "up"),
    );
    const seen = await Promise.all(up.map((node) => this.of(node, node.id !== master?.node)));
    const at = this.ctx.clock.monotonic();
    this.last = [
      ...this.last.filter((each) => each.at > at - HOUR_MS),
      ...seen.flatMap(({ refused }) => refused.map((each) => ({ ...each, at }))),
    ];
    return { refused: summed(this.last), astray: seen.flatMap(({ astray }) => astray) };
  }

  private async of(node: RedisNode, isReplica: boolean): Promise<ClientsSeen> {
    const options = { ...this.ctx, deadlineMs: ASK_DEADLINE_MS };
    const heard = await ask(node, COUNTERS, options);
    if ("error" in heard) return { refused: [], astray: [] };
    const figures = figuresOf(heard.replies.join("\r\n"));
    const refused = refusedBetween(this.counted.get(node.id), figures).map((each) => ({
      node: node.id,
      ...each,
    }));
    this.counted.set(node.id, figures);
    // A list of thousands holds the server: only where somebody is in it who should not.
    if (!isReplica || !refused.some(({ why }) => why === "READONLY")) return { refused, astray: [] };
    const list = await ask(node, [["CLIENT", "LIST", "TYPE", "normal"]], options);
    const astray = "error" in list ? [] : astrayIn(list.replies[0]);
    return { refused, astray: astray.map((each) => ({ node: node.id, ...each })) };
  }
}

function summed(refused: readonly Refused[]): Refused[] {
  const all = new Map<string, Refused>();
  for (const { node, why, count } of refused) {
    const key = `${node} ${why}`;
    all.set(key, { node, why, count: count + (all.get(key)?.count ?? 0) });
  }
  return [...all.values()].toSorted((a, b) => b.count - a.count);
}

/** Counters that went back were set back by a restart, or by CONFIG RESETSTAT. */
export function refusedBetween(
  before: Record<string, number> | undefined,
  now: Record<string, number>,
): Omit<Refused, "node">[] {
  if (before === undefined || before["process_id"] !== now["process_id"]) return [];
  return Object.entries(now).flatMap(([name, count]) => {
    const why = name === "rejected_connections" ? "maxclients" : REFUSALS.exec(name)?.[1];
    const more = count - (before[name] ?? 0);
    return why === undefined || more <= 0 ? [] : [{ why, count: more }];
  });
}

/** How often a command was slow, by its name alone: arguments are users' data. */
export interface SlowSum {
  node: NodeId;
  command: string;
  count: number;
  /** Together, and the longest: ms. */
  totalMs: number;
  longestMs: number;
}

const LAST = 128;

/** The commands in the slow logs of the last hour, those that took longest in all first. */
export async function slowCommands(ctx: Context): Promise<SlowSum[]> {
  const { topology, clock } = ctx;
  const sums = new Map<string, SlowSum>();
  await Promise.all(
    topology.redis.nodes.map(async (node) => {
      const heard = await ask(node, [["SLOWLOG", "GET", LAST]], { ...ctx, deadlineMs: ASK_DEADLINE_MS });
      for (const { time, ms, command } of "error" in heard ? [] : slowOf(heard.replies[0])) {
        if (time < clock.now() - HOUR_MS) continue;
        const key = `${node.id} ${command}`;
        const sum = sums.get(key) ?? { node: node.id, command, count: 0, totalMs: 0, longestMs: 0 };
        sums.set(key, sum);
        sum.count += 1;
        sum.totalMs += ms;
        sum.longestMs = Math.max(sum.longestMs, ms);
      }
    }),
  );
  return [...sums.values()].toSorted((a, b) => b.totalMs - a.totalMs);
}
