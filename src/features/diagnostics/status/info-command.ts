import { VedetteError } from "../../../base/errors.ts";
import { requireNode } from "../../../engine/context.ts";
import { toNodeInfoReplyJson, fetchNodeInfoReply, type NodeInfoReply } from "./node-info.ts";
import { listAllNodes } from "../../../config/topology.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson } from "../../../terminal/io.ts";
import { warnAboutForeignNodes } from "../../../terminal/foreign-node-warning.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderNodeInfoReplies } from "./render-info.ts";

/** Implements `vedette info`: prints the INFO reply of one or all nodes. Returns 1 if no node replies. */
export async function runInfoCommand({ io, args, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const [name] = args;
  const nodes = name === undefined ? listAllNodes(ctx.topology) : [requireNode(ctx.topology, name)];
  const section = options.section ?? null;
  const infos = await Promise.all(nodes.map((node) => fetchNodeInfoReply(ctx, node, section)));
  if (section !== null) assertKnownSection(infos, section);
  if (options.json) printJson(io, toNodeInfoReplyJson(ctx.topology.name, infos));
  else io.out(renderNodeInfoReplies(infos, io.colors));
  return infos.some(({ info }) => info !== null) ? 0 : 1;
}

/** Throws if every INFO reply is empty, which is how Redis responds to an unknown section name. */
function assertKnownSection(infos: readonly NodeInfoReply[], section: string): void {
  const replies = infos.flatMap(({ info }) => (info === null ? [] : [info]));
  if (replies.length === 0 || replies.some(({ size }) => size > 0)) return;
  const subject = infos.length === 1 ? "the node has" : "the nodes have";
  throw new VedetteError(`reading INFO section ${section}: ${subject} no such section`, {
    next: "use one of: server, clients, memory, persistence, stats, replication, cpu, commandstats, latencystats, errorstats, modules, cluster, keyspace, sentinel, all, everything",
  });
}
