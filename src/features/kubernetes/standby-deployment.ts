import type { ConfigMap } from "kubernetes-types/core/v1.d.ts";
import { createRefusalError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { STATE_CONFIG_MAP_SUFFIX } from "../../render/kubernetes/object-helpers.ts";
import { readDeployedTopology } from "../../runtimes/kubernetes/deployment-checks.ts";
import { KubectlOperation } from "../../runtimes/kubernetes/kubectl.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import { describeDataReplacement, selectUpMode } from "../standby/plan-standby-up.ts";

/** Returns true if the state ConfigMap records a standby that has not been promoted. */
export async function isDeployedStandby(topology: Topology): Promise<boolean> {
  const record = await readStandbyRecord(topology);
  return record !== null && record.phase !== "promoted";
}

async function readStandbyRecord(topology: Topology): Promise<StandbyRecord | null> {
  const operation = new KubectlOperation(topology, `reading the state of ${topology.name}`);
  const name = getKubernetesObjectName(topology.name, STATE_CONFIG_MAP_SUFFIX);
  const state = (await operation.find("configmap", name)) as ConfigMap | null;
  const text = state?.data?.[`${STANDBY_RECORD.name}.json`] ?? "null";
  return STANDBY_RECORD.schema.safeParse(tryParseJson(text)).data ?? null;
}

/**
 * Returns null if the topology deploys an ordinary cluster. Otherwise `loss` describes what the operator must confirm.
 *
 * @throws {VedetteError} if the running cluster would become a standby, or a standby would end without a promotion
 */
export async function planStandbyDeployment(topology: Topology): Promise<{ loss: string | null } | null> {
  const { name, standby } = topology;
  const record = await readStandbyRecord(topology);
  // `promote` needs the pods, so an unfinished promotion must not prevent their start.
  const isPromoting = record?.phase === "detaching" || record?.phase === "starting";
  const mode = isPromoting && record.of === standby?.of ? "follow" : selectUpMode(topology, record);
  if (standby === null || mode === "ordinary") return null;
  if (record?.of === standby.of) return { loss: null };
  const operation = new KubectlOperation(topology, `making ${name} a standby of ${standby.of}`);
  const objects = await operation.listNames("persistentvolumeclaims,pods", "redis");
  const isRunning = objects.some((object) => object.startsWith("pod/"));
  if (isRunning && (await readDeployedTopology(topology))?.standby?.of !== standby.of)
    throw createRefusalError(
      `${operation.action}: its pods are running`,
      advise`run ${vedette`down`}, then ${vedette`up`}`,
    );
  const isStandby = record !== null && record.phase !== "promoted";
  return { loss: objects.length === 0 ? null : describeDataReplacement(topology, standby.of, isStandby) };
}
