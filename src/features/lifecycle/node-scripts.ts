import { isDeepStrictEqual } from "node:util";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { listScriptProblems } from "../../cluster/checks/node-script-checks.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { listStoppedScripts, type NodeScript, type ScriptHeartbeat } from "../../cluster/node-scripts.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RuntimeKind } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";
import { getScriptVersion } from "../../runtimes/control-plane/package-files.ts";
import { SCRIPT_PROBLEMS_RECORD } from "../../state/state-records.ts";

/**
 * The scripts that each runtime runs, with the file in `assets/` that contains each. A pod has no such file to compare,
 * because Kubernetes replaces it when Vedette's image changes.
 */
const RUNTIME_SCRIPTS: Record<RuntimeKind, readonly (readonly [NodeScript, string | null])[]> = {
  local: [["observer", "node-start.sh"]],
  docker: [["observer", "node-start.sh"]],
  hosts: [
    ["observer", "node-start.sh"],
    ["fence", "node-runner.sh"],
  ],
  kubernetes: [
    ["observer", null],
    ["fence", null],
    ["readiness", null],
  ],
};

/** Reads the heartbeats of a running data node's scripts. Throws if its files cannot be listed. */
async function readHeartbeats({ topology, runtime }: Context, node: NodeId): Promise<ScriptHeartbeat[]> {
  const files = await runtime.data.list(node, "held/current");
  return RUNTIME_SCRIPTS[topology.runtime].map(([script, asset]) => {
    const file = files.find(({ name }) => name.startsWith(`${script}.`));
    const isCurrent = asset === null || file?.name === `${script}.${getScriptVersion(asset)}`;
    return { script, isCurrent, modifiedAt: file?.modifiedAtMs ?? null };
  });
}

/** Reports those of the running `nodes` that need a restart to run the scripts of this version. Skips a node that is unreachable. */
export async function reportOutdatedScripts(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const check = async (node: NodeId) =>
    (await readHeartbeats(ctx, node).catch(() => [])).some(({ isCurrent }) => !isCurrent) ? [node] : [];
  const outdated = (await Promise.all(nodes.map(check))).flat();
  if (outdated.length > 0)
    ctx.report(
      `updating Vedette's scripts on ${formatList(outdated)} requires a restart (a node loads them only at startup); run ${formatAdvice(vedette`restart`)}`,
    );
}

/** The interval between listings, in ms. Each script touches its file at least every 3 s. Listing runs a command in each container. */
const LIST_INTERVAL_MS = 30_000;
/** After a longer gap between two observations (ms), the scripts may have been suspended along with the supervisor. */
const MAX_OBSERVATION_GAP_MS = 15_000;

/** A supervisor task that records the data nodes whose scripts have stopped or are outdated. */
export class NodeScriptsTask implements SupervisorTask {
  readonly name = "node-scripts";
  readonly timeoutMs = 120_000;
  /** The last listing of each server that has replied ever since, by run ID. The observer waits for a server that hangs. */
  private readonly listings = new Map<string, ScriptHeartbeat[]>();
  private listedAt = -Infinity;
  private observedAt = -Infinity;

  constructor(private readonly ctx: Context) {}

  observe({ nodes, isObserverStarved }: Snapshot): void {
    const now = this.ctx.clock.monotonic();
    if (isObserverStarved || now - this.observedAt > MAX_OBSERVATION_GAP_MS) this.listings.clear();
    this.observedAt = now;
    for (const runId of this.listings.keys())
      if (!nodes.some((each) => each.runId === runId && each.state === "up")) this.listings.delete(runId);
  }

  async run(snapshot: Snapshot): Promise<void> {
    const { clock, runtime } = this.ctx;
    if (clock.monotonic() - this.listedAt < LIST_INTERVAL_MS) return;
    const problems = new Map(listScriptProblems(snapshot).map((each) => [each.node, each]));
    const runIds = new Map(
      snapshot.nodes.flatMap(({ node, state, runId }) => (state === "up" && runId ? [[node, runId]] : [])),
    );
    const reviewNode = async (node: NodeId) => {
      const runId = runIds.get(node) ?? "";
      const after = await readHeartbeats(this.ctx, node);
      const before = this.listings.get(runId);
      this.listings.set(runId, after);
      if (before === undefined) return;
      const [stopped, isOutdated] = [
        listStoppedScripts(before, after),
        after.some((each) => !each.isCurrent),
      ];
      if (stopped.length > 0 || isOutdated) problems.set(node, { node, runId, stopped, isOutdated });
      else problems.delete(node);
    };
    try {
      await runTaskOnNodesConcurrently([...runIds.keys()], reviewNode);
    } finally {
      this.listedAt = clock.monotonic();
      // A node that does not reply keeps its entry, which applies again if the same process recovers.
      const silent = (snapshot.scriptProblems ?? []).filter(
        ({ node }) => !runIds.has(node) && !problems.has(node),
      );
      const next = [...problems.values(), ...silent].toSorted((a, b) => a.node.localeCompare(b.node));
      if (!isDeepStrictEqual(next, snapshot.scriptProblems ?? []))
        await runtime.store.write(SCRIPT_PROBLEMS_RECORD, next.length === 0 ? null : next);
    }
  }
}
