import { POD_VEDETTE_DIR, POD_STATE_DIR, TOPOLOGY_FILE } from "../../render/kubernetes/pod-paths.ts";
import { SUPERVISOR_COMPONENT } from "../../render/kubernetes/object-helpers.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { Kubectl, type KubectlResult } from "./kubectl.ts";

/**
 * Runs a Vedette command in the supervisor's pod and returns its output.
 *
 * @throws {VedetteError} with the command's stderr if it fails
 */
export function runInSupervisorPod(topology: Topology, action: string, ...argv: string[]): Promise<string> {
  return new Kubectl(topology.kubernetes).run(action, buildPodExecArgs(topology, [], argv));
}

/**
 * Runs a Vedette command in the supervisor's pod and returns its exit code and output, even if it fails.
 *
 * @throws {VedetteError} if the pod is unreachable
 */
export function tryRunInSupervisorPod(
  topology: Topology,
  action: string,
  ...argv: string[]
): Promise<KubectlResult<string>> {
  return new Kubectl(topology.kubernetes).exec(action, buildPodExecArgs(topology, [], argv));
}

/**
 * Returns true if a Vedette command succeeds in the supervisor's pod. Discards its output, because
 * `vedette status` shows the same information.
 */
export function succeedsInSupervisorPod(topology: Topology, ...argv: string[]): Promise<boolean> {
  return runInSupervisorPod(topology, "running a command in the supervisor's pod", ...argv).then(
    () => true,
    () => false,
  );
}

/**
 * Builds the kubectl arguments that run a Vedette command in the supervisor's pod.
 *
 * @param wrapper a wrapper command that launches Vedette in the pod
 */
export function buildPodExecArgs(
  topology: Topology,
  terminalArgs: readonly string[],
  argv: readonly string[],
  wrapper: readonly string[] = [],
  { name, container } = { name: getSupervisorPodName(topology), container: SUPERVISOR_COMPONENT },
): string[] {
  const command = ["node", `${POD_VEDETTE_DIR}/dist/vedette.js`];
  const clusterArgs = ["-f", `${POD_STATE_DIR}/${TOPOLOGY_FILE}`, "--runtime", "kubernetes"];
  const targetArgs = [name, "--container", container, "--", ...wrapper];
  return ["exec", "--stdin", ...terminalArgs, ...targetArgs, ...command, ...clusterArgs, ...argv];
}

/** Returns the name of the supervisor's pod. */
export function getSupervisorPodName({ name }: Topology): string {
  return getKubernetesObjectName(name, `${SUPERVISOR_COMPONENT}-0`);
}
