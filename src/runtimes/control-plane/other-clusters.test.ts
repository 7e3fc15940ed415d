import { execFileSync, spawn } from "node:child_process";
import { closeSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { openLogFile } from "../../state/log-files.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { applyLogDirSettings } from "./log-directory.ts";
import { findClusterByPath, isProcessOfOriginalCluster } from "./other-clusters.ts";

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

it.skipIf(process.platform !== "linux")(
  "does not let a copied cluster claim a process that has only a log in logs.dir open",
  () => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-other-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const { topology } = parseTestTopology(`stateDir: ${dir}/state\nlogs: { dir: ${dir}/logs }`);
    const paths = getStatePaths(topology);
    writeStateDirMarker(topology, paths);
    const log = openLogFile(paths.log("redis-master"), "a");
    const node = spawn("sleep", ["60"], { stdio: ["ignore", log, log] });
    closeSync(log);
    onTestFinished(() => void node.kill());
    applyLogDirSettings(topology.logs, paths);
    expect(isProcessOfOriginalCluster(node.pid!, paths.root)).toBe(false);
    expect(isProcessOfOriginalCluster(node.pid!, join(dir, "copy"))).toBe(true);
  },
);
