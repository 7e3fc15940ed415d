import { advise, APPLY_CONFIG, CONFIG_FILE, setting } from "../../../base/remedy.ts";
import { lacksPrivateKey } from "../../../cluster/advice/identity-advice.ts";
import {
  adviseRestoreTest,
  getLastRestoreTest,
  hasPassedRecently,
} from "../../../cluster/recovery/restore-test.ts";
import { isRemoteUrl } from "../../../config/names-and-addresses.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { getBackupStoreLocation, type RuntimeKind, type Topology } from "../../../config/topology.ts";
import { fail, pass, type ChecklistInputs, type ChecklistResult } from "./checklist-result.ts";
import { formatTimeAgo } from "./relative-time.ts";

// The items of the production checklist that concern the loss of the whole cluster.

/** Whether Vedette can run Prometheus and Alertmanager. */
export const RUNS_PROMETHEUS: Record<RuntimeKind, boolean> = {
  local: true,
  docker: true,
  hosts: true,
  kubernetes: false,
};

/** Requires a dead man's switch, because the cluster's Alertmanagers are lost with its hosts. */
export function checkHeartbeat({ topology: { monitoring, runtime } }: ChecklistInputs): ChecklistResult {
  const usesOwnPrometheus =
    !RUNS_PROMETHEUS[runtime] ||
    (monitoring?.prometheus === null && RUNTIME_TRAITS[runtime].hasServicesPerHost);
  if (usesOwnPrometheus)
    return {
      result: "unverified",
      observed:
        "Vedette does not run Alertmanager, and yours sends no notification if it is lost with the cluster",
      action: "check that your Alertmanager sends a heartbeat to a dead man's switch at another site",
    };
  if (monitoring?.alertmanager?.heartbeatFile != null)
    return pass("Alertmanager is configured to send a heartbeat every minute");
  return fail(
    "no heartbeat is configured, so the loss of all hosts sends no notification",
    advise`write the URL of a dead man's switch at another site to a file, set ${setting("monitoring.alertmanager.heartbeatFile")} to its path, then run ${APPLY_CONFIG}`,
  );
}

/** Requires a backup store that survives the loss of all hosts. */
export function checkBackupStore({ topology }: ChecklistInputs): ChecklistResult {
  const { s3 } = topology.backup;
  const risk = "so the loss of the cluster also destroys its backups";
  const action = advise`set ${setting("backup.s3")} in ${CONFIG_FILE} to a bucket at another site, then run ${APPLY_CONFIG}`;
  if (s3 === null) return fail(`the backups are in a directory of the cluster, ${risk}`, action);
  if (s3.endpoint !== null && isEndpointInCluster(topology, s3.endpoint))
    return fail(`the S3 endpoint is inside the cluster, ${risk}`, action);
  return pass(`the backups are in ${getBackupStoreLocation(topology)}`);
}

/** Returns true for loopback, one of the cluster's hosts, or a Service of its Kubernetes cluster. */
function isEndpointInCluster({ hosts }: Topology, endpoint: string): boolean {
  if (!isRemoteUrl(endpoint)) return true;
  const hostname = new URL(endpoint).hostname.replaceAll(/^\[|\]$/g, "");
  const names = hosts.flatMap(({ address, ssh }) => [
    address,
    ssh.replace(/^(?:ssh:\/\/)?(?:.*@)?|:\d+$/g, ""),
  ]);
  return (
    /\.svc(?:\.cluster\.local)?\.?$/.test(hostname) || names.some((name) => name.toLowerCase() === hostname)
  );
}

/** Does not fail without encryption, because the store may protect the backups in a way that Vedette cannot see. */
export function checkBackupEncryption({ topology }: ChecklistInputs): ChecklistResult {
  if (topology.backup.recipients.length > 0) return pass("new backups are encrypted with age");
  return {
    result: "unverified",
    observed:
      "backups are not encrypted, so anyone who can read the store can read the data, and clients need new credentials after the loss of the cluster",
    action: advise`set ${setting("backup.recipients")} in ${CONFIG_FILE} to an age public key, then run ${APPLY_CONFIG}; or check who can read the store`,
  };
}

/** Requires a recent restore of the real data from the configured store. A drill in a sandbox reads neither. */
export function checkRestoreTested({ topology, snapshot, diagnostics }: ChecklistInputs): ChecklistResult {
  const last = getLastRestoreTest(topology, snapshot);
  const needsKey = lacksPrivateKey(topology);
  const schedule =
    topology.backup.drill === null && !needsKey
      ? advise`; to run it weekly, set ${setting("backup.drill", '"0 4 * * 0"')}`
      : "";
  const outcome =
    last === null
      ? "no restore from this backup store has been tested"
      : `last ${last.error === null ? "passed" : "failed"} ${formatTimeAgo(last.at, diagnostics.collectedAt)}`;
  if (hasPassedRecently(last, diagnostics.collectedAt)) return pass(outcome);
  return fail(
    `${outcome}${needsKey ? "; the cluster has no private key, so it cannot run the test itself" : ""}`,
    advise`${adviseRestoreTest(topology)}${schedule}`,
  );
}
