import { UsageError } from "../base/errors.ts";
import type { CliOptions } from "../terminal/options.ts";

const FROM_WORKSTATION =
  "run `helm upgrade` on a workstation, or `vedette up` if that deployed the cluster. To start a stopped node, run `vedette start NODE` here";
const REMOVE_FROM_WORKSTATION =
  "run `helm uninstall` on a workstation, or this command if `vedette up` deployed the cluster";

/**
 * The commands that cannot work in a Vedette pod, each with what to do instead. The pod has neither kubectl
 * nor the permission to change the cluster's objects, and its `vedette.yaml` is a copy.
 */
const ALTERNATIVES: Readonly<Record<string, string>> = {
  up: FROM_WORKSTATION,
  upgrade:
    "run `helm upgrade` with another image.tag on a workstation, or this command if `vedette up` deployed the cluster",
  down: REMOVE_FROM_WORKSTATION,
  clean: REMOVE_FROM_WORKSTATION,
  init: FROM_WORKSTATION,
  render: "run `helm template` or this command on a workstation",
  "restart --all-at-once":
    "run `vedette restart` for a rolling restart, or delete the pods with `kubectl delete pods`",
  "service install": "no service is needed, because Kubernetes starts the pods",
  "service uninstall": "no service is installed, because Kubernetes starts the pods",
};

/**
 * Refuses a command that cannot work if this process runs in a Vedette pod, as with `kubectl exec`.
 *
 * @param command the command's name, such as `up` or `service install`
 * @throws {UsageError} with the alternative
 */
export async function assertCommandWorksHere(command: string, { allAtOnce }: CliOptions): Promise<void> {
  const commandText = allAtOnce === true ? `${command} --all-at-once` : command;
  const next = ALTERNATIVES[commandText];
  if (next === undefined) return;
  // Imported only now, because loading the configuration schema would slow down commands such as `completion`.
  const { isInSupervisorPod } = await import("../config/load-topology.ts");
  if (isInSupervisorPod())
    throw new UsageError(`\`vedette ${commandText}\` cannot run inside a pod; nothing was changed`, { next });
}
