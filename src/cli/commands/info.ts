import { VedetteError } from "../../errors.ts";
import { requireNode } from "../../operations/context.ts";
import { infoJson, nodeInfo, type NodeInfo } from "../../operations/inspect/node-infos.ts";
import { allNodes } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { noteForeign } from "../foreign-note.ts";
import { open } from "../open.ts";
import { printInfos } from "../print/info.ts";

export async function run({ io, args, options }: Invocation): Promise<number> {
  const ctx = open(io, options);
  await noteForeign(io, ctx);
  const [name] = args;
  const nodes = name === undefined ? allNodes(ctx.topology) : [requireNode(ctx.topology, name)];
  const section = options.section ?? null;
  const infos = await Promise.all(nodes.map((node) => nodeInfo(ctx, node, section)));
  if (section !== null) refuseUnknownSection(infos, section);
  if (options.json) json(io, infoJson(ctx.topology.name, infos));
  else io.out(printInfos(infos, io.colours));
  return infos.some(({ info }) => info !== null) ? 0 : 1;
}

/** Redis answers a section that it does not know with nothing at all. */
function refuseUnknownSection(infos: readonly NodeInfo[], section: string): void {
  const answers = infos.flatMap(({ info }) => (info === null ? [] : [info]));
  if (answers.length === 0 || answers.some(({ size }) => size > 0)) return;
  const who = infos.length === 1 ? "the node has" : "the nodes have";
  throw new VedetteError(`asking for the INFO section ${section}: ${who} none of that name`, {
    next: "sections are server, clients, memory, persistence, stats, replication, cpu, commandstats, latencystats, errorstats, modules, cluster, keyspace, sentinel; or all, everything",
  });
}
