import { existsSync } from "node:fs";
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describeError } from "../../errors.ts";
import {
  POD_LIVENESS_FILE,
  POD_SECRET_UPLOADS_DIR,
  POD_UPLOADS_DIR,
} from "../../render/kubernetes/places.ts";

/** Several times between two liveness probes: ms. */
const HEARTBEAT_INTERVAL_MS = 5_000;
const CLEANUP_INTERVAL_MS = 10 * 60_000;
/** Longer than any command: a restore that was cut short reads its file again, and a report may still be fetched. ms. */
const UPLOAD_RETENTION_MS = 24 * 3_600_000;

/** The steward's housekeeping, for as long as its process lives: it shows Kubernetes that it does, and clears away what commands have left. */
export function startPodHousekeeping(log: (line: string) => void): void {
  runPeriodically(HEARTBEAT_INTERVAL_MS, () => writeFile(POD_LIVENESS_FILE, ""), log);
  for (const dir of [POD_UPLOADS_DIR, POD_SECRET_UPLOADS_DIR])
    runPeriodically(CLEANUP_INTERVAL_MS, () => deleteOldUploads(dir, Date.now() - UPLOAD_RETENTION_MS), log);
}

/** Work that fails, as on a full disk, is reported once, and done the next time. */
function runPeriodically(intervalMs: number, work: () => Promise<void>, log: (line: string) => void): void {
  let lastError = "";
  const attempt = () =>
    void work().then(
      () => (lastError = ""),
      (error: unknown) => {
        if (describeError(error) === lastError) return;
        lastError = describeError(error);
        log(
          `housekeeping has failed, and is tried again: ${lastError}; see whether a disk of this pod is full`,
        );
      },
    );
  attempt();
  setInterval(attempt, intervalMs).unref();
}

/** @param before wall clock ms */
export async function deleteOldUploads(dir: string, before: number): Promise<void> {
  if (!existsSync(dir)) return; // no command has brought a file yet
  for (const entry of (await readdir(dir)).map((name) => join(dir, name)))
    if ((await stat(entry)).mtimeMs < before) await rm(entry, { recursive: true, force: true });
}
