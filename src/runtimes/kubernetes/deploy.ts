import { readFileSync } from "node:fs";
import { OPERATOR } from "../../render/kubernetes/monitoring.ts";
import { kubernetesObjects, manifest } from "../../render/kubernetes/manifest.ts";
import { labelsOf, type Component, type KubernetesObject } from "../../render/kubernetes/objects.ts";
import { NEWBORN_FILE } from "../../render/kubernetes/places.ts";
import { NOTES, STEWARD } from "../../render/kubernetes/steward.ts";
import { APPLY, Kubectl, changesBetween, nameOf } from "./kubectl.ts";
import { dataNodes, refuseHelms } from "./data-nodes.ts";
import { packProgram } from "./program.ts";
import { keepCertificate, makeUsers } from "./secrets.ts";
import { rolloutOf, type Rollout } from "./rollout.ts";
import { until } from "../../clock.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { VedetteError } from "../../errors.ts";

/**
 * What is done to a cluster on Kubernetes from outside: its objects are brought to what the topology says. Kubernetes does the rest: it
 * replaces pods one by one, each when the one before takes part again, and has a master hand over first.
 */

async function objectsOf(
  topology: Topology,
  budgets: string,
  more: Record<string, string> = {},
): Promise<KubernetesObject[]> {
  const program = await packProgram(topology.kubernetes.vedetteImage !== null);
  return kubernetesObjects(topology, textOf(topology), program, budgets, more);
}

/** With the versions of objects that this Kubernetes has. */
async function objectsFor(
  kubectl: Kubectl,
  topology: Topology,
  doing: string,
  more?: Record<string, string>,
): Promise<KubernetesObject[]> {
  const versions = (await kubectl.run(doing, ["api-versions"])).split("\n");
  const objects = await objectsOf(topology, versions.includes(BUDGETS) ? BUDGETS : OLD_BUDGETS, more);
  return objects.filter(({ apiVersion }) => apiVersion !== OPERATOR || versions.includes(OPERATOR));
}

/** Since Kubernetes 1.21. */
const BUDGETS = "policy/v1";
const OLD_BUDGETS = "policy/v1beta1";

/**
 * All objects but the Secret with the passwords, for those who hand them to Kubernetes themselves.
 *
 * @param onlyProgram those with Vedette's program, which a release of Helm has no room for
 * @param minor of the Kubernetes that they are for: 20 of 1.20
 */
export async function manifestOf(
  topology: Topology,
  onlyProgram: boolean,
  minor = Infinity,
): Promise<string> {
  const objects = await objectsOf(topology, minor < 21 ? OLD_BUDGETS : BUDGETS);
  return manifest(onlyProgram ? objects.filter((each) => "binaryData" in each) : objects);
}

/** In the order in which they end. */
const KINDS = ["guide", "steward", "sentinel", "redis"] as const;

/** What has pods made. */
const SETS = "statefulsets,deployments";

/**
 * For a change that `imagesOf` and `assertMayChange` have let through.
 *
 * @param report told what is under way
 * @param meanwhile what has to be done for all pods to get ready, once the steward's is
 */
export async function deploy(
  topology: Topology,
  report: (line: string) => void,
  meanwhile: () => Promise<void>,
): Promise<void> {
  const { name, kubernetes } = topology;
  const doing = `bringing cluster ${name} up`;
  const kubectl = new Kubectl(kubernetes);
  const objects = await objectsFor(kubectl, topology, doing, await firstLife(kubectl, topology, doing));
  await makeUsers(kubectl, topology, doing);
  await keepCertificate(kubectl, topology, doing, objects);
  report(`tells Kubernetes of ${objects.length} objects`);
  await kubectl.apply(doing, objects);
  report("waits for its pods: new ones come side by side, changed ones are replaced one by one");
  const steward = ["rollout", "status", `statefulset/${objectName(name, STEWARD)}`];
  await Promise.all([
    rolledOut(kubectl, doing, topology, report),
    kubectl.run(doing, [...steward, `--timeout=${STUCK_MS}ms`]).then(meanwhile),
  ]);
  const left = await leftOver(kubectl, doing, topology, objects);
  if (left.length > 0) await kubectl.run(doing, ["delete", ...left]);
}

