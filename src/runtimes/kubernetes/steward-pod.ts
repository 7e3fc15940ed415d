import { POD_PROGRAM, POD_STATE, TOPOLOGY_FILE } from "../../render/kubernetes/places.ts";
import { STEWARD } from "../../render/kubernetes/steward.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { Kubectl, type Ended } from "./kubectl.ts";

/** The output of a command that is run beside the steward. @throws VedetteError with its complaints when it fails */
export function saidInPod(topology: Topology, doing: string, ...typed: string[]): Promise<string> {
  return new Kubectl(topology.kubernetes).run(doing, inPodOf(topology, [], typed));
}

/** How a command has ended beside the steward. @throws VedetteError where the pod is not reached */
export function endedInPod(topology: Topology, doing: string, ...typed: string[]): Promise<Ended<string>> {
  return new Kubectl(topology.kubernetes).exec(doing, inPodOf(topology, [], typed));
}

/** Whether a command succeeds beside the steward. Its words are dropped: `vedette status` tells the same. */
export function succeedsInPod(topology: Topology, ...typed: string[]): Promise<boolean> {
  return saidInPod(topology, "asking the steward's pod", ...typed).then(
    () => true,
    () => false,
  );
}

/**
 * The arguments that have kubectl run a command of ours beside the steward.
 *
 * @param through what begins it there
 */
export function inPodOf(
  topology: Topology,
  terminal: readonly string[],
  typed: readonly string[],
  through: readonly string[] = [],
  { name, container } = { name: podOf(topology), container: STEWARD },
): string[] {
  const program = [`${POD_PROGRAM}/node`, `${POD_PROGRAM}/dist/vedette.js`];
  const which = ["-f", `${POD_STATE}/${TOPOLOGY_FILE}`, "--runtime", "kubernetes"];
  const inside = [name, "--container", container, "--", ...through];
  return ["exec", "--stdin", ...terminal, ...inside, ...program, ...which, ...typed];
}

export function podOf({ name }: Topology): string {
  return objectName(name, `${STEWARD}-0`);
}
