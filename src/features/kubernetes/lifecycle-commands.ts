import type { JsonHeader } from "../../base/json-header.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import {
  deleteKubernetesObjectsOperation,
  stopPodsOperation,
  restartPodsOperation,
} from "./pod-operations.ts";
import {
  listDeploymentWarnings,
  listPodConfigRisks,
  startPodsOperation,
  upgradePodsOperation,
  type KubectlContext,
} from "./kubernetes-up.ts";
import { previewDeployChanges } from "../../runtimes/kubernetes/deploy.ts";
import { KubectlOperation } from "../../runtimes/kubernetes/kubectl.ts";
import { loadRequestedCredentials } from "../credentials/load-credentials.ts";
import { prepareCredentialSecrets } from "./credential-secrets.ts";
import { planStandbyDeployment } from "./standby-deployment.ts";
import { assertDeployedNameUnchanged, readClusterInNamespace } from "./deployed-cluster.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { renderRestartResult, renderRestartPlan, parseRestartRequest } from "../lifecycle/restart-command.ts";
import { assertSingleUpgradeTarget } from "../upgrade/upgrade-command.ts";
import { printJson } from "../../terminal/io.ts";
import { formatPreflight, reportPreflightRefusal } from "../upgrade/preflight/render-preflight.ts";
import { runInSupervisorPod, createUnsupportedOnKubernetesError } from "./pod-exec.ts";
import { describeEvictionSettings } from "../lifecycle/up-command.ts";
import { formatArchiveOutcome, hasArchiveFailed } from "../lifecycle/archive-before-stop.ts";
import { getStopConsent } from "../lifecycle/stop-risks.ts";
import { getRiskConsent } from "../lifecycle/eviction-check.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

/** The output of `vedette up --dry-run --json` on Kubernetes. */
export interface KubernetesUpPlanJson extends JsonHeader {
  /** One line for each object that would change. */
  changes: string[];
}

/**
 * Implements `vedette up` on Kubernetes: applies the cluster's objects and prints its status. Returns 1 if
 * the cluster does not become healthy.
 */
export async function runKubernetesUpCommand(
  invocation: WorkstationInvocation,
  argv: readonly string[],
): Promise<number> {
  const { io, topology, options } = invocation;
  // Helm has deployed the standby, which waits only for this consent.
  if (options.replaceData === true && topology.kubernetes.helmRelease !== null)
    return runInSupervisorPod(invocation, argv);
  if (options.forceMaster !== undefined)
    throw createUnsupportedOnKubernetesError(
      "up --force-master",
      advise`once the pods exist, run ${vedette`start ${options.forceMaster} --as-master`}`,
    );
  if (options.supervisor === false)
    throw createUnsupportedOnKubernetesError(
      "up --no-supervisor",
      "omit --no-supervisor: all commands run in the supervisor's pod",
    );
  const consent = getRiskConsent(invocation);
  await assertDeployedNameUnchanged(topology);
  const credentials = await loadRequestedCredentials(invocation, topology, () =>
    readClusterInNamespace(topology),
  );
  const kubectl = new KubectlOperation(topology, `deploying cluster ${topology.name}`);
  const prepared = credentials && (await prepareCredentialSecrets(kubectl, credentials));
  for (const warning of prepared?.warnings ?? []) io.log(`warning: ${warning}`);
  if (options.dryRun === true) {
    const changes = await previewDeployChanges(topology);
    for (const { text } of await listPodConfigRisks(topology)) io.log(`warning: ${text}`);
    for (const warning of await listDeploymentWarnings(topology)) io.log(`warning: ${warning}`);
    const loss = (await planStandbyDeployment(topology))?.loss ?? null;
    if (loss !== null) io.log(`warning: ${loss}`);
    if (options.json === true)
      printJson(io, { schema: 1, cluster: topology.name, changes } satisfies KubernetesUpPlanJson);
    else io.out(changes.join("\n") || "no changes: the Kubernetes objects match vedette.yaml");
    return 0;
  }
  let isHealthy: boolean | undefined;
  // The output of `status` is this command's result.
  const silent = { io: { ...io, out: () => {} }, options };
  const request = { ...consent, onChecked: prepared?.createSecrets };
  const code = await runOperationInCli(silent, createRemoteContext(invocation), startPodsOperation, request, {
    result: () => "",
    afterResult: ({ healthy }) => void (isHealthy = healthy),
  });
  if (isHealthy === undefined) return code;
  for (const line of describeEvictionSettings(topology)) io.log(line);
  const statusCode = await runInSupervisorPod(
    invocation,
    options.json === true ? ["status", "--json"] : ["status"],
    { isStateless: true },
  );
  return isHealthy ? statusCode : 1;
}

