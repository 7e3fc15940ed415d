import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { POD_ALIVE, POD_SECRET_VISITORS, POD_VISITORS } from "../../render/kubernetes/places.ts";

/** Several times between two liveness probes: ms. */
const ALIVE_EVERY_MS = 5_000;
const SWEEP_EVERY_MS = 10 * 60_000;
/** Longer than any command: a restore that was cut short reads its file again, and a report may still be fetched. ms. */
const KEPT_MS = 24 * 3_600_000;

/** The steward's housekeeping, for as long as its process lives: it shows Kubernetes that it does, and clears away what commands have left. */
export function keepPod(): void {
  every(ALIVE_EVERY_MS, () => writeFile(POD_ALIVE, ""));
  every(SWEEP_EVERY_MS, () => sweep(POD_VISITORS, Date.now() - KEPT_MS));
  every(SWEEP_EVERY_MS, () => sweep(POD_SECRET_VISITORS, Date.now() - KEPT_MS));
}

/** What fails, as on a full disk, is done the next time. */
function every(ms: number, work: () => Promise<void>): void {
  const attempt = () => void work().catch(() => {});
  attempt();
  setInterval(attempt, ms).unref();
}

/** @param before wall clock ms */
export async function sweep(dir: string, before: number): Promise<void> {
  for (const visit of (await readdir(dir)).map((name) => join(dir, name)))
    if ((await stat(visit)).mtimeMs < before) await rm(visit, { recursive: true, force: true });
}
