import { VedetteError } from "../../../base/errors.ts";
import { listAllNodes } from "../../../config/topology.ts";
import { requireNode } from "../../../engine/context.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../../terminal/foreign-node-warning.ts";
import { printJson } from "../../../terminal/io.ts";
import { openContext, withRunningAddresses } from "../../../terminal/open-context.ts";
import { escapeControlChars } from "../../../base/control-characters.ts";
import { toNodeInfoReplyJson, fetchNodeInfoReply, type NodeInfoReply } from "./node-info.ts";

/** Implements `vedette info`: prints the INFO reply of one or all nodes. Returns 1 if no node replies. */
export async function runInfoCommand({ io, args, options }: Invocation): Promise<number> {
  const ctx = await withRunningAddresses(openContext(io, options));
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

/** Renders the INFO replies of several nodes, each under a heading with the node's current role. */
export function renderNodeInfoReplies(infos: readonly NodeInfoReply[], colors: Colors): string {
  return infos
    .map(({ node, role, info, error }) => {
      const roleLabel = role === null ? colors.red("unreachable") : colors.bold(`currently ${role}`);
      const onHost = node.hostName === undefined ? "" : ` on host ${node.hostName}`;
      const heading = `=== ${colors.bold(node.id)}  ${roleLabel}, at ${node.host}:${node.port}${onHost} ===`;
      if (info === null) return `${heading}\n${error ?? ""}\n`;
      if (info.size === 0) return `${heading}\nthis node has no such section\n`;
      return [heading, ...renderInfoSections(info, colors.cyan), ""].join("\n");
    })
    .join("\n");
}

function renderInfoSections(
  info: NonNullable<NodeInfoReply["info"]>,
  colorize: (text: string) => string,
): string[] {
  return [...info].flatMap(([section, fields], index) => [
    ...(index === 0 ? [] : [""]),
    colorize(`# ${section}`),
    ...[...fields].map(([name, value]) => `${name}:${escapeControlChars(value)}`),
  ]);
}
