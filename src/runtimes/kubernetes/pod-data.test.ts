import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { createPodDataFileManager } from "./pod-data.ts";

type Pods = Parameters<typeof createPodDataFileManager>[0];

/** A shell without output, which means that the node is stopped and its volume is empty. */
const runSilentShell = async () => Readable.from([]);

// Vitest fails the run if a stream's error is unhandled.
it("reports a missing local file without an unhandled stream error", async () => {
  const data = createPodDataFileManager({ createShell: () => runSilentShell } as unknown as Pods);
  const content = { from: join(import.meta.dirname, "missing.rdb") };
  await expect(data.install("redis-0", [{ path: "dump.rdb", content }])).rejects.toThrow("ENOENT");
});
