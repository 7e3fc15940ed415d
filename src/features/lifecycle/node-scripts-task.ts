import { isDeepStrictEqual } from "node:util";
import { listScriptProblems } from "../../cluster/checks/node-script-checks.ts";
import { listStoppedScripts, type ScriptHeartbeat } from "../../cluster/status/node-scripts.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";
import { readScriptHeartbeats } from "../../runtimes/script-heartbeats.ts";
import { SCRIPT_PROBLEMS_RECORD } from "../../state/state-records.ts";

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
    const { topology, clock, runtime } = this.ctx;
    if (clock.monotonic() - this.listedAt < LIST_INTERVAL_MS) return;
    const problems = new Map(listScriptProblems(snapshot).map((each) => [each.node, each]));
    const runIds = new Map(
      snapshot.nodes.flatMap(({ node, state, runId }) => (state === "up" && runId ? [[node, runId]] : [])),
    );
    const reviewNode = async (node: NodeId) => {
      const runId = runIds.get(node) ?? "";
      const after = await readScriptHeartbeats(topology, runtime.data, node);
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
