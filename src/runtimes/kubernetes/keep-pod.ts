import { existsSync } from "node:fs";
import { readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { explain } from "../../errors.ts";
import { POD_ALIVE, POD_SECRET_VISITORS, POD_VISITORS } from "../../render/kubernetes/places.ts";

/** Several times between two liveness probes: ms. */
const ALIVE_EVERY_MS = 5_000;
const SWEEP_EVERY_MS = 10 * 60_000;
/** Longer than any command: a restore that was cut short reads its file again, and a report may still be fetched. ms. */
const KEPT_MS = 24 * 3_600_000;

/** The steward's housekeeping, for as long as its process lives: it shows Kubernetes that it does, and clears away what commands have left. */
export function keepPod(say: (line: string) => void): void {
  every(ALIVE_EVERY_MS, () => writeFile(POD_ALIVE, ""), say);
  for (const dir of [POD_VISITORS, POD_SECRET_VISITORS])
    every(SWEEP_EVERY_MS, () => sweep(dir, Date.now() - KEPT_MS), say);
}

/** Work that fails, as on a full disk, is reported once, and done the next time. */
function every(ms: number, work: () => Promise<void>, say: (line: string) => void): void {
  let told = "";
  const attempt = () =>
    void work().then(
      () => (told = ""),
      (error: unknown) => {
        if (explain(error) === told) return;
        told = explain(error);
        say(`housekeeping has failed, and is tried again: ${told}; see whether a disk of this pod is full`);
      },
    );
  attempt();
  setInterval(attempt, ms).unref();
}

/** @param before wall clock ms */
export async function sweep(dir: string, before: number): Promise<void> {
  if (!existsSync(dir)) return; // no command has brought a file yet
  for (const visit of (await readdir(dir)).map((name) => join(dir, name)))
    if ((await stat(visit)).mtimeMs < before) await rm(visit, { recursive: true, force: true });
}
