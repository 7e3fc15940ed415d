import { parseImageRelease } from "../../cluster/compatibility.ts";
import { createRefusalError, VedetteError } from "../../errors.ts";
import {
  assertChangeAllowed,
  removeSurplusPods,
  getDeployedImages,
  recordRollbackImage,
  type DeployedImages,
} from "../../runtimes/kubernetes/data-nodes.ts";
import { deployToKubernetes } from "../../runtimes/kubernetes/deploy.ts";
import { runInSupervisorPod, succeedsInSupervisorPod } from "../../runtimes/kubernetes/steward-pod.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { resolveUpgradeImage, prepareServerChange } from "../named-server.ts";
import {
  assertPreflightPassed,
  buildPreflightReport,
  type PreflightReport,
} from "../plans/preflight-report.ts";
import { createImpactPrompt, type Operation } from "../verb.ts";

/** All that a verb has where nothing but kubectl reaches the cluster. */
export type KubectlContext = Pick<Context, "topology" | "report">;

/** Of the first start, images included. */
export const STARTUP_TIMEOUT = "10m";
/** Sentinels look at replicas every ten seconds. */
const SETTLE_TIMEOUT = "2m";

/**
 * Has Kubernetes run what the topology says. Returns whether all is well in the end.
 *
 * @param isWayBack of an upgrade, which stays the way back: typed again it must not lead forward
 */
export async function startOnKubernetes(
  { topology, report }: KubectlContext,
  isRollback = false,
): Promise<boolean> {
  const images = await getDeployedImages(topology);
  const pods = images?.podCount ?? 0;
  await assertChangeAllowed(topology, images?.podCount ?? null);
  await prepareImageUpgrade({ topology, report }, images, isRollback);
  if (pods > topology.redis.nodes.length) {
    await moveMasterToRetainedNode(topology, report);
    // Before the others are replaced, as they are for each change: the master's might hand over to one of these.
    report("ends the pods that are too many");
    await removeSurplusPods(topology, pods);
  }
  await deployToKubernetes(topology, report, () => startStoppedNodes(topology, report));
  report("waits until all nodes take part");
  await succeedsInSupervisorPod(topology, "health", "--serving", "--wait", STARTUP_TIMEOUT);
  await succeedsInSupervisorPod(topology, "reset", "--yes"); // of nodes that the topology had before
  return succeedsInSupervisorPod(topology, "health", "--wait", SETTLE_TIMEOUT);
}

/** A node that somebody has stopped stays so whatever replaces its pod, and Kubernetes would wait for it. */
async function startStoppedNodes(topology: Topology, report: (line: string) => void): Promise<void> {
  const output = await runInSupervisorPod(topology, "looking for stopped nodes", "ps", "--json");
  const { processes } = JSON.parse(output) as { processes: { node: NodeId; wanted: boolean }[] };
  for (const { node } of processes.filter(({ wanted }) => !wanted)) {
    report(`starts ${node}`);
    await runInSupervisorPod(topology, `starting ${node}`, "start", node);
  }
}

/**
 * Before pods get another image. Kubernetes replaces them from the last to the first, so with the first as master no replica is older than
 * its master on the way to a newer one. On the way back one that cannot read the master's data ends it, while the master still serves.
 */
async function prepareImageUpgrade(
  { topology, report }: KubectlContext,
  images: DeployedImages | null,
  isRollback: boolean,
): Promise<void> {
  if (images !== null) checkImageChange(topology, images, topology.docker.images.redis);
  if (images?.isWhole !== true || images.now === topology.docker.images.redis) return;
  const [{ id }] = topology.redis.nodes;
  const action = `making ${id} master before the upgrade`;
  const role = await runInSupervisorPod(topology, action, "connect", id, "--", "ROLE");
  if (!role.startsWith("master")) {
    report(`makes ${id} master, whose pod is the last to be replaced`);
    await runInSupervisorPod(topology, action, "switchover", "--to", id, "--yes");
  }
  if (!isRollback) await recordRollbackImage(topology, images.now);
}

/**
 * Compares two images by their tags, because the new server cannot be inspected from outside the cluster.
 *
 * @returns null if the image stays the same
 * @throws {PreflightRefusal} if the tags show that the new image cannot load the data
 */
