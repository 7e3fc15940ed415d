import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { VedetteError } from "../../errors.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { Kubectl } from "./kubectl.ts";
import { rolloutOf } from "./rollout.ts";

/** The data nodes as Kubernetes has them; null where it has none. */
export async function dataNodes(
  kubectl: Kubectl,
  doing: string,
  { name }: Topology,
): Promise<StatefulSet | null> {
  const asked = ["get", "statefulset", objectName(name, "redis"), "--ignore-not-found", "-o", "json"];
  const said = await kubectl.run(doing, asked);
  return said === "" ? null : (JSON.parse(said) as StatefulSet);
}

/** @throws where a release of Helm has the cluster: two who make its objects would undo each other's work */
export function refuseHelms(set: StatefulSet | null, doing: string, next: string): void {
  if (set?.metadata?.labels?.["app.kubernetes.io/managed-by"] === "Helm")
    throw new VedetteError(`${doing}: it belongs to a release of Helm`, { next });
}

export interface Images {
  /** With which pods are made. */
  now: string;
  /** Before the last upgrade; null without one. */
  before: string | null;
  /** How many data nodes there are to be. */
  pods: number;
  /** There are pods, and all are ready and have `now`. */
  isWhole: boolean;
}

/** On the StatefulSet, and no note: the steward's pod has the nodes' image, and does not start with a wrong one. */
const RAN_BEFORE = "vedette.io/ran-before";

/** Of the data nodes; null where there are none. @throws where a release of Helm has them */
export async function imagesOf(topology: Topology): Promise<Images | null> {
  const { name, kubernetes } = topology;
  const doing = `bringing cluster ${name} up`;
  const set = await dataNodes(new Kubectl(kubernetes), doing, topology);
  refuseHelms(set, doing, `change it there: helm upgrade ${name} CHART`);
  if (set === null) return null;
  const { done, wanted } = rolloutOf([set]);
  return {
    now: set.spec?.template.spec?.containers[0]?.image ?? "",
    before: set.metadata?.annotations?.[RAN_BEFORE] ?? null,
    pods: wanted,
    isWhole: done && wanted > 0,
  };
}

export async function noteWayBack({ name, kubernetes }: Topology, image: string): Promise<void> {
  const noted = [
    "annotate",
    "--overwrite",
    `statefulset/${objectName(name, "redis")}`,
    `${RAN_BEFORE}=${image}`,
  ];
  await new Kubectl(kubernetes).run(`noting what ${name} runs`, noted);
}
