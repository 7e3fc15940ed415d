import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import type { RunnerTask } from "vitest";
import { describeError } from "../../../src/base/errors.ts";

// A cluster is often destroyed before Vitest knows the test's result, for example in a `finally` block. So the fixtures
// always copy the logs, and the end of the test file decides which copies to keep.

const LOG_FILE = /\.log(?:\.\d+)?$|^history\.jsonl$/;

/** A copy of a cluster's logs, and the cluster's lifetime as Unix times in ms. */
interface LogCopy {
  dir: string;
  fromMs: number;
  toMs: number;
}

/** Null while the current test file does not collect logs. */
let copies: LogCopy[] | null = null;

/**
 * Starts to collect the logs of destroyed clusters.
 * @returns a function for the end of the test file. It keeps the logs of the clusters that existed during a failed
 *   test or suite, deletes the others, and returns a message for each kept copy.
 */
export function collectClusterLogs(): (file: RunnerTask) => string[] {
  const collected: LogCopy[] = (copies = []);
  return (file) => {
    copies = null;
    const failures = listFailedTasks(file);
    return collected.flatMap((copy) => {
      const names = failures.filter((task) => hasRunDuring(task, copy)).map(({ name }) => `"${name}"`);
      if (names.length > 0) return `The cluster's logs for ${names.join(", ")} are in ${copy.dir}`;
      rmSync(copy.dir, { recursive: true, force: true });
      return [];
    });
  };
}

function listFailedTasks(task: RunnerTask): RunnerTask[] {
  const children = task.type === "suite" ? task.tasks.flatMap(listFailedTasks) : [];
  return task.result?.errors?.length ? [task, ...children] : children;
}

function hasRunDuring({ result }: RunnerTask, { fromMs, toMs }: LogCopy): boolean {
  const { startTime = 0, duration = Infinity } = result ?? {};
  return startTime <= toMs && startTime + duration >= fromMs;
}

/**
 * Copies the log files under a cluster's directory. Call it before that directory is deleted. It never throws, because
 * the cleanup must continue.
 * @param listOtherFiles returns the log files that are elsewhere, by the name that the copy gets
 */
export async function copyClusterLogs(
  clusterDir: string,
  listOtherFiles: () => Promise<[name: string, file: string][]> = async () => [],
): Promise<void> {
  const stats = statSync(clusterDir, { throwIfNoEntry: false });
  if (copies === null || stats === undefined) return;
  try {
    const dir = mkdtempSync(join(tmpdir(), `logs-${basename(clusterDir)}-`));
    copies.push({ dir, fromMs: stats.birthtimeMs, toMs: Date.now() });
    const copy = (name: string, file: string) => {
      mkdirSync(dirname(join(dir, name)), { recursive: true });
      copyFileSync(file, join(dir, name));
    };
    for (const entry of readdirSync(clusterDir, { recursive: true, withFileTypes: true })) {
      const file = join(entry.parentPath, entry.name);
      // A directory such as `.vedette` would hide the copies from `ls`.
      if (entry.isFile() && LOG_FILE.test(entry.name))
        copy(relative(clusterDir, file).replace(/^\./, ""), file);
    }
    for (const [name, file] of await listOtherFiles()) copy(name, file);
  } catch (error) {
    console.warn(`Could not copy all logs of ${clusterDir}: ${describeError(error)}`);
  }
}
