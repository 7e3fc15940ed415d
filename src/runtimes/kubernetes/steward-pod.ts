import { POD_BUNDLE_DIR, POD_STATE_DIR, TOPOLOGY_FILE } from "../../render/kubernetes/places.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/steward.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { Kubectl, type KubectlResult } from "./kubectl.ts";

/** The output of a command that is run beside the steward. @throws VedetteError with its complaints when it fails */
export function runInSupervisorPod(topology: Topology, action: string, ...argv: string[]): Promise<string> {
  return new Kubectl(topology.kubernetes).run(action, buildPodExecArgs(topology, [], argv));
}

/** How a command has ended beside the steward. @throws VedetteError where the pod is not reached */
export function tryRunInSupervisorPod(
  topology: Topology,
  action: string,
  ...argv: string[]
): Promise<KubectlResult<string>> {
  return new Kubectl(topology.kubernetes).exec(action, buildPodExecArgs(topology, [], argv));
}

/** Whether a command succeeds beside the steward. Its words are dropped: `vedette status` tells the same. */
export function succeedsInSupervisorPod(topology: Topology, ...argv: string[]): Promise<boolean> {
  return runInSupervisorPod(topology, "asking the steward's pod", ...argv).then(
    () => true,
    () => false,
  );
}

/**
 * The arguments that have kubectl run a command of ours beside the steward.
 *
 * @param through what begins it there
 */
export function buildPodExecArgs(
  topology: Topology,
  terminalArgs: readonly string[],
  argv: readonly string[],
  wrapper: readonly string[] = [],
  { name, container } = { name: getSupervisorPodName(topology), container: SUPERVISOR_COMPONENT },
): string[] {
  const command = [`${POD_BUNDLE_DIR}/node`, `${POD_BUNDLE_DIR}/dist/vedette.js`];
  const clusterArgs = ["-f", `${POD_STATE_DIR}/${TOPOLOGY_FILE}`, "--runtime", "kubernetes"];
  const targetArgs = [name, "--container", container, "--", ...wrapper];
  return ["exec", "--stdin", ...terminalArgs, ...targetArgs, ...command, ...clusterArgs, ...argv];
}

export function getSupervisorPodName({ name }: Topology): string {
  return getKubernetesObjectName(name, `${SUPERVISOR_COMPONENT}-0`);
}
