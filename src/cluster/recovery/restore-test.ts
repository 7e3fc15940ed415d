import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { advise, vedette, type Remedy } from "../../base/remedy.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";
import { lacksPrivateKey } from "../advice/identity-advice.ts";
import type { RestoreTestStatus } from "../status/maintenance-status.ts";
import type { Snapshot } from "../snapshot.ts";

/** How long a passed restore test counts (ms). A monthly schedule must be enough. */
const MAX_RESTORE_TEST_AGE_MS = 35 * 86_400_000;

/** Says how and where to run a restore test whose result the cluster records. */
export function adviseRestoreTest(topology: Topology): Remedy {
  return lacksPrivateKey(topology)
    ? advise`run ${vedette`test-restore --identity FILE`} on the machine that has the private key and this cluster's configuration`
    : advise`run ${vedette`test-restore`}`;
}

/** Returns the last restore test, or null if there is none of the store that the cluster uses now. */
export function getLastRestoreTest(
  topology: Topology,
  { restoreTest }: Pick<Snapshot, "restoreTest">,
): RestoreTestStatus | null {
  return restoreTest?.location === getBackupStoreLocation(topology) ? restoreTest : null;
}

/** Returns true if the test has passed, and is recent enough to count at `now` (Unix ms). */
export function hasPassedRecently(test: RestoreTestStatus | null, now: number): boolean {
  return test?.error === null && now - test.at <= MAX_RESTORE_TEST_AGE_MS && !isFutureTimestamp(test.at, now);
}
