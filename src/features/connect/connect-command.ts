import { UsageError } from "../../base/errors.ts";
import { selectConnectionTarget, type NodeSelector } from "../../engine/choose-node.ts";
import { requireNode, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { APPLY_BY_RESTART_ADVICE } from "../../config/drift-advice.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext, withRunningAddresses } from "../../terminal/open-context.ts";
import { withoutHostnameCheck } from "../../engine/run-binary.ts";
import { runRedisCli, buildRedisCliCommand } from "../../terminal/redis-cli.ts";

/** Implements `vedette connect`: opens redis-cli on a node selected by name or by `--role`. */
export async function runConnectCommand(invocation: Invocation): Promise<number> {
  return connectToNode(invocation, (topology) =>
    parseNodeRequest(topology, invocation.args[0], invocation.options.role),
  );
}

/** Implements `vedette connect-master`: opens redis-cli on the current master. */
export async function runConnectMasterCommand(invocation: Invocation): Promise<number> {
  return connectToNode(invocation, () => ({ role: "master" }));
}

/**
 * Selects a node, prints its name and current role, and runs redis-cli on it. Returns redis-cli's exit code.
 */
async function connectToNode(
  { io, options, passthroughArgs }: Invocation,
  getRequest: (topology: Topology) => NodeSelector,
): Promise<number> {
  const ctx = await withRunningAddresses(openContext(io, options));
  const request = getRequest(ctx.topology);
  await assertRunningSettingsUsable(ctx);
  const selected = selectConnectionTarget(ctx.topology, await observeCluster(ctx), request);
  io.log(selected.description);
  const terminal = process.stdin.isTTY && process.stdout.isTTY;
  const binary = await withoutHostnameCheck(await ctx.runtime.binaries.resolve("redis-cli", { terminal }));
  return runRedisCli(
    buildRedisCliCommand(binary, requireNode(ctx.topology, selected.node), ctx.access, passthroughArgs),
  );
}

/**
 * Throws if an edit is not applied, and the running settings are unknown or differ in TLS. The TLS arguments of
 * redis-cli come from the configuration file.
 */
async function assertRunningSettingsUsable({ runtime, topology, unapplied }: Context): Promise<void> {
  if (unapplied === undefined) return;
  const running = await runtime.effectiveConfig.getAccess();
  if (running !== null && (running.access.tls === null) === (topology.security.tls === null)) return;
  throw new UsageError(`connecting to ${topology.name}: ${unapplied}`, {
    next: runtime.stateDirectory.adviseOnChangedDefaults() ?? APPLY_BY_RESTART_ADVICE,
  });
}

function parseNodeRequest(
  topology: Topology,
  node: string | undefined,
  role: string | undefined,
): NodeSelector {
  const names = listAllNodes(topology)
    .map(({ id }) => id)
    .join(", ");
  if (node !== undefined && role !== undefined) {
    throw new UsageError(
      `connecting to ${node} with --role ${role}: specify either a node or a role, not both`,
    );
  }
  if (node !== undefined) return { node: requireNode(topology, node).id };
  if (role === undefined) {
    throw new UsageError("connecting: no node was specified", {
      next: `specify a node (${names}), or use --role master or --role replica`,
    });
  }
  if (role === "master" || role === "replica") return { role };
  throw new UsageError(`reading --role ${role}: the value must be master or replica`, {
    next: `or specify a node: ${names}`,
  });
}
