import { parseImageRelease } from "../../cluster/compatibility.ts";
import { untouched, VedetteError } from "../../errors.ts";
import {
  assertMayChange,
  dropPods,
  imagesOf,
  noteWayBack,
  type Images,
} from "../../runtimes/kubernetes/data-nodes.ts";
import { deploy } from "../../runtimes/kubernetes/deploy.ts";
import { saidInPod, succeedsInPod } from "../../runtimes/kubernetes/steward-pod.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { imageOf, withServer } from "../named-server.ts";
import {
  assertPreflightPassed,
  buildPreflightReport,
  type PreflightReport,
} from "../plans/preflight-report.ts";
import { askWhere, type Verb } from "../verb.ts";

/** All that a verb has where nothing but kubectl reaches the cluster. */
export type Outside = Pick<Context, "topology" | "report">;

/** Of the first start, images included. */
export const WHOLE_WITHIN = "10m";
/** Sentinels look at replicas every ten seconds. */
const SETTLED_WITHIN = "2m";

/**
 * Has Kubernetes run what the topology says. Returns whether all is well in the end.
 *
 * @param isWayBack of an upgrade, which stays the way back: typed again it must not lead forward
 */
export async function bringUp({ topology, report }: Outside, isWayBack = false): Promise<boolean> {
  const images = await imagesOf(topology);
  const pods = images?.pods ?? 0;
  await assertMayChange(topology, images?.pods ?? null);
  await beforeUpgrade({ topology, report }, images, isWayBack);
  if (pods > topology.redis.nodes.length) {
    await moveMasterToOneThatStays(topology, report);
    // Before the others are replaced, as they are for each change: the master's might hand over to one of these.
    report("ends the pods that are too many");
    await dropPods(topology, pods);
  }
  await deploy(topology, report, () => startStopped(topology, report));
  report("waits until all nodes take part");
  await succeedsInPod(topology, "health", "--serving", "--wait", WHOLE_WITHIN);
  await succeedsInPod(topology, "reset", "--yes"); // of nodes that the topology had before
  return succeedsInPod(topology, "health", "--wait", SETTLED_WITHIN);
}

/** A node that somebody has stopped stays so whatever replaces its pod, and Kubernetes would wait for it. */
async function startStopped(topology: Topology, report: (line: string) => void): Promise<void> {
  const said = await saidInPod(topology, "looking for stopped nodes", "ps", "--json");
  const { processes } = JSON.parse(said) as { processes: { node: NodeId; wanted: boolean }[] };
  for (const { node } of processes.filter(({ wanted }) => !wanted)) {
    report(`starts ${node}`);
    await saidInPod(topology, `starting ${node}`, "start", node);
  }
}

/**
 * Before pods get another image. Kubernetes replaces them from the last to the first, so with the first as master no replica is older than
 * its master on the way to a newer one. On the way back one that cannot read the master's data ends it, while the master still serves.
 */
async function beforeUpgrade(
  { topology, report }: Outside,
  images: Images | null,
  isWayBack: boolean,
): Promise<void> {
  if (images !== null) checkImageChange(topology, images, topology.docker.images.redis);
  if (images?.isWhole !== true || images.now === topology.docker.images.redis) return;
  const [{ id }] = topology.redis.nodes;
  const doing = `making ${id} master before the upgrade`;
  const role = await saidInPod(topology, doing, "connect", id, "--", "ROLE");
  if (!role.startsWith("master")) {
    report(`makes ${id} master, whose pod is the last to be replaced`);
    await saidInPod(topology, doing, "switchover", "--to", id, "--yes");
  }
  if (!isWayBack) await noteWayBack(topology, images.now);
}

/**
 * Compares two images by their tags, because the new server cannot be inspected from outside the cluster.
 *
 * @returns null if the image stays the same
 * @throws {PreflightRefusal} if the tags show that the new image cannot load the data
 */
