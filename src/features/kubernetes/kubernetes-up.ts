import { parseImageRelease } from "../../cluster/versions/version-compatibility.ts";
import type { StatusJson } from "../../cluster/status/status-json.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { pollUntil } from "../../base/clock.ts";
import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import {
  assertRollingUpdatePossible,
  describeDowngrade,
  getDeployedImages,
  readDeployedDefaultsVersion,
  readDeployedTopology,
  recordRollbackImage,
  type DeployedImages,
} from "../../runtimes/kubernetes/deployment-checks.ts";
import { deployToKubernetes, renderDeployableObjects } from "../../runtimes/kubernetes/deploy.ts";
import {
  runInSupervisorPod,
  succeedsInSupervisorPod,
  tryRunInSupervisorPod,
} from "../../runtimes/kubernetes/supervisor-pod.ts";
import type { Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { resolveUpgradeImage, prepareServerVersionChange } from "../lifecycle/server-version.ts";
import { buildPreflightReport, type PreflightReport } from "../upgrade/preflight/preflight-report.ts";
import { assertDefaultImageKeepsRelease } from "../../cluster/versions/default-image-policy.ts";
import { publishEncryptedCa } from "./credential-secrets.ts";
import { recordConfigFile } from "./deployed-cluster.ts";
import { checkPodsCanResync } from "./restart-dry-run.ts";
import { planStandbyDeployment } from "./standby-deployment.ts";
import { assertPreflightPassed } from "../upgrade/preflight/preflight-refusal.ts";
import { createImpactConfirmationPrompt, type Operation } from "../../engine/operation.ts";
import { getMemorySettings, sortConfigSetsToAvoidEviction } from "../../cluster/resources/eviction.ts";
import {
  describeBackupLoss,
  describeRemovedProtections,
  listProtections,
} from "../../cluster/changes/protections.ts";
import { describeDurabilityLoss, getEffectiveDurability } from "../../cluster/changes/durability-change.ts";
import { describeEviction, listMemoryChanges } from "../../cluster/changes/memory-change.ts";
import {
  createRiskRefusal,
  parseMasterMemory,
  toConfigRisks,
  type ConfigRisk,
  type RiskConsent,
} from "../lifecycle/eviction-check.ts";
import { createReplacementPrompt } from "../standby/plan-standby-up.ts";
import { createUpPrompt } from "../lifecycle/up.ts";
import { assertChangedDefaultsChosen } from "../../config/changed-defaults.ts";
import { assertStoppedPodsNotReplaced } from "./replaced-release.ts";
import { describeModuleRemoval, listClusterModules } from "../../cluster/changes/module-change.ts";

/** The context of an operation that runs outside Kubernetes and reaches the cluster only through kubectl. */
export type KubectlContext = Pick<Context, "topology" | "report">;

/** How long to wait for the cluster to become healthy. Allows for a first start, including image pulls. */
export const KUBERNETES_STARTUP_TIMEOUT = "10m";
/** How long to wait for the Sentinels to catch up after a change. They poll replicas every ten seconds. */
const SETTLE_TIMEOUT = "2m";
/** A standby has caught up by then, and stays unhealthy for as long as its source does not archive. */
const STANDBY_SETTLE_TIMEOUT = "15s";
/** How long to wait for the Sentinels to discover each other once their pods are ready, in ms. */
const QUORUM_TIMEOUT_MS = 120_000;

/**
 * Lists the risks of deploying the topology.
 * @throws {UsageError} if the file relies on a default that has changed since the last deployment
 */
export async function listPodConfigRisks(topology: Topology): Promise<ConfigRisk[]> {
  const deployed = await readDeployedTopology(topology);
  if (deployed === null) return [];
  assertChangedDefaultsChosen(topology, await readDeployedDefaultsVersion(topology));
  return toConfigRisks({
    eviction: await getPodEvictionWarning(deployed, topology),
    durability: describeDurabilityLoss(getEffectiveDurability(deployed), topology),
    backups: describeBackupLoss(listProtections(deployed), topology),
    modules: describeModuleRemoval(listClusterModules(deployed), topology),
  });
}

/** Lists the effects of a deployment that need no consent: a downgrade, and removed protections. */
export async function listDeploymentWarnings(topology: Topology): Promise<string[]> {
  const deployed = await readDeployedTopology(topology);
  const removal = deployed && describeRemovedProtections(listProtections(deployed), topology);
  return [await describeDowngrade(topology), removal].filter((warning) => warning !== null);
}

async function getPodEvictionWarning(deployed: Topology, topology: Topology): Promise<string | null> {
  const changes = listMemoryChanges(deployed, topology);
  if (changes.length === 0) return null;
  // A failure leaves the size unknown, which `describeEviction` reports.
  const output = await runInSupervisorPod(topology, "measuring the data", "info", "--json").catch(() => "");
  return describeEviction(changes, parseMasterMemory(output));
}

/** Deploys the topology. Asks first if that has a risk or replaces the data. */
export const startPodsOperation: Operation<
  RiskConsent & Pick<KubernetesStartOptions, "onChecked">,
  { evictsKeys: boolean; replacesData: boolean },
  { healthy: boolean },
  KubectlContext
> = {
  propose: async ({ topology, report }, consent) => {
    const risks = await listPodConfigRisks(topology);
    const riskPrompt = createUpPrompt(topology, { force: null, consent }, risks);
    const loss = (await planStandbyDeployment(topology))?.loss ?? null;
    const question =
      loss === null ? riskPrompt : createReplacementPrompt(topology, loss, consent, riskPrompt);
    if (loss !== null) report(`warning: ${loss}`);
    for (const { name, text } of risks) if (consent.accepted.includes(name)) report(`warning: ${text}`);
    const evictsKeys = risks.some(({ name }) => name === "eviction");
    return { plan: { evictsKeys, replacesData: loss !== null }, question };
  },
  run: async (ctx, { onChecked }, plan) => ({
    healthy: await startOnKubernetes(ctx, { ...plan, onChecked }),
  }),
};

interface KubernetesStartOptions {
  /**
   * True when rolling back an upgrade. The rollback target is then left unchanged, so that repeating the command
   * does not upgrade again.
   */
  isRollback?: boolean;
  /** True if the user has accepted the result of `getPodEvictionWarning`. */
  evictsKeys?: boolean;
  /** True if the user has accepted that a standby replaces the cluster's data. */
  replacesData?: boolean;
  /** Runs after the last check that can refuse the deployment, and before the first change. */
  onChecked?: (() => void | Promise<void>) | undefined;
}

/** Applies the topology to Kubernetes and returns whether the cluster is healthy afterward. */
async function startOnKubernetes(
  { topology, report }: KubectlContext,
  { isRollback = false, evictsKeys = false, replacesData = false, onChecked }: KubernetesStartOptions = {},
): Promise<boolean> {
  const images = await getDeployedImages(topology);
  const pods = images?.podCount ?? 0;
  await assertRollingUpdatePossible(topology, images?.podCount ?? null);
  if (images !== null) {
    assertDefaultImageKeepsRelease(topology, [images.current]);
    checkImageChange(topology, images, topology.images.redis);
  }
  const standby = await planStandbyDeployment(topology);
  if (standby?.loss != null && !replacesData)
    throw createRefusalError(
      `deploying cluster ${topology.name}: ${standby.loss}`,
      advise`run ${vedette`up`} first`,
    );
  const objects = await renderDeployableObjects(topology, report);
  for (const warning of await listDeploymentWarnings(topology)) report(`warning: ${warning}`);
  await onChecked?.();
  if (images?.podCount === 0 && standby === null && topology.backup.pointInTime)
    await assertStoppedPodsNotReplaced(topology, objects, report);
  await prepareImageUpgrade({ topology, report }, images, { isRollback, hasMaster: standby === null });
  if (evictsKeys && pods > 0) await applyMemorySettings({ topology, report });
  // All pods terminate at once, and a removed master waits only a minute for the first node to restart and resync.
  if (pods > 1 && topology.redis.nodes.length === 1)
    await moveMasterToFirstNode({ topology, report }, "it is the only node that remains");
  const onSupervisorReady = async () => {
    await recordConfigFile(topology);
    await startStoppedNodes(topology, report);
    if (standby === null) return;
    // The data pods become ready only once they have the source's data. Without --yes, this replaces none of theirs.
    const action = "waiting for the standby to catch up with its source";
    report(action);
    await runInSupervisorPod(topology, action, "up", "--replace-data", ...(replacesData ? ["--yes"] : []));
  };
  await deployToKubernetes(topology, objects, report, onSupervisorReady, publishEncryptedCa);
  if (standby !== null) return succeedsInSupervisorPod(topology, "health", "--wait", STANDBY_SETTLE_TIMEOUT);
  report("waiting for all nodes to join the cluster");
  await succeedsInSupervisorPod(topology, "health", "--serving", "--wait", KUBERNETES_STARTUP_TIMEOUT);
  const hasQuorum = () => succeedsInSupervisorPod(topology, "sentinel-status");
  await pollUntil(hasQuorum, { timeoutMs: QUORUM_TIMEOUT_MS, intervalMs: 1_000 });
  // makes the Sentinels forget nodes that were removed from the topology
  await succeedsInSupervisorPod(topology, "sentinel", "reset", "--yes");
  return succeedsInSupervisorPod(topology, "health", "--wait", SETTLE_TIMEOUT);
}

/**
 * Applies the memory settings to the running nodes. A replaced pod refuses settings that would evict keys which the
 * master keeps (`assertPodKeepsKeys`). Only reports a failure, because the deployment may be what repairs a node.
 */
async function applyMemorySettings({ topology, report }: KubectlContext): Promise<void> {
  for (const node of topology.redis.nodes) {
    const { maxMemoryBytes, evictionPolicy } = getMemorySettings(node);
    const settings = [`maxmemory ${maxMemoryBytes}`, `maxmemory-policy ${evictionPolicy}`];
    const action = `applying the memory settings to ${node.id}`;
    try {
      for (const setting of sortConfigSetsToAvoidEviction(settings, String))
        await runInSupervisorPod(
          topology,
          action,
          "connect",
          node.id,
          "--",
          "CONFIG",
          "SET",
          ...setting.split(" "),
        );
    } catch (error) {
      report(describeError(error));
    }
  }
}

/**
 * Starts the nodes that a user has stopped. Such a node stays stopped when its pod is replaced, and the
 * rollout would wait for it.
 */
async function startStoppedNodes(topology: Topology, report: (line: string) => void): Promise<void> {
  const action = "checking for stopped nodes";
  // `status` exits with 1 while the cluster is unhealthy, and still prints its result.
  const { stdout, stderr } = await tryRunInSupervisorPod(topology, action, "status", "--json");
  const { nodes, sentinels } = (tryParseJson(stdout) ?? {}) as Partial<StatusJson>;
  if (nodes === undefined || sentinels === undefined)
    throw new VedetteError(`${action}: ${stderr || stdout}`);
  for (const { node } of [...nodes, ...sentinels].filter(({ shouldRun }) => !shouldRun)) {
    report(`starting ${node}`);
    await runInSupervisorPod(topology, `starting ${node}`, "start", node);
  }
}

/**
 * Prepares an image change: makes the first node the master, and records the rollback image.
 *
 * Kubernetes replaces pods from last to first. With the first pod as master, no replica runs an older version
 * than its master during an upgrade. During a rollback, a replica that cannot load the master's data halts
 * the rollout while the master is still serving.
 */
async function prepareImageUpgrade(
  { topology, report }: KubectlContext,
  images: DeployedImages | null,
  { isRollback, hasMaster }: Record<"isRollback" | "hasMaster", boolean>,
): Promise<void> {
  if (images?.isRolledOut !== true || images.current === topology.images.redis) return;
  if (hasMaster) await moveMasterToFirstNode({ topology, report }, "its pod is replaced last");
  if (!isRollback) await recordRollbackImage(topology, images.current);
}

/**
 * Compares two images by their tags, because the new server cannot be inspected from outside the cluster.
 *
 * @returns null if the image stays the same
 * @throws {PreflightRefusal} if the tags show that the new image cannot load the data
 */
function checkImageChange(
  { name }: Topology,
  { current, previous, isRolledOut }: DeployedImages,
  to: string,
): PreflightReport | null {
  // After an interrupted upgrade the master, which is replaced last, can still run the previous image.
  if (to === current || (!isRolledOut && to === previous)) return null;
  const describeImage = (image: string) => ({
    ...parseImageRelease(image),
    settings: null,
    modules: null,
    users: null,
  });
  const report = buildPreflightReport({
    kind: "upgrade",
    source: describeImage(current),
    clients: [],
    targets: [describeImage(to)],
    // Private images and tags such as `latest` do not identify a release. The report shows their
    // compatibility as unknown.
    accepted: ["rdb-version"],
  });
  assertPreflightPassed(`upgrading ${name}`, report);
  return report;
}

/** Switches over to the first node unless it is the master already. */
async function moveMasterToFirstNode({ topology, report }: KubectlContext, reason: string): Promise<void> {
  const [{ id }] = topology.redis.nodes;
  const action = `switching over to ${id}`;
  const role = await runInSupervisorPod(topology, action, "connect", id, "--", "ROLE");
  if (role.startsWith("master")) return;
  report(`${action}, because ${reason}`);
  await runInSupervisorPod(topology, action, "switchover", "--to", id, "--yes");
}

interface PodUpgradeRequest {
  /**
   * The target image or version. Null means the image in the topology or, for a rollback, the previous image.
   */
  to: string | null;
  rollback: boolean;
}

interface PodUpgrade {
  images: { from: string; to: string };
  preflight: PreflightReport | null;
}

const PODS_NOT_READY_RISK = "some pods are not ready, so the master's pod may not be replaced last";

/**
 * Upgrades the pods: writes the new image to the configuration file, and then deploys it as `vedette up`
 * does.
 */
export const upgradePodsOperation: Operation<
  PodUpgradeRequest,
  PodUpgrade & { costs: string[] },
  PodUpgrade & { healthy: boolean },
  KubectlContext
> = {
  propose: async ({ topology, report }, request) => {
    const images = await requireRunningImages(topology);
    const [from, to] = [images.current, resolveTargetImage(topology, request, images)];
    prepareServerVersionChange(topology, to); // throws if the image name is invalid
    const preflight = checkImageChange(topology, images, to);
    const risks = await listPodConfigRisks(topology);
    if (risks.length > 0) throw createRiskRefusal(`upgrading ${topology.name}`, risks);
    if (from !== to) for (const warning of await checkPodsCanResync(topology)) report(`warning: ${warning}`);
    const changeRisks = [
      `an older major or minor version may be unable to load data written by a newer one, so a rollback may require a backup (${formatAdvice(vedette`backup`)})`,
      ...(images.isRolledOut ? [] : [PODS_NOT_READY_RISK]),
    ];
    const costs = from === to ? [] : changeRisks;
    const question = createImpactConfirmationPrompt(
      costs,
      `Update all pods from ${from} to ${to}, one at a time?`,
    );
    // The image of a rollback comes from the cluster, so the user confirms it even if the pods already run it.
    const text = `Set images.redis to ${to} in vedette.yaml?`;
    const editQuestion =
      request.rollback && to !== topology.images.redis ? ({ text, answer: "yes" } as const) : null;
    return { plan: { images: { from, to }, costs, preflight }, question: question ?? editQuestion };
  },
  run: async (ctx, { rollback }, { images, costs, preflight }) => {
    const { current, isRolledOut } = await requireRunningImages(ctx.topology);
    const createRefusal = (reason: string) =>
      createRefusalError(
        `upgrading ${ctx.topology.name}: ${reason}`,
        advise`run ${vedette`status`}, then retry the command`,
      );
    if (current !== images.from)
      throw createRefusal(
        `the image of the pods changed from ${images.from} to ${current} after the upgrade was planned`,
      );
    if (current !== images.to && !isRolledOut && !costs.includes(PODS_NOT_READY_RISK))
      throw createRefusal(`the cluster changed after the upgrade was planned: ${PODS_NOT_READY_RISK}`);
    const { topology, write } = prepareServerVersionChange(ctx.topology, images.to);
    const options = {
      isRollback: rollback,
      ...(images.to !== ctx.topology.images.redis && { onChecked: write }),
    };
    return { images, preflight, healthy: await startOnKubernetes({ ...ctx, topology }, options) };
  },
};

async function requireRunningImages(topology: Topology): Promise<DeployedImages> {
  const images = await getDeployedImages(topology);
  if (images !== null) return images;
  throw new VedetteError(`upgrading ${topology.name}: the cluster is not running`, {
    next: advise`run ${vedette`up`} to start the cluster`,
  });
}

function resolveTargetImage(
  topology: Topology,
  { to, rollback }: PodUpgradeRequest,
  { previous }: DeployedImages,
): string {
  if (to !== null) return resolveUpgradeImage(topology, to);
  if (!rollback) return topology.images.redis;
  if (previous !== null) return previous;
  throw new VedetteError(`rolling back ${topology.name}: no previous upgrade is recorded`, {
    next: advise`run ${vedette`upgrade --target IMAGE`} with the previous image`,
  });
}