/** Implements `vedette upgrade` on Kubernetes: moves the pods to another Redis image. */
export function runKubernetesUpgradeCommand(invocation: WorkstationInvocation): Promise<number> {
  const { options } = invocation;
  assertSingleUpgradeTarget(options);
  const request = { to: options.target ?? null, rollback: options.rollback === true };
  const command = runOperationInCli(
    invocation,
    createRemoteContext(invocation),
    upgradePodsOperation,
    request,
    {
      plan: ({ images, preflight }) =>
        [
          ...(preflight === null ? [] : [formatPreflight(preflight)]),
          ...(images.from === images.to ? [] : [`${images.from} → ${images.to}`]),
        ].join("\n"),
      result: ({ images, healthy }) => `all pods are running ${images.to}${formatHealthWarning(healthy)}`,
      hasFailed: ({ healthy }) => !healthy,
    },
  );
  return reportPreflightRefusal(invocation, invocation.topology.name, command);
}

/** Implements `vedette restart` on Kubernetes: restarts one pod, or all pods in turn. */
export function runKubernetesRestartCommand(invocation: WorkstationInvocation): Promise<number> {
  return runOperationInCli(
    invocation,
    createRemoteContext(invocation),
    restartPodsOperation,
    parseRestartRequest(invocation),
    {
      // Show the plan only for a dry run. Kubernetes chooses the actual order, which is reported as the restart
      // proceeds.
      ...(invocation.options.dryRun === true && { plan: renderRestartPlan }),
      result: (result) => renderRestartResult(result) + formatHealthWarning(result.healthy),
      hasFailed: ({ healthy }) => !healthy,
    },
  );
}

/** Implements `vedette down` on Kubernetes: stops all pods and keeps their persistent volumes. */
export function runKubernetesDownCommand(invocation: WorkstationInvocation): Promise<number> {
  if (invocation.options.force === true)
    throw createUnsupportedOnKubernetesError(
      "down --force",
      "omit --force: Kubernetes kills pods that do not exit within their grace period",
    );
  const consent = getStopConsent(invocation.options.accept, {});
  return runOperationInCli(invocation, createRemoteContext(invocation), stopPodsOperation, consent, {
    plan: ({ isPersistent }) =>
      `${invocation.topology.backup.pointInTime ? "reject writes and archive the last ones, then " : ""}stop the supervisor, Sentinel and data node pods, and ${isPersistent ? "keep their volumes" : "delete their data"}`,
    result: ({ retainedData, isArchiveComplete }) =>
      `${invocation.topology.name} is down; ${retainedData}.${formatArchiveOutcome(isArchiveComplete)} To start it again, run ${formatAdvice(vedette`up`)}`,
    hasFailed: ({ isArchiveComplete }) => hasArchiveFailed(isArchiveComplete, consent),
  });
}

/** Implements `vedette clean` on Kubernetes: deletes all of the cluster's objects. */
export function runKubernetesCleanCommand(invocation: WorkstationInvocation): Promise<number> {
  const { name } = invocation.topology;
  return runOperationInCli(
    invocation,
    createRemoteContext(invocation),
    deleteKubernetesObjectsOperation,
    null,
    {
      result: ({ deleted }) =>
        deleted.length === 0
          ? `no Kubernetes objects found for ${name}: nothing to delete`
          : `${name} was deleted. To create a new cluster, run ${formatAdvice(vedette`up`)}`,
    },
  );
}

function createRemoteContext({ io, topology }: WorkstationInvocation): KubectlContext {
  return { topology, report: (line) => io.log(`  ${line} ...`) };
}

function formatHealthWarning(healthy: boolean): string {
  return healthy ? "" : `, but the cluster is unhealthy; run ${formatAdvice(vedette`status`)}`;
}
