import type { Snapshot } from "../../cluster/snapshot.ts";
import type { SwitchoverScheduleJson } from "../../cluster/failover/switchover-schedule.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { deleteClusterObjects, replacePods, scaleClusterToZero } from "../../runtimes/kubernetes/deploy.ts";
import { hasPersistentVolumes } from "../../runtimes/kubernetes/deployment-checks.ts";
import { KubectlOperation } from "../../runtimes/kubernetes/kubectl.ts";
import { runInSupervisorPod, tryRunInSupervisorPod } from "../../runtimes/kubernetes/supervisor-pod.ts";
import type { NodeId } from "../../config/topology.ts";
import type { RestartPlan } from "../lifecycle/plan-restart.ts";
import { assertImpactsConfirmed, type Operation } from "../../engine/operation.ts";
import { KUBERNETES_STARTUP_TIMEOUT, type KubectlContext } from "./kubernetes-up.ts";
import { assertFileMatchesCluster } from "../../cluster/changes/protections.ts";
import { readClusterInNamespace } from "./deployed-cluster.ts";
import { proposePodRestart } from "./restart-dry-run.ts";
import { isDeployedStandby } from "./standby-deployment.ts";
import { parseErrorDocument } from "../../base/reported-error.ts";
import { formatArchiveWarning, type ShutdownArchiveOutcome } from "../lifecycle/archive-before-stop.ts";
import { createPendingFailoverRefusal } from "../lifecycle/pending-failover.ts";
import { createArchiveRefusal, type StopConsent } from "../lifecycle/stop-risks.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import type { DownResult } from "../lifecycle/down.ts";
import type { RestartResult } from "../lifecycle/restart.ts";

interface PodRestartRequest {
  /** The node to restart, or null for all nodes. */
  node: NodeId | null;
  /** How long to wait for the cluster to become healthy again, in ms. */
  waitMs: number | null;
}

interface PodRestartResult extends RestartResult {
  /** On Kubernetes only: the cluster is healthy afterward. */
  healthy: boolean;
}

/**
 * Restarts nodes by replacing their pods. A dry run in the supervisor's pod checks the preconditions and
 * provides the confirmation prompt; Kubernetes then recreates the pods.
 */
export const restartPodsOperation: Operation<
  PodRestartRequest,
  RestartPlan,
  PodRestartResult,
  KubectlContext
> = {
  propose: async ({ topology, report }, { node }) => {
    const proposal = await proposePodRestart(topology, node);
    for (const warning of proposal.plan.warnings ?? []) report(`warning: ${warning}`);
    return proposal;
  },
  run: async ({ topology, report }, { node, waitMs }, { costs }) => {
    const startedAt = performance.now();
    const { plan } = await proposePodRestart(topology, node);
    assertImpactsConfirmed(`restarting ${node ?? topology.name}`, plan.costs, costs);
    const restarted = await replacePods(topology, node, report);
    const action = "checking cluster health after the restart";
    const { code } = await tryRunInSupervisorPod(
      topology,
      action,
      "health",
      "--wait",
      waitMs === null ? KUBERNETES_STARTUP_TIMEOUT : `${waitMs}ms`,
    );
    // Ignore the exit code: `sentinel-status` also fails if a master is known but the quorum is lost.
    const { stdout, stderr } = await tryRunInSupervisorPod(topology, action, "sentinel-status", "--json");
    if (stdout === "" || parseErrorDocument(stdout) !== null)
      throw new VedetteError(`${action}: ${stderr}`, { next: advise`run ${vedette`status`}` });
    const master = (JSON.parse(stdout) as Pick<Snapshot, "master">).master?.node ?? null;
    return { restarted, master, seconds: secondsSince(startedAt), healthy: code === 0 };
  },
};

/** Stops all pods and keeps their persistent volumes. Asks first if the storage is ephemeral. */
export const stopPodsOperation: Operation<
  StopConsent,
  { isPersistent: boolean },
  DownResult,
  KubectlContext
> = {
  propose: async ({ topology }) => {
    const isPersistent = await hasPersistentVolumes(topology);
    const text = `${topology.name} uses ephemeral storage, so stopping its pods deletes all data, the history and any backups in the supervisor's pod.`;
    return { plan: { isPersistent }, question: isPersistent ? null : { text, answer: "name" } };
  },
  run: async (ctx, consent, { isPersistent }) => {
    const startedAt = performance.now();
    let isArchiveComplete: boolean | null = null;
    await scaleClusterToZero(ctx.topology, async () => {
      // A standby has no schedule and no archive, and refuses both commands.
      if (await isDeployedStandby(ctx.topology).catch(() => false)) return;
      isArchiveComplete = await prepareStopInPod(ctx, consent);
      await cancelScheduleInPod(ctx);
    });
    return {
      state: "down",
      seconds: secondsSince(startedAt),
      retainedData: isPersistent
        ? "the data is kept on its persistent volumes"
        : "its data was deleted, because the storage is ephemeral",
      isArchiveComplete,
    };
  },
};

