import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { findClusterByPath } from "./other-clusters.ts";

/** A process that has taken a port of ours says by its output where we look for whose it is: what lies there is its own. */
it.each<[string, (file: string) => void]>([
  ["a pipe, at which one waits for good", (file) => execFileSync("mkfifo", [file])],
  ["a link to what has no end", (file) => symlinkSync("/dev/zero", file)],
  [
    "a file larger than any of ours",
    (file) => {
      writeFileSync(file, "");
      truncateSync(file, 3 * 1024 ** 3);
    },
  ],
])("the cluster of another process is not asked of %s", (_, createMarker) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-other-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  createMarker(join(dir, "cluster.json"));
  expect(findClusterByPath(dir)).toBeNull();
});
