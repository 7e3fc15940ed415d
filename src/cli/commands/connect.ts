import { UsageError } from "../../errors.ts";
import { chooseNode, type NodeRequest } from "../../operations/inspect/choose-node.ts";
import { requireNode } from "../../operations/context.ts";
import { look } from "../../operations/look.ts";
import { allNodes, type Topology } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { handOver, redisCli } from "../redis-cli.ts";

export async function connect(invocation: Invocation): Promise<number> {
  return connectTo(invocation, (topology) => wishOf(topology, invocation.args[0], invocation.options.role));
}

export async function connectMaster(invocation: Invocation): Promise<number> {
  return connectTo(invocation, () => ({ role: "master" }));
}

/** Says whom it connects to and what that node is now, and hands over to redis-cli. */
async function connectTo(
  { io, options, rest }: Invocation,
  wishIn: (topology: Topology) => NodeRequest,
): Promise<number> {
  const ctx = open(io, options);
  const request = wishIn(ctx.topology);
  const chosen = chooseNode(ctx.topology, await look(ctx), request);
  io.note(chosen.sentence);
  const terminal = process.stdin.isTTY && process.stdout.isTTY;
  const program = await ctx.runtime.program("redis-cli", { terminal });
  return handOver(redisCli(program, requireNode(ctx.topology, chosen.node), ctx.access, rest));
}

function wishOf(topology: Topology, node: string | undefined, role: string | undefined): NodeRequest {
  const names = allNodes(topology)
    .map(({ id }) => id)
    .join(", ");
  if (node !== undefined && role !== undefined) {
    throw new UsageError(`connecting to ${node} with --role ${role}: name a node or a role, not both`);
  }
  if (node !== undefined) return { node: requireNode(topology, node).id };
  if (role === undefined) {
    throw new UsageError("connecting: to which node?", {
      next: `name one of ${names}; or --role master, --role replica`,
    });
  }
  if (role === "master" || role === "replica") return { role };
  throw new UsageError(`reading --role ${role}: it takes master or replica`, {
    next: `or name a node: ${names}`,
  });
}