/** The annotation of the data nodes' StatefulSet that has the last `DownResult.isArchiveComplete`. No pod can check that later. */
const ARCHIVE_COMPLETE_ANNOTATION = "vedette.io/archive-complete";

/**
 * Waits for a pending failover, archives the last writes, and returns `DownResult.isArchiveComplete`.
 * @throws {VedetteError} if the stop has a risk that the user has not accepted
 */
async function prepareStopInPod(
  { topology, report }: KubectlContext,
  { accepted }: StopConsent,
): Promise<boolean | null> {
  const { name, backup } = topology;
  const action = backup.pointInTime ? "archiving the last writes" : "checking for a pending failover";
  const kubectl = new KubectlOperation(topology, action);
  const dataNodes = getKubernetesObjectName(name, "redis");
  if ((await kubectl.listNames("pods", "redis")).length === 0) {
    const set = (await kubectl.find("statefulset", dataNodes)) as KubernetesObject | null;
    const recorded = set?.metadata.annotations?.[ARCHIVE_COMPLETE_ANNOTATION];
    return backup.pointInTime && recorded !== undefined ? recorded === "true" : null;
  }
  report(action);
  const command = ["backup", "archive", "--before-scale-down", "--json"];
  const { isComplete, failure, isServing, pendingFailover } = await runInSupervisorPod(
    topology,
    action,
    ...command,
  )
    .then((output) => JSON.parse(output) as ShutdownArchiveOutcome)
    .catch((error: unknown): ShutdownArchiveOutcome =>
      backup.pointInTime
        ? { isComplete: false, failure: describeError(error), isServing: true }
        : { isComplete: null, failure: null },
    );
  if (pendingFailover !== undefined && !accepted.includes("lost-writes"))
    throw createPendingFailoverRefusal(`stopping cluster ${name}`, pendingFailover);
  if (failure !== null && isServing === true && !accepted.includes("unarchived-writes"))
    throw createArchiveRefusal(name, failure);
  if (failure !== null) report(formatArchiveWarning(failure));
  if (isComplete !== null)
    await kubectl.run([
      "annotate",
      "--overwrite",
      "statefulset",
      dataNodes,
      `${ARCHIVE_COMPLETE_ANNOTATION}=${isComplete}`,
    ]);
  return isComplete;
}

/**
 * Cancels the scheduled switchover, which would surprise the operator who starts the cluster again. Only warns on
 * failure, because a cluster whose supervisor is unavailable must still be able to stop.
 */
async function cancelScheduleInPod({ topology, report }: KubectlContext): Promise<void> {
  const action = "canceling any scheduled switchover";
  try {
    const output = await runInSupervisorPod(topology, action, "switchover", "--cancel", "--json");
    const { canceled } = JSON.parse(output) as { canceled: SwitchoverScheduleJson | null };
    if (canceled?.state === "pending")
      report(`canceled the switchover that was scheduled for ${canceled.at}`);
  } catch {
    report(
      `could not check for a scheduled switchover; if there is one, ${formatAdvice(vedette`status`)} shows it after the next start`,
    );
  }
}

/**
 * Deletes all Kubernetes objects of the cluster, including its secrets and the volumes with its data and
 * backups.
 */
export const deleteKubernetesObjectsOperation: Operation<
  null,
  object,
  { deleted: { kind: string; name: string }[] },
  KubectlContext
> = {
  propose: async ({ topology }) => {
    assertFileMatchesCluster("clean", (await readClusterInNamespace(topology)).protections, topology);
    const { kubernetes } = topology;
    const namespaceText = kubernetes.namespace === null ? "" : ` in namespace ${kubernetes.namespace}`;
    const text = `This deletes all Kubernetes objects of the cluster${namespaceText}: pods, passwords, and the volumes with its data and backups.`;
    return { plan: {}, question: { text, answer: "name" } };
  },
  run: async ({ topology }) => ({ deleted: await deleteClusterObjects(topology) }),
};

function secondsSince(startedAt: number): number {
  return Math.round((performance.now() - startedAt) / 100) / 10;
}
