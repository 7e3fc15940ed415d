import { writeFile } from "node:fs/promises";
import { describeError } from "../../base/errors.ts";
import {
  POD_LIVENESS_FILE,
  POD_SECRET_UPLOADS_DIR,
  POD_UPLOADS_DIR,
} from "../../render/kubernetes/pod-paths.ts";
import type { Reporter } from "../../base/reporter.ts";
import { deleteOldUploads, UPLOAD_RETENTION_MS } from "../shared/node-data/work-dir.ts";

/** The heartbeat interval in ms. Several heartbeats fit between two liveness probes. */
const HEARTBEAT_INTERVAL_MS = 5_000;
const CLEANUP_INTERVAL_MS = 10 * 60_000;

/**
 * Starts the housekeeping of the supervisor's pod, which runs until the process exits. It touches the
 * heartbeat file that the liveness probe checks, and deletes files that commands have left behind.
 */
export function startPodHousekeeping(log: Reporter): void {
  runPeriodically(HEARTBEAT_INTERVAL_MS, () => writeFile(POD_LIVENESS_FILE, ""), log);
  for (const dir of [POD_UPLOADS_DIR, POD_SECRET_UPLOADS_DIR])
    runPeriodically(CLEANUP_INTERVAL_MS, () => deleteOldUploads(dir, Date.now() - UPLOAD_RETENTION_MS), log);
}

/**
 * Runs `work` now and then at every interval. A failure, such as a full disk, is logged once and retried at
 * the next interval.
 */
function runPeriodically(intervalMs: number, work: () => Promise<void>, log: Reporter): void {
  let lastError = "";
  const attempt = () =>
    void work().then(
      () => (lastError = ""),
      (error: unknown) => {
        if (describeError(error) === lastError) return;
        lastError = describeError(error);
        log(
          `housekeeping failed and will be retried: ${lastError}; check whether a volume of this pod is full`,
          { level: "warn", err: error },
        );
      },
    );
  attempt();
  setInterval(attempt, intervalMs).unref();
}
