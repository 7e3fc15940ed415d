import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { findClusterByPath } from "./other-clusters.ts";

/**
 * A process that holds one of the cluster's ports chooses its own stdout, and therefore controls the marker
 * file that is read to identify it.
 */
it.each<[string, (file: string) => void]>([
  ["a FIFO that would block forever", (file) => execFileSync("mkfifo", [file])],
  ["a symlink to an endless device", (file) => symlinkSync("/dev/zero", file)],
  [
    "an oversized file",
    (file) => {
      writeFileSync(file, "");
      truncateSync(file, 3 * 1024 ** 3);
    },
  ],
])("ignores a marker that is %s", (_, createMarker) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-other-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  createMarker(join(dir, "cluster.json"));
  expect(findClusterByPath(dir)).toBeNull();
});
