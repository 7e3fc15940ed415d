import { setImmediate as immediate } from "node:timers/promises";
import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { until } from "../clock.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { StewardSchedule } from "./steward-schedule.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";

const { topology, snapshot } = seedCluster();

/** The notes on each work after a backup was due, when some commands fail. */
async function after(failing: string): Promise<{ notes: Map<string, unknown>; ran: string[] }> {
  const missed = { handled: 0, at: 0, running: false, tries: 0, failed: null };
  const notes = new Map<string, unknown>([["run/backup", missed]]);
  const runtime = {
    paths: { logs: "/nowhere" },
    store: memoryStore({}, notes),
  } as unknown as OwnRuntime;
  const ran: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    ran.push(command.join(" "));
    return command.includes(failing) ? "it is locked" : null;
  };
  const backup = { ...topology.backup, schedule: "0 2 * * *", jitterMs: 0 };
  const lines: string[] = [];
  const schedule = new StewardSchedule({ ...topology, backup }, runtime, (line) => lines.push(line), run);
  // It would be refused beside that, and people told that it failed.
  const up = { name: "up", kind: "change", pid: 1, since: 0, token: 1, waits: false } as const;
  schedule.looked({ ...snapshot, operation: up });
  await immediate();
  expect(ran).toEqual([]);
  schedule.looked(snapshot);
  const wanted = failing === "backup" ? 2 : 3;
  expect(await until(async () => lines.length >= wanted, { deadlineMs: 5_000, everyMs: 1 })).toBe(true);
  return { notes, ran };
}

it("a good backup is one, whatever becomes of the old ones", async () => {
  const { notes, ran } = await after("prune");
  expect(ran).toEqual(["backup", "backup prune --apply --yes"]);
  expect(notes.get("run/backup")).toMatchObject({ running: false, failed: null });
  expect(notes.get("run/prune")).toMatchObject({ running: false, failed: "it is locked" });
});

it("nothing is let go after a backup that failed", async () => {
  const { notes, ran } = await after("backup");
  expect(ran).toEqual(["backup"]);
  expect(notes.get("run/backup")).toMatchObject({ failed: "it is locked" });
  expect(notes.has("run/prune")).toBe(false);
});
