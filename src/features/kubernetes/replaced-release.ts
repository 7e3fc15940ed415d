import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import * as z from "zod";
import { VedetteError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { Takeover } from "../../cluster/recovery/takeover-status.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { SUPERVISOR_COMPONENT, type KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import { deployToKubernetes } from "../../runtimes/kubernetes/deploy.ts";
import { tryRunInSupervisorPod } from "../../runtimes/kubernetes/supervisor-pod.ts";
import { createReplacedRefusal } from "../../data/archive/takeover/check-takeovers.ts";

/** `promote` plans to reclaim a replaced cluster. Without Sentinels, it refuses any other one. */
const answerSchema = z.union([
  z.object({ replacedBy: Takeover }),
  z.object({ error: z.object({ code: z.literal("REFUSED") }) }),
]);

/**
 * Starts only the supervisor of a stopped cluster, because only its pod has the cluster's state and the store's credentials.
 *
 * @throws {VedetteError} if another cluster has replaced this one, or the check fails. The supervisor keeps running, for `vedette promote --force`.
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
  const answer = answerSchema.safeParse(tryParseJson(stdout)).data;
  if (answer === undefined)
    throw new VedetteError(
      `${action}: the check for a cluster that has replaced this one failed in the supervisor's pod, so no node was started:\n${stderr.trim() || "it printed nothing"}`,
      { next: advise`correct that, and run ${vedette`up`} again` },
    );
  if ("replacedBy" in answer) throw createReplacedRefusal(action, answer.replacedBy);
  // An unreachable store does not block the start, but the operator must learn that the check had no answer.
  for (const warning of stderr.match(/warning: .*/g) ?? []) report(warning);
}
