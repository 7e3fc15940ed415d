// A promotion on Kubernetes continues without a pod that is unavailable, and that pod catches up later.
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, START_PROCESSES } from "../../base/remedy.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { getMajority, listAllNodes, type NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { POD_NODE } from "../../render/kubernetes/pod-paths.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";

/** How long a pod may take to run a command, and how often a missed promotion is looked for, in ms. */
const POD_TIMEOUT_MS = 10_000;

/** The part of the Kubernetes runtime that this module needs. */
interface Pods {
  createShell(id: NodeId): (action: string, script: string, args: string[]) => Promise<Readable>;
  replace(id: NodeId): Promise<void>;
}

/** Returns a node's file `standby`, or null if its pod does not run commands. */
function readMarker(pods: Pods, id: NodeId): Promise<string | null> {
  const reading = pods.createShell(id)("reading the standby marker", `cat ${POD_NODE}/standby || true`, []);
  const timeout = new Promise<null>((resolve) =>
    setTimeout(resolve, stretchTimeout(POD_TIMEOUT_MS), null).unref(),
  );
  return Promise.race([reading.then(text).catch(() => null), timeout]);
}

/**
 * Returns a context in which the unavailable pods are excluded, like the nodes of an excluded host.
 *
 * @throws {VedetteError} if no majority of the Sentinels would remain
 */
export async function excludeUnavailablePods(ctx: Context, pods: Pods): Promise<Context> {
  const { topology, runtime } = ctx;
  const ids = listAllNodes(topology).map(({ id }) => id);
  const markers = await Promise.all(ids.map((id) => readMarker(pods, id)));
  const missing = ids.filter((_, index) => markers[index] === null);
  if (missing.length === 0) return ctx;
  const sentinels = topology.sentinel.nodes;
  if (sentinels.filter(({ id }) => !missing.includes(id)).length < getMajority(sentinels.length))
    throw createRefusalError(
      `promoting ${topology.name}: that needs a majority of the Sentinels, but the pods of ${missing.join(", ")} are unavailable`,
      advise`run ${START_PROCESSES}`,
    );
  ctx.report(`warning: continuing without the unavailable pods of ${missing.join(", ")}`);
  const exclude = (each: NodeProcess): NodeProcess =>
    missing.includes(each.node) ? { ...each, state: "unknown", pid: null, isExcluded: true } : each;
  const inspect = async () => (await runtime.nodes.inspect()).map(exclude);
  return { ...ctx, runtime: { ...runtime, nodes: { ...runtime.nodes, inspect } } };
}

/** Creates the task that replaces a pod which has missed the promotion. Its init container then releases the node. */
export function createMissedPromotionTask(
  { topology, runtime, clock, report }: Context,
  pods: Pods,
): SupervisorTask {
  let dueAt = -Infinity;
  return {
    name: "standby-pods",
    timeoutMs: 60_000,
    async run({ nodes, sentinels }) {
      if (topology.standby === null || clock.monotonic() < dueAt) return;
      dueAt = clock.monotonic() + POD_TIMEOUT_MS;
      const record = await runtime.store.read(STANDBY_RECORD);
      if (record?.phase !== "promoted" || record.of !== topology.standby.of) return;
      const idle = [
        ...nodes.filter(({ role, link }) => role === "replica" && link === "down"),
        ...sentinels.filter(({ up, master }) => up && !master),
      ];
      for (const { node } of idle) {
        if ((await readMarker(pods, node))?.startsWith("following ") !== true) continue;
        report(`replacing the pod of ${node}, which has missed the promotion`, { node });
        await pods.replace(node);
      }
    },
  };
}
