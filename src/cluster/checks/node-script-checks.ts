import { vedette } from "../../base/remedy.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { NodeScript, ScriptProblems } from "../status/node-scripts.ts";
import type { Snapshot } from "../snapshot.ts";

const STOPPED_SCRIPT_EFFECTS: Record<NodeScript, string> = {
  observer: "its observer has stopped, so it keeps no safety copy of writes that a failover loses",
  fence: "its isolation fence has stopped, so it would accept writes as an isolated master",
  readiness: "its readiness check has stopped, so Kubernetes no longer learns whether it is in sync",
};

/** Returns the recorded problems of the processes that are still running. A restart also replaces a node's scripts. */
export function listScriptProblems({ nodes, scriptProblems }: Snapshot): ScriptProblems[] {
  return (scriptProblems ?? []).filter(({ node, runId }) =>
    nodes.some((each) => each.node === node && each.runId === runId),
  );
}

/** Reports the data nodes whose background scripts have stopped, or come from another version of Vedette. */
export function checkNodeScripts({ snapshot }: SnapshotWithTopology): Finding[] {
  const problems = listScriptProblems(snapshot);
  const findings = problems
    .filter(({ stopped }) => stopped.length > 0)
    .map(({ node, stopped }) =>
      createFinding("NODE_SCRIPT_STOPPED", "warning", node, {
        message: `${node} is running, but ${stopped.map((script) => STOPPED_SCRIPT_EFFECTS[script]).join(", and ")}`,
        action: vedette`restart ${node}`,
      }),
    );
  const outdated = problems.filter(({ isOutdated }) => isOutdated).map(({ node }) => node);
  if (outdated.length === 0) return findings;
  const message = `the scripts of ${formatList(outdated)} are from another version of Vedette, and only a restart replaces them`;
  return [
    ...findings,
    createFinding("NODE_SCRIPTS_OUTDATED", "info", null, { message, action: vedette`restart` }),
  ];
}