/** Without any disk there is no data, and the first master need not wait until all others have said so: one may find no machine. */
async function firstLife(
  kubectl: Kubectl,
  topology: Topology,
  doing: string,
): Promise<Record<string, string>> {
  const disks = ["get", "persistentvolumeclaims", "-o", "name", "-l", selector(topology, "redis")];
  if ((await kubectl.run(doing, disks)).trim() !== "") return {};
  return { [NEWBORN_FILE]: `${Math.ceil((Date.now() + NEWBORN_MS) / 1000)}\n` };
}

/** Time to find machines and to fetch images. A master that took writes has others who follow it long before somebody deletes its disk. */
const NEWBORN_MS = 5 * 60_000;

/** What the topology no longer has: the addresses of nodes, whose disks stay, a network policy, and what a Prometheus was told. */
async function leftOver(
  kubectl: Kubectl,
  doing: string,
  topology: Topology,
  objects: readonly KubernetesObject[],
): Promise<string[]> {
  const kinds = ["service", "configmap", "networkpolicy", ...(await kindsOfOperator(kubectl, doing))].join();
  const said = await kubectl.run(doing, ["get", kinds, "-o", "name", "-l", selector(topology)]);
  const wanted = new Set(objects.map(nameOf));
  wanted.add(`configmap/${objectName(topology.name, NOTES)}`);
  // `podmonitor.monitoring.coreos.com/NAME`
  return said.split("\n").filter((name) => name !== "" && !wanted.has(name.replace(/\..*\//, "/")));
}

/** Of the objects that Prometheus' operator has, where there is one. */
async function kindsOfOperator(kubectl: Kubectl, doing: string): Promise<string[]> {
  const versions = await kubectl.run(doing, ["api-versions"]);
  return versions.split("\n").includes(OPERATOR) ? ["podmonitor", "prometheusrule"] : [];
}

/** Without any change of its pods for so long a cluster does not get ready by itself: ms. */
const STUCK_MS = 5 * 60_000;

/** Waits until all pods are as they should be, and tells what keeps them from it. */
async function rolledOut(
  kubectl: Kubectl,
  doing: string,
  topology: Topology,
  report: (line: string) => void,
): Promise<void> {
  const told = new Set<string>();
  let seen: Rollout | null = null;
  const look = async () => {
    const said = await kubectl.run(doing, ["get", `${SETS},pods`, "-l", selector(topology), "-o", "json"]);
    seen = rolloutOf((JSON.parse(said) as { items: Parameters<typeof rolloutOf>[0] }).items);
    for (const trouble of seen.troubles) if (!told.has(trouble)) report(trouble);
    for (const trouble of seen.troubles) told.add(trouble);
    if (seen.outdated.length > 0)
      await kubectl.run(doing, ["delete", "pod", "--ignore-not-found", "--wait=false", ...seen.outdated]);
    return seen.done;
  };
  const progress = async () => seen?.ready;
  if ((await until(look, { deadlineMs: STUCK_MS, everyMs: 1_000, progress })) !== null) return;
  const { ready, wanted, troubles } = seen ?? { ready: 0, wanted: 0, troubles: [] };
  throw new VedetteError(
    `${doing}: ${ready} of ${wanted} pods are ready; ${troubles[0] ?? "the others do not say why"}`,
    {
      next: `kubectl describe pods -l ${selector(topology)}; once it is mended they come up by themselves`,
    },
  );
}

/** Replaces the pods of these nodes, or of all: one after the other, each when the one before takes part again. */
export async function replacePods(
  topology: Topology,
  nodes: readonly NodeId[],
  report: (line: string) => void,
): Promise<void> {
  const doing = `restarting ${topology.name}`;
  const kubectl = new Kubectl(topology.kubernetes);
  for (const node of nodes) {
    report(`replaces ${node}`);
    await kubectl.run(doing, ["delete", "pod", "--ignore-not-found", objectName(topology.name, node)]);
  }
  for (const kind of ["sentinel", "redis"] as const) {
    if (nodes.length > 0) break;
    report(`replaces the pods of ${kind}`);
    await kubectl.run(doing, ["rollout", "restart", `statefulset/${objectName(topology.name, kind)}`]);
    await rolledOut(kubectl, doing, topology, report);
  }
  await rolledOut(kubectl, doing, topology, report);
}

/** What `deploy` would change, an object a line. */
export async function changesOf(topology: Topology): Promise<string[]> {
  const doing = `comparing cluster ${topology.name} with what runs`;
  const kubectl = new Kubectl(topology.kubernetes);
  const objects = await objectsFor(kubectl, topology, doing);
  const [now, then, left] = await Promise.all([
    kubectl.run(doing, ["get", "--ignore-not-found", "-o", "json", "-f", "-"], manifest(objects)),
    kubectl.run(doing, [...APPLY, "--dry-run=server", "-o", "json"], manifest(objects)),
    leftOver(kubectl, doing, topology, objects),
  ]);
  return [...changesBetween(now, then), ...left.map((name) => `${name} deleted`)];
}

/** Ends all pods. What is on their disks stays. */
export async function scaleDown(topology: Topology): Promise<void> {
  const doing = `stopping cluster ${topology.name}`;
  const kubectl = new Kubectl(topology.kubernetes);
  const next = `helm uninstall ${topology.name} ends its pods, and leaves disks and passwords for the next helm install`;
  refuseHelms(await dataNodes(kubectl, doing, topology), doing, next);
  const said = await kubectl.run(doing, ["get", SETS, "-o", "name", "-l", selector(topology)]);
  const sets = said.split("\n");
  if (said.trim() === "")
    throw new VedetteError(`${doing}: Kubernetes has none of that name there`, {
      next: "see where it is: kubectl get statefulsets --all-namespaces -l app.kubernetes.io/name=vedette",
    });
  // The steward first: it would take each end for a death. Data nodes last, and together: nobody has to take over.
  for (const kind of KINDS) {
    const set = sets.find((name) => name.endsWith(`/${objectName(topology.name, kind)}`));
    if (set === undefined) continue;
    await kubectl.run(doing, ["scale", "--replicas=0", set]);
    const gone = async () => {
      const pods = await kubectl.run(doing, ["get", "pods", "-o", "name", "-l", selector(topology, kind)]);
      return pods.trim() === "";
    };
    if ((await until(gone, { deadlineMs: DOWN_WITHIN_MS, everyMs: 500 })) === null)
      throw new VedetteError(`${doing}: pods have not ended after ${DOWN_WITHIN_MS / 60_000} minutes`, {
        next: `see which: kubectl get pods -l ${selector(topology)}`,
      });
  }
}

/** A node without an append-only file saves all of its data first. */
const DOWN_WITHIN_MS = 20 * 60_000;

/** Every object of the cluster, disks with their data included. */
export async function remove(topology: Topology): Promise<void> {
  const doing = `deleting cluster ${topology.name}`;
  const kubectl = new Kubectl(topology.kubernetes);
  const next = "first: helm uninstall; then vedette clean deletes what that leaves, such as disks";
  refuseHelms(await dataNodes(kubectl, doing, topology), doing, next);
  const ours =
    "statefulset,deployment,poddisruptionbudget,networkpolicy,service,configmap,lease,secret,rolebinding,role,serviceaccount,persistentvolumeclaim";
  const kinds = [ours, ...(await kindsOfOperator(kubectl, doing))].join();
  await kubectl.run(doing, ["delete", kinds, "--wait", "-l", selector(topology)]);
}

function selector(topology: Topology, component?: Component): string {
  const labels = Object.entries(labelsOf(topology, component));
  return labels.map(([label, value]) => `${label}=${value}`).join(",");
}

function textOf({ file, name }: Topology): string {
  if (file === null) return `name: ${name}\nruntime: kubernetes\n`;
  const text = readFileSync(file, "utf8");
  if (/^\s*include:/m.test(text))
    throw new VedetteError(`sending ${file} to Kubernetes: it includes files, which no pod has`, {
      next: "write their directives into it",
    });
  return text;
}
