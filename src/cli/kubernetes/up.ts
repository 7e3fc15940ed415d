import { VedetteError } from "../../errors.ts";
import { askWhere, type Verb } from "../../operations/verb.ts";
import { changesOf, deploy } from "../../runtimes/kubernetes/deploy.ts";
import {
  assertMayChange,
  dropPods,
  imagesOf,
  noteWayBack,
  type Images,
} from "../../runtimes/kubernetes/data-nodes.ts";
import { replaceFile } from "../../runtimes/state/files.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { carryOut } from "../carry-out.ts";
import { imageOf, refuseBoth, withServer } from "../commands/upgrade.ts";
import { json } from "../io.ts";
import { inPod, notThere, saidInPod, type FromOutside } from "./in-pod.ts";

/** Of the first start, images included. */
export const WHOLE_WITHIN = "10m";
/** Sentinels look at replicas every ten seconds. */
const SETTLED_WITHIN = "2m";

export async function up(outside: FromOutside): Promise<number> {
  const { io, topology, options } = outside;
  if (typeof options.forceMaster === "string")
    throw notThere(
      "up --force-master",
      `once its pods are there: vedette start ${options.forceMaster} --force-master`,
    );
  if (options.steward === false)
    throw notThere("up --no-steward", "leave it out: all commands run in the steward's pod");
  if (options.dryRun === true) {
    const changes = await changesOf(topology);
    if (options.json === true) json(io, { schema: 1, cluster: topology.name, changes });
    else io.out(changes.join("\n") || "Kubernetes has all as vedette.yaml says");
    return 0;
  }
  const isWell = await bringUp(outside);
  const shown = await inPod(outside, options.json === true ? ["status", "--json"] : ["status"]);
  return isWell ? shown : 1;
}

/** Returns whether all is well in the end. */
async function bringUp(outside: FromOutside): Promise<boolean> {
  const { io, topology } = outside;
  const report = (line: string) => io.note(`  ${line} ...`);
  const images = await imagesOf(topology);
  const pods = images?.pods ?? 0;
  await assertMayChange(topology, images?.pods ?? null);
  await beforeUpgrade(outside, images, report);
  if (pods > topology.redis.nodes.length) {
    await moveMasterToOneThatStays(topology, report);
    // Before the others are replaced, as they are for each change: the master's might hand over to one of these.
    report("ends the pods that are too many");
    await dropPods(topology, pods);
  }
  await deploy(topology, report, () => startStopped(topology, report));
  report("waits until all nodes take part");
  await quietly(outside, "health", "--serving", "--wait", WHOLE_WITHIN);
  await quietly(outside, "reset", "--yes"); // of nodes that the topology had before
  return quietly(outside, "health", "--wait", SETTLED_WITHIN);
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

/** Whether a command succeeds in the pod. What it says is told by the one that comes after it. */
function quietly({ topology }: FromOutside, ...typed: string[]): Promise<boolean> {
  return saidInPod(topology, "asking the steward's pod", ...typed).then(
    () => true,
    () => false,
  );
}

/**
 * Before pods get another image. Kubernetes replaces them from the last to the first, so with the first as master no replica is older than
 * its master on the way to a newer one. On the way back one that cannot read the master's data ends it, while the master still serves.
 */
async function beforeUpgrade(
  { topology, options }: FromOutside,
  images: Images | null,
  report: (line: string) => void,
): Promise<void> {
  if (images?.isWhole !== true || images.now === topology.docker.images.redis) return;
  const [{ id }] = topology.redis.nodes;
  const doing = `making ${id} master before the upgrade`;
  const role = await saidInPod(topology, doing, "connect", id, "--", "ROLE");
  if (!role.startsWith("master")) {
    report(`makes ${id} master, whose pod is the last to be replaced`);
    await saidInPod(topology, doing, "switchover", "--to", id, "--yes");
  }
  if (options.back !== true) await noteWayBack(topology, images.now);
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

interface Upgrade {
  images: { from: string; to: string };
}

/** Has the topology file name the image, and is `up` from then on. */
const upgradeVerb: Verb<object, Upgrade, Upgrade & { healthy: boolean }, FromOutside> = {
  propose: async (outside) => {
    const { topology } = outside;
    const images = await imagesOf(topology);
    if (images === null)
      throw new VedetteError(`upgrading ${topology.name}: nothing runs`, { next: "vedette up starts it" });
    const [from, to] = [images.now, imageMeant(outside, images)];
    withServer(topology, to); // refuses what is no image's name
    const costs = [
      "an older feature version may not read what a newer one has written, so that the way back may be a backup (vedette backup)",
      ...(images.isWhole ? [] : ["not all pods are ready, so that the master may not be the last"]),
    ];
    const question = askWhere(
      from === to ? [] : costs,
      `Have all pods run ${to} in place of ${from}, one after the other?`,
    );
    return { plan: { images: { from, to } }, question };
  },
  run: async (outside, _, { images }) => {
    const { file, text, topology } = withServer(outside.topology, images.to);
    if (images.to !== outside.topology.docker.images.redis) replaceFile(file, text);
    return { images, healthy: await bringUp({ ...outside, topology }) };
  },
};

export function upgrade(outside: FromOutside): Promise<number> {
  refuseBoth(outside.options);
  return carryOut(
    outside,
    outside,
    upgradeVerb,
    {},
    {
      result: ({ images, healthy }) =>
        `all pods run ${images.to}${healthy ? "" : ", and the cluster is not well: vedette status"}`,
      failed: ({ healthy }) => !healthy,
    },
  );
}

function imageMeant({ topology, options }: FromOutside, { before }: Images): string {
  if (options.to !== undefined) return imageOf(topology, options.to);
  if (options.back !== true) return topology.docker.images.redis;
  if (before !== null) return before;
  throw new VedetteError(`going back with ${topology.name}: no upgrade is written down`, {
    next: "name the old image: vedette upgrade --to IMAGE",
  });
}
