import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import * as z from "zod";
import { tryParseJson } from "../../base/file-reads.ts";
import { Takeover } from "../../cluster/takeover-status.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { SUPERVISOR_COMPONENT, type KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import { deployToKubernetes } from "../../runtimes/kubernetes/deploy.ts";
import { tryRunInSupervisorPod } from "../../runtimes/kubernetes/supervisor-pod.ts";
import { createReplacedRefusal } from "../archive/takeover/check-takeovers.ts";

const reclaimPlanSchema = z.object({ replacedBy: Takeover });

/**
 * Starts only the supervisor of a stopped cluster, because only its pod has the cluster's state and the store's credentials.
 *
 * @throws {VedetteError} if another cluster has replaced this one. The supervisor keeps running, for `vedette promote --force`.
 */
export async function assertStoppedPodsNotReplaced(
  topology: Topology,
  objects: readonly KubernetesObject[],
  report: (line: string) => void,
): Promise<void> {
  const supervisor = getKubernetesObjectName(topology.name, SUPERVISOR_COMPONENT);
  const withoutNodes = objects.map((object) =>
    object.kind === "StatefulSet" && object.metadata?.name !== supervisor
      ? { ...object, spec: { ...(object as StatefulSet).spec, replicas: 0 } }
      : object,
  );
  const action = `starting cluster ${topology.name}`;
  report("starting the supervisor first, to check that no other cluster has replaced this one");
  await deployToKubernetes(
    topology,
    withoutNodes,
    () => {},
    async () => {},
  );
  const { stdout, stderr } = await tryRunInSupervisorPod(
    topology,
    action,
    "promote",
    "--force",
    "--dry-run",
    "--json",
  );
  const plan = reclaimPlanSchema.safeParse(tryParseJson(stdout)).data;
  if (plan !== undefined) throw createReplacedRefusal(action, plan.replacedBy);
  // An unreachable store does not block the start, but the operator must learn that the check had no answer.
  for (const warning of stderr.match(/warning: .*/g) ?? []) report(warning);
}
