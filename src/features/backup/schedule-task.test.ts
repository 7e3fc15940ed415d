import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";

import { listScheduledJobs, ScheduledJobLauncher } from "./schedule-task.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";

const { topology, snapshot } = buildDefaultCluster();

/**
 * Runs an overdue scheduled backup in which the given command fails. Returns the jobs' state records and the
 * commands that ran.
 */
async function runDueBackup(failing: string): Promise<{ records: Map<string, unknown>; commands: string[] }> {
  const missed = { lastDueAt: 0, at: 0, running: false, attempts: 0, error: null };
  const records = new Map<string, unknown>([["run/backup", missed]]);
  const runtime = {
    paths: { logs: "/nowhere" },
    store: createMemoryStore({}, records),
  } as unknown as SupervisableRuntime;
  const commands: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    commands.push(command.join(" "));
    return command.includes(failing) ? "the store is locked" : null;
  };
  const backup = { ...topology.backup, schedule: "0 2 * * *", jitterMs: 0 };
  const scheduled = { ...topology, backup };
  const job = listScheduledJobs(scheduled)[0]!;
  const schedule = new ScheduledJobLauncher(job, scheduled, runtime, () => {}, run);
  // A job must not start during another operation, where it would be refused and reported as failed.
  const up = { name: "up", kind: "change", pid: 1, since: 0, token: 1, isWaiting: false } as const;
  await schedule.run({ ...snapshot, operation: up });
  expect(commands).toEqual([]);
  await expect(schedule.run(snapshot)).rejects.toThrow(`${failing}: the store is locked`);
  return { records, commands };
}

it("records a backup as successful even if pruning fails", async () => {
  const { records, commands } = await runDueBackup("prune");
  expect(commands).toEqual(["backup", "backup prune --apply --yes"]);
  expect(records.get("run/backup")).toMatchObject({ running: false, error: null });
  expect(records.get("run/prune")).toMatchObject({ running: false, error: "the store is locked" });
});

it("does not prune after a failed backup", async () => {
  const { records, commands } = await runDueBackup("backup");
  expect(commands).toEqual(["backup"]);
  expect(records.get("run/backup")).toMatchObject({ error: "the store is locked" });
  expect(records.has("run/prune")).toBe(false);
});
