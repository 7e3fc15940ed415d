import { readFileSync } from "node:fs";
import { OPERATOR } from "../../render/kubernetes/monitoring.ts";
import { kubernetesObjects } from "../../render/kubernetes/manifest.ts";
import { manifest, selector, type KubernetesObject } from "../../render/kubernetes/objects.ts";
import { NEWBORN_FILE } from "../../render/kubernetes/places.ts";
import { NOTES, STEWARD } from "../../render/kubernetes/steward.ts";
import { APPLY, changesBetween, nameOf, Errand } from "./kubectl.ts";
import { packProgram } from "./program.ts";
import { keepCertificate, makeUsers } from "./secrets.ts";
import { rolloutOf, type Rollout } from "./rollout.ts";
import { until } from "../../clock.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { VedetteError } from "../../errors.ts";
import { dataNodesUnlessHelms } from "./data-nodes.ts";

/**
 * Deploying a cluster on Kubernetes from outside: its objects are brought to what the topology says. Kubernetes does the rest: it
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
async function objectsFor(errand: Errand, more?: Record<string, string>): Promise<KubernetesObject[]> {
  const versions = (await errand.run(["api-versions"])).split("\n");
  const objects = await objectsOf(errand.topology, versions.includes(BUDGETS) ? BUDGETS : OLD_BUDGETS, more);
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

/** The kinds of objects that create pods. */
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
  const errand = new Errand(topology, `bringing cluster ${topology.name} up`);
  const objects = await objectsFor(errand, await firstLife(errand));
  await makeUsers(errand);
  await keepCertificate(errand, objects);
  report(`tells Kubernetes of ${objects.length} objects`);
  await errand.apply(objects);
  report("waits for its pods: new ones come side by side, changed ones are replaced one by one");
  const steward = ["rollout", "status", `statefulset/${objectName(topology.name, STEWARD)}`];
  await Promise.all([
    rolledOut(errand, report),
    errand.run([...steward, `--timeout=${STUCK_MS}ms`]).then(meanwhile),
  ]);
  const left = await leftOver(errand, objects);
  if (left.length > 0) await errand.run(["delete", ...left]);
}

/** Without any disk there is no data, and the first master need not wait until all others have said so: one may find no machine. */
async function firstLife(errand: Errand): Promise<Record<string, string>> {
  if ((await errand.names("persistentvolumeclaims", "redis")).length > 0) return {};
  return { [NEWBORN_FILE]: `${Math.ceil((Date.now() + NEWBORN_MS) / 1000)}\n` };
}

/** Time to find machines and to fetch images. A master that took writes has others who follow it long before somebody deletes its disk. */
const NEWBORN_MS = 5 * 60_000;

