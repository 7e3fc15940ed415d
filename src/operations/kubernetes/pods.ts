import type { Snapshot } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import { remove, replacePods, scaleDown } from "../../runtimes/kubernetes/deploy.ts";
import { endedInPod } from "../../runtimes/kubernetes/steward-pod.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { requireNode } from "../context.ts";
import type { RestartPlan } from "../plans/plan-restart.ts";
import { assertShown, type Proposal, type Question, type Verb } from "../verb.ts";
import { WHOLE_WITHIN, type Outside } from "./up.ts";

interface Restart {
  /** Null: all of them. */
  node: NodeId | null;
  /** How long the cluster may take to be well again: ms. */
  waitMs: number | null;
}

/** The verb in the steward's pod says whether it may be done now, and what to ask; Kubernetes does it, so that pods are made anew, too. */
export const restartPodsVerb: Verb<
  Restart,
  RestartPlan,
  { restarted: NodeId[]; master: NodeId | null; seconds: number; healthy: boolean },
  Outside
> = {
  propose: ({ topology }, { node }) => proposeRestart(topology, node),
  run: async ({ topology, report }, { node, waitMs }, { costs }) => {
    const begun = performance.now();
    const { plan } = await proposeRestart(topology, node);
    assertShown(`restarting ${node ?? topology.name}`, plan.costs, costs);
    const restarted = await replacePods(topology, node, report);
    const doing = "asking how the cluster is after the restart";
    const { code } = await endedInPod(
      topology,
      doing,
      "health",
      "--wait",
      waitMs === null ? WHOLE_WITHIN : `${waitMs}ms`,
    );
    // It also fails where a master is named and the quorum is lost.
    const { out, complaint } = await endedInPod(topology, doing, "sentinel-status", "--json");
    if (out === "") throw new VedetteError(`${doing}: ${complaint}`, { next: "vedette status" });
    const master = (JSON.parse(out) as Pick<Snapshot, "master">).master?.node ?? null;
    return { restarted, master, seconds: secondsSince(begun), healthy: code === 0 };
  },
};

async function proposeRestart(topology: Topology, node: NodeId | null): Promise<Proposal<RestartPlan>> {
  const typed = [
    "restart",
    ...(node === null ? [] : [requireNode(topology, node).id]),
    "--dry-run",
    "--json",
  ];
  const { code, out, complaint } = await endedInPod(topology, `restarting ${topology.name}`, ...typed);
  // A refusal is whole as it comes, with what to type.
  if (code !== 0) throw new (code === 2 ? UsageError : VedetteError)(complaint.replace(/^vedette: /m, ""));
  const { way, order, handsOver, asMaster, costs, question } = JSON.parse(out) as RestartPlan & {
    question: Question | null;
  };
  return { plan: { way, order, handsOver, costs, ...(asMaster && { asMaster }) }, question };
}

/** Ends all pods; their disks stay. */
export const endPodsVerb: Verb<null, object, { state: "down"; seconds: number; kept: string }, Outside> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async ({ topology }) => {
    const begun = performance.now();
    await scaleDown(topology);
    return { state: "down", seconds: secondsSince(begun), kept: "its data is on its disks" };
  },
};

export const deleteObjectsVerb: Verb<null, object, { deleted: { kind: string; name: string }[] }, Outside> = {
  propose: async ({ topology: { kubernetes } }) => {
    const where = kubernetes.namespace === null ? "" : ` in namespace ${kubernetes.namespace}`;
    const text = `This deletes all that Kubernetes has of the cluster${where}: pods, passwords, and the disks with its data and backups.`;
    return { plan: {}, question: { text, answer: "name" } };
  },
  run: async ({ topology }) => ({ deleted: await remove(topology) }),
};

function secondsSince(begun: number): number {
  return Math.round((performance.now() - begun) / 100) / 10;
}
