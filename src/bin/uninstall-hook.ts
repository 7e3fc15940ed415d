import { text } from "node:stream/consumers";
import { describeError, VedetteError } from "../base/errors.ts";
import type { ShutdownArchiveOutcome } from "../features/lifecycle/archive-before-stop.ts";
import { SUPERVISOR_COMPONENT } from "../render/kubernetes/object-helpers.ts";
import { KubernetesApi } from "../runtimes/kubernetes/kubernetes-api.ts";

/** The timeout ends the command before its connection times out, so that it cannot fence the nodes after the hook has failed. */
const SCRIPT = 'exec timeout 110 "$@"';
const COMMAND = ["vedette", "backup", "archive", "--before-scale-down", "--json"];

/** Archives the last writes before `helm uninstall` deletes the pods. See chart/templates/uninstall-hook.yaml. */
async function main(namespace: string, supervisorPod: string): Promise<void> {
  const shell = new KubernetesApi(namespace).createShell(supervisorPod, SUPERVISOR_COMPONENT);
  const output = await text(await shell("running the archiver", SCRIPT, COMMAND));
  const { isComplete, failure, pendingFailover } = JSON.parse(output) as ShutdownArchiveOutcome;
  if (pendingFailover !== undefined)
    throw new VedetteError(`the master ${pendingFailover.master} has crashed and has not been replaced`);
  if (isComplete === false) throw new VedetteError(failure ?? "the archiver failed");
}

export const ended = main(process.argv[2] ?? "", process.argv[3] ?? "").catch((error: unknown) => {
  process.stderr.write(
    `vedette: could not archive the last writes, so the pods keep running: ${describeError(error)}
  fix the cause, and run \`helm uninstall\` again; to uninstall although a standby or a restore would lack those writes, add --no-hooks\n`,
  );
  process.exitCode = 1;
});