function checkImageChange(
  { name }: Topology,
  { now, before, isWhole }: Images,
  to: string,
): PreflightReport | null {
  // After an interrupted upgrade the master, which is replaced last, can still run the previous image.
  if (to === now || (!isWhole && to === before)) return null;
  const describe = (image: string) => ({
    ...parseImageRelease(image),
    settings: null,
    modules: null,
    users: null,
  });
  const report = buildPreflightReport({
    kind: "upgrade",
    source: describe(now),
    clients: [],
    targets: [describe(to)],
    // Private images and tags such as `latest` name no release. The report shows their compatibility as unknown.
    accepted: ["rdb-version"],
  });
  assertPreflightPassed(`upgrading ${name}`, report);
  return report;
}

/** Pods that are too many end together, so that a master among them might hand over to one that leaves as well. */
async function moveMasterToOneThatStays(topology: Topology, report: (line: string) => void): Promise<void> {
  const { nodes } = topology.redis;
  const doing = "moving the master to a node that stays";
  const roles = await Promise.all(
    nodes.map(({ id }) => saidInPod(topology, doing, "connect", id, "--", "ROLE").catch(() => "")),
  );
  if (roles.some((role) => role.startsWith("master"))) return;
  const { id } = nodes.find((_, at) => /\bconnected\b/.test(roles[at] ?? "")) ?? nodes[0];
  report(`makes ${id} master, which stays`);
  await saidInPod(topology, doing, "switchover", "--to", id, "--yes");
}

interface UpgradeRequest {
  /** An image or a version; null for the one that the topology has, or that of before. */
  to: string | null;
  back: boolean;
}

interface Upgrade {
  images: { from: string; to: string };
  preflight: PreflightReport | null;
}

const NOT_WHOLE = "not all pods are ready, so that the master may not be the last";

/** Has the topology file name the image, and is `up` from then on. */
export const upgradePodsVerb: Verb<
  UpgradeRequest,
  Upgrade & { costs: string[] },
  Upgrade & { healthy: boolean },
  Outside
> = {
  propose: async ({ topology }, request) => {
    const images = await runningImages(topology);
    const [from, to] = [images.now, imageMeant(topology, request, images)];
    withServer(topology, to); // refuses what is no image's name
    const preflight = checkImageChange(topology, images, to);
    const ofChange = [
      "an older feature version may not read what a newer one has written, so that the way back may be a backup (vedette backup)",
      ...(images.isWhole ? [] : [NOT_WHOLE]),
    ];
    const costs = from === to ? [] : ofChange;
    const question = askWhere(costs, `Have all pods run ${to} in place of ${from}, one after the other?`);
    return { plan: { images: { from, to }, costs, preflight }, question };
  },
  run: async (outside, { back }, { images, costs, preflight }) => {
    const { now, isWhole } = await runningImages(outside.topology);
    const refusal = (why: string) =>
      untouched(`upgrading ${outside.topology.name}: ${why}`, "vedette status, then type it again");
    if (now !== images.from) throw refusal(`its pods have ${now} by now, and no longer ${images.from}`);
    if (now !== images.to && !isWhole && !costs.includes(NOT_WHOLE)) throw refusal(`by now ${NOT_WHOLE}`);
    const { topology, write } = withServer(outside.topology, images.to);
    if (images.to !== outside.topology.docker.images.redis) write();
    return { images, preflight, healthy: await bringUp({ ...outside, topology }, back) };
  },
};

async function runningImages(topology: Topology): Promise<Images> {
  const images = await imagesOf(topology);
  if (images !== null) return images;
  throw new VedetteError(`upgrading ${topology.name}: nothing runs`, { next: "vedette up starts it" });
}

function imageMeant(topology: Topology, { to, back }: UpgradeRequest, { before }: Images): string {
  if (to !== null) return imageOf(topology, to);
  if (!back) return topology.docker.images.redis;
  if (before !== null) return before;
  throw new VedetteError(`going back with ${topology.name}: no upgrade is written down`, {
    next: "name the old image: vedette upgrade --to IMAGE",
  });
}