/** The objects that the topology no longer has: the addresses of nodes, whose disks stay, a network policy, and what a Prometheus was told. */
async function leftOver(errand: Errand, objects: readonly KubernetesObject[]): Promise<string[]> {
  const kinds = ["service", "configmap", "networkpolicy", ...(await kindsOfOperator(errand))].join();
  const there = await errand.names(kinds);
  const wanted = new Set(objects.map(nameOf));
  wanted.add(`configmap/${objectName(errand.topology.name, NOTES)}`);
  // `podmonitor.monitoring.coreos.com/NAME`
  return there.filter((name) => !wanted.has(name.replace(/\..*\//, "/")));
}

/** Of the objects that Prometheus' operator has, where there is one. */
async function kindsOfOperator(errand: Errand): Promise<string[]> {
  const versions = await errand.run(["api-versions"]);
  return versions.split("\n").includes(OPERATOR) ? ["podmonitor", "prometheusrule"] : [];
}

/** Without any change of its pods for so long a cluster does not get ready by itself: ms. */
const STUCK_MS = 5 * 60_000;

/** Waits until all pods are as they should be, and tells what keeps them from it. */
async function rolledOut(errand: Errand, report: (line: string) => void): Promise<void> {
  const { topology, doing } = errand;
  const told = new Set<string>();
  let seen: Rollout | null = null;
  const look = async () => {
    const said = await errand.run(["get", `${SETS},pods`, "-l", selector(topology), "-o", "json"]);
    seen = rolloutOf((JSON.parse(said) as { items: Parameters<typeof rolloutOf>[0] }).items);
    for (const trouble of seen.troubles) if (!told.has(trouble)) report(trouble);
    for (const trouble of seen.troubles) told.add(trouble);
    if (seen.outdated.length > 0)
      await errand.run(["delete", "pod", "--ignore-not-found", "--wait=false", ...seen.outdated]);
    return seen.done;
  };
  const progress = async () => seen?.ready;
  if ((await until(look, { deadlineMs: STUCK_MS, everyMs: 1_000, progress })) !== null) return;
  const { ready, wanted, troubles } = seen ?? { ready: 0, wanted: 0, troubles: [] };
  throw new VedetteError(
    `${doing}: ${ready} of ${wanted} pods are ready; ${troubles[0] ?? "the others do not say why"}`,
    {
      next: `kubectl describe pods -l ${selector(topology)}; once it is fixed they come up by themselves`,
    },
  );
}

/** Replaces the pod of a node, or those of all: each when the one before takes part again. Returns the nodes in that order. */
export async function replacePods(
  topology: Topology,
  node: NodeId | null,
  report: (line: string) => void,
): Promise<NodeId[]> {
  const errand = new Errand(topology, `restarting ${topology.name}`);
  if (node !== null) {
    report(`replaces ${node}`);
    await errand.run(["delete", "pod", "--ignore-not-found", objectName(topology.name, node)]);
    await rolledOut(errand, report);
    return [node];
  }
  const kinds = ["sentinel", "redis"] as const;
  for (const kind of kinds) {
    report(`replaces the pods of ${kind}`);
    await errand.run(["rollout", "restart", `statefulset/${objectName(topology.name, kind)}`]);
    await rolledOut(errand, report);
  }
  // A StatefulSet begins with its last pod.
  return kinds.flatMap((kind) => topology[kind].nodes.map(({ id }) => id).toReversed());
}

/** The changes that `deploy` would make, an object a line. */
export async function changesOf(topology: Topology): Promise<string[]> {
  const errand = new Errand(topology, `comparing cluster ${topology.name} with what runs`);
  const objects = await objectsFor(errand);
  const [now, then, left] = await Promise.all([
    errand.run(["get", "--ignore-not-found", "-o", "json", "-f", "-"], manifest(objects)),
    errand.run([...APPLY, "--dry-run=server", "-o", "json"], manifest(objects)),
    leftOver(errand, objects),
  ]);
  return [...changesBetween(now, then), ...left.map((name) => `${name} deleted`)];
}

/** Ends all pods. What is on their disks stays. */
export async function scaleDown(topology: Topology): Promise<void> {
  const doing = `stopping cluster ${topology.name}`;
  const errand = new Errand(topology, doing);
  const next = `helm uninstall ${topology.name} ends its pods, and leaves disks and passwords for the next helm install`;
  await dataNodesUnlessHelms(errand, next);
  const sets = await errand.names(SETS);
  if (sets.length === 0)
    throw new VedetteError(`${doing}: Kubernetes has none of that name there`, {
      next: "see where it is: kubectl get statefulsets --all-namespaces -l app.kubernetes.io/name=vedette",
    });
  // The steward first: it would take each end for a death. Data nodes last, and together: nobody has to take over.
  for (const kind of KINDS) {
    const set = sets.find((name) => name.endsWith(`/${objectName(topology.name, kind)}`));
    if (set === undefined) continue;
    await errand.run(["scale", "--replicas=0", set]);
    const gone = async () => (await errand.names("pods", kind)).length === 0;
    if ((await until(gone, { deadlineMs: DOWN_WITHIN_MS, everyMs: 500 })) === null)
      throw new VedetteError(`${doing}: pods have not ended after ${DOWN_WITHIN_MS / 60_000} minutes`, {
        next: `see which: kubectl get pods -l ${selector(topology)}`,
      });
  }
}

/** A node without an append-only file saves all of its data first. */
const DOWN_WITHIN_MS = 20 * 60_000;

/** Every object of the cluster, disks with their data included. Returns those that there were. */
export async function remove(topology: Topology): Promise<{ kind: string; name: string }[]> {
  const errand = new Errand(topology, `deleting cluster ${topology.name}`);
  const next = "first: helm uninstall; then vedette clean deletes what that leaves, such as disks";
  await dataNodesUnlessHelms(errand, next);
  const ours =
    "statefulset,deployment,poddisruptionbudget,networkpolicy,service,configmap,lease,secret,rolebinding,role,serviceaccount,persistentvolumeclaim";
  const kinds = [ours, ...(await kindsOfOperator(errand))].join();
  const said = await errand.run(["delete", kinds, "--wait", "-o", "name", "-l", selector(topology)]);
  // `statefulset.apps/NAME`; of none it says "No resources found".
  return [...said.matchAll(/^(\w+)\S*\/(\S+)$/gm)].map(([, kind = "", name = ""]) => ({ kind, name }));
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
