import { mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestProject, Vitest } from "vitest/node";
import { putSelectedServerOnPath } from "./current-servers.ts";

/**
 * Test clusters use this tmpfs, because on a disk fsync takes a fifth of a cluster's start time and no test
 * observes it.
 */
const TMPFS_DIR = "/dev/shm";
const MIN_FREE_BYTES = 4 * 1024 ** 3;

/** Prepares the environment that the test workers inherit, and returns Vitest's teardown function. */
export function setup({ vitest }: TestProject): () => void {
  putSelectedServerOnPath();
  // Tests share the cache of config dry runs, and leave nothing in the home directory.
  const cacheDir = mkdtempSync(join(tmpdir(), "vedette-test-cache-"));
  process.env["XDG_CACHE_HOME"] = cacheDir;
  // Tests expect the messages for direct CLI use, even under make.
  delete process.env["VEDETTE_PROGRAM"];
  // Helm, promtool and Docker are short-lived Go programs that spend a fifth of their time on garbage collection.
  process.env["GOGC"] ??= "300";

  const isDefaultSuite =
    vitest.projects.some(({ name }) => name === "all") && process.env["TEST_ALL"] !== "1";
  if (isDefaultSuite) {
    // These tests use no network, and each of about 300 Node.js processes would parse this file.
    delete process.env["NODE_EXTRA_CA_CERTS"];
    if (isUsableTmpfs(TMPFS_DIR)) process.env["TEST_CLUSTERS_IN"] ??= TMPFS_DIR;
  }

  return () => {
    rmSync(cacheDir, { recursive: true, force: true });
    if (!process.exitCode) failIfAllTestsSkipped(vitest);
  };
}

/** Vitest fails a run without test files, but passes a run in which a filter or a tag skips every test. */
function failIfAllTestsSkipped(vitest: Vitest): void {
  const tests = vitest.state.getTestModules().flatMap((module) => [...module.children.allTests()]);
  if (tests.some((test) => test.result().state !== "skipped")) return;
  vitest.logger.error("No test ran. Extended tests need ALL=1.");
  process.exitCode = 1;
}

/**
 * Returns true if `directory` is a writable tmpfs that allows executables and has enough free space. In
 * containers, /dev/shm is usually small and mounted with noexec.
 */
function isUsableTmpfs(directory: string): boolean {
  try {
    const mounts = readFileSync("/proc/mounts", "utf8").split("\n");
    const mount = mounts.findLast((line) => line.includes(` ${directory} `)) ?? "";
    const { bavail, bsize } = statfsSync(directory);
    return mount.includes("tmpfs rw") && !mount.includes("noexec") && bavail * bsize >= MIN_FREE_BYTES;
  } catch {
    return false; // not Linux
  }
}
