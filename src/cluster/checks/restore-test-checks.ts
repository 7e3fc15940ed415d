import { advise } from "../../base/remedy.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import { lacksPrivateKey } from "../advice/identity-advice.ts";
import { adviseRestoreTest, getLastRestoreTest, hasPassedRecently } from "../recovery/restore-test.ts";

/** Reports a restore test that has failed, and a scheduled one that did not finish or that only the operator can run. */
export function checkRestoreTest({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const last = getLastRestoreTest(topology, snapshot);
  const isScheduled = topology.backup.drill !== null;
  const scheduled = isScheduled && !lacksPrivateKey(topology) ? snapshot.drill : null;
  const failed = [last, scheduled].find((run) => run?.error != null);
  if (failed != null)
    return createFinding("DRILL_FAILED", "warning", null, {
      message: `the restore test at ${new Date(failed.at).toISOString()} did not pass: ${failed.error}`,
      action: advise`${adviseRestoreTest(topology)} to see the cause; a success ends this finding`,
    });
  if (!isScheduled || !lacksPrivateKey(topology) || hasPassedRecently(last, snapshot.observedAt)) return null;
  return createFinding("RESTORE_TEST_DUE", "info", null, {
    message:
      "a restore test is due, and the supervisor cannot run it, because the cluster has no private key",
    action: adviseRestoreTest(topology),
  });
}