function checkImageChange(
  { name }: Topology,
  { now, previous, isWhole }: DeployedImages,
  to: string,
): PreflightReport | null {
  // After an interrupted upgrade the master, which is replaced last, can still run the previous image.
  if (to === now || (!isWhole && to === previous)) return null;
  const describeImage = (image: string) => ({
    ...parseImageRelease(image),
    settings: null,
    modules: null,
    users: null,
  });
  const report = buildPreflightReport({
    kind: "upgrade",
    source: describeImage(now),
    clients: [],
    targets: [describeImage(to)],
    // Private images and tags such as `latest` name no release. The report shows their compatibility as unknown.
    accepted: ["rdb-version"],
  });
  assertPreflightPassed(`upgrading ${name}`, report);
  return report;
}

/** Pods that are too many end together, so that a master among them might hand over to one that leaves as well. */
async function moveMasterToRetainedNode(topology: Topology, report: (line: string) => void): Promise<void> {
  const { nodes } = topology.redis;
  const action = "moving the master to a node that stays";
  const roles = await Promise.all(
    nodes.map(({ id }) => runInSupervisorPod(topology, action, "connect", id, "--", "ROLE").catch(() => "")),
  );
  if (roles.some((role) => role.startsWith("master"))) return;
  const { id } = nodes.find((_, index) => /\bconnected\b/.test(roles[index] ?? "")) ?? nodes[0];
  report(`makes ${id} master, which stays`);
  await runInSupervisorPod(topology, action, "switchover", "--to", id, "--yes");
}

interface PodUpgradeRequest {
  /** An image or a version; null for the one that the topology has, or that of before. */
  to: string | null;
  rollback: boolean;
}

interface PodUpgrade {
  images: { from: string; to: string };
  preflight: PreflightReport | null;
}

const PODS_NOT_READY_RISK = "not all pods are ready, so that the master may not be the last";

/** Has the topology file name the image, and is `up` from then on. */
export const upgradePodsOperation: Operation<
  PodUpgradeRequest,
  PodUpgrade & { costs: string[] },
  PodUpgrade & { healthy: boolean },
  KubectlContext
> = {
  propose: async ({ topology }, request) => {
    const images = await requireRunningImages(topology);
    const [from, to] = [images.now, resolveTargetImage(topology, request, images)];
    prepareServerChange(topology, to); // refuses what is no image's name
    const preflight = checkImageChange(topology, images, to);
    const changeRisks = [
      "an older feature version may not read what a newer one has written, so that the way back may be a backup (vedette backup)",
      ...(images.isWhole ? [] : [PODS_NOT_READY_RISK]),
    ];
    const costs = from === to ? [] : changeRisks;
    const question = createImpactPrompt(
      costs,
      `Have all pods run ${to} in place of ${from}, one after the other?`,
    );
    return { plan: { images: { from, to }, costs, preflight }, question };
  },
  run: async (ctx, { rollback }, { images, costs, preflight }) => {
    const { now, isWhole } = await requireRunningImages(ctx.topology);
    const createRefusal = (reason: string) =>
      createRefusalError(`upgrading ${ctx.topology.name}: ${reason}`, "vedette status, then type it again");
    if (now !== images.from) throw createRefusal(`its pods have ${now} by now, and no longer ${images.from}`);
    if (now !== images.to && !isWhole && !costs.includes(PODS_NOT_READY_RISK))
      throw createRefusal(`by now ${PODS_NOT_READY_RISK}`);
    const { topology, write } = prepareServerChange(ctx.topology, images.to);
    if (images.to !== ctx.topology.docker.images.redis) write();
    return { images, preflight, healthy: await startOnKubernetes({ ...ctx, topology }, rollback) };
  },
};

async function requireRunningImages(topology: Topology): Promise<DeployedImages> {
  const images = await getDeployedImages(topology);
  if (images !== null) return images;
  throw new VedetteError(`upgrading ${topology.name}: nothing runs`, { next: "vedette up starts it" });
}

function resolveTargetImage(
  topology: Topology,
  { to, rollback }: PodUpgradeRequest,
  { previous }: DeployedImages,
): string {
  if (to !== null) return resolveUpgradeImage(topology, to);
  if (!rollback) return topology.docker.images.redis;
  if (previous !== null) return previous;
  throw new VedetteError(`going back with ${topology.name}: no upgrade is written down`, {
    next: "name the old image: vedette upgrade --to IMAGE",
  });
}
