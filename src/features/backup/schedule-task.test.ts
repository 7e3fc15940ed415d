import { expect, it, describe } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { ScheduledTaskStatus } from "../../cluster/status/maintenance-status.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import {
  listScheduledJobs,
  ScheduledJobLauncher,
  planScheduledRun,
  createInitialScheduleState,
  getScheduleJitterMs,
  getLastScheduledTime,
  type CronSchedule,
} from "./schedule-task.ts";

const { topology, snapshot } = buildDefaultCluster();

/** Creates the launcher of an overdue backup, in which the command `failing` fails. */
function setUpDueBackup(
  failing = "",
  {
    store,
    cannotStart = false,
    wasInterrupted = false,
  }: { store?: Partial<ClusterStore>; cannotStart?: boolean; wasInterrupted?: boolean } = {},
) {
  const missed = { lastDueAt: 0, at: 0, running: wasInterrupted, attempts: 2, error: null };
  const records = new Map<string, unknown>([["run/backup", missed]]);
  const runtime = {
    paths: { logs: "/nowhere" },
    store: createMemoryStore(store, records),
  } as unknown as SupervisableRuntime;
  const commands: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    commands.push(command.join(" "));
    if (cannotStart) throw new Error("the store is locked");
    return command.includes(failing) ? "the store is locked" : null;
  };
  const backup = { ...topology.backup, schedule: "0 2 * * *", jitterMs: 0 };
  const scheduled = { ...topology, backup };
  const job = listScheduledJobs(scheduled)[0]!;
  const schedule = new ScheduledJobLauncher(job, scheduled, runtime, () => {}, run);
  return { schedule, runtime, records, commands };
}

/** Runs an overdue backup in which the given command fails. Returns the state records, commands and history. */
async function runDueBackup(failing: string, options: Parameters<typeof setUpDueBackup>[1] = {}) {
  const { schedule, runtime, records, commands } = setUpDueBackup(failing, options);
  await expect(schedule.run(snapshot)).rejects.toThrow(`${failing}: the store is locked`);
  return { records, commands, history: await runtime.store.readHistory() };
}

it("postpones a backup during every phase of a restore, and starts it afterward", async () => {
  let isLocked = true;
  const { schedule, commands } = setUpDueBackup("", { store: { isLocked: async () => isLocked } });
  await schedule.run(snapshot);
  isLocked = false;
  const restore = { name: "restore", kind: "restore", pid: 1, since: 0, token: 1 } as const;
  for (const isWaiting of [false, true])
    await schedule.run({ ...snapshot, operation: { ...restore, isWaiting } });
  expect(commands).toEqual([]);
  await schedule.run(snapshot);
  expect(commands).toEqual(["backup", "backup prune --apply --yes"]);
});

it.each([
  [[], null, ["test-restore"]],
  [["age1key"], "/srv/key", ["test-restore"]],
  [["age1key"], null, []],
])(
  "with the recipients %j and the identity %s, a due restore test runs %j",
  async (recipients, identityFile, expected) => {
    const missed = { lastDueAt: 0, at: 0, running: false, attempts: 1, error: "an earlier failure" };
    const records = new Map<string, unknown>([["run/drill", missed]]);
    const runtime = {
      paths: { logs: "" },
      store: createMemoryStore({}, records),
    } as unknown as SupervisableRuntime;
    const backup = { ...topology.backup, drill: "0 4 * * 0", jitterMs: 0, recipients, identityFile };
    const scheduled = { ...topology, backup };
    const [commands, log]: [string[], string[]] = [[], []];
    const run = async (_topology: unknown, _log: string, ...command: string[]) => (
      commands.push(...command),
      null
    );
    const job = listScheduledJobs(scheduled)[0]!;
    await new ScheduledJobLauncher(job, scheduled, runtime, (line) => void log.push(line), run).run(snapshot);
    expect(commands).toEqual(expected);
    expect(log.join().includes("test-restore --identity FILE")).toBe(expected.length === 0);
    expect(records.get("run/drill")).toMatchObject({ running: false, error: null });
  },
);

it("runs a backup once if the supervisors of two hosts find it due", async () => {
  const { schedule, runtime, records, commands } = setUpDueBackup("");
  const update = runtime.store.update.bind(runtime.store);
  const startedElsewhere = { lastDueAt: 1, at: 1, running: true, attempts: 1, error: null };
  runtime.store.update = (record, change) => {
    records.set("run/backup", startedElsewhere);
    return update(record, change);
  };
  await schedule.run(snapshot);
  expect([commands, records.get("run/backup")]).toEqual([[], startedElsewhere]);
});

it("keeps a request that arrives after the backup has recorded its success", async () => {
  const { schedule, runtime, records } = setUpDueBackup("");
  const update = runtime.store.update.bind(runtime.store);
  runtime.store.update = (record, change) => {
    const current = records.get("run/backup") as ScheduledTaskStatus;
    if (current.running) records.set("run/backup", { ...current, running: false, isRequested: true });
    return update(record, change);
  };
  await schedule.run(snapshot);
  expect(records.get("run/backup")).toMatchObject({ running: false, isRequested: true });
  expect(records.get("run/prune")).not.toHaveProperty("isRequested");
});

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

it.each([false, true])(
  "adds a failed backup to the history (process cannot start: %s)",
  async (cannotStart) => {
    const { records, history } = await runDueBackup("backup", { cannotStart });
    expect(history).toMatchObject([
      { kind: "backup-failed", cause: "scheduled backup, attempt 1 of 4: the store is locked" },
    ]);
    expect(records.get("run/backup")).toMatchObject({ running: false });
  },
);

it("adds a backup that was killed together with the supervisor to the history, but not failed pruning", async () => {
  const { history } = await runDueBackup("prune", { wasInterrupted: true });
  expect(history).toMatchObject([
    { time: 0, kind: "backup-failed", cause: expect.stringContaining("attempt 2 of 4: it was interrupted") },
  ]);
});

const parseTime = (text: string) => Date.parse(text);
const nightly = (change: Partial<CronSchedule> = {}): CronSchedule => ({
  name: "shop backup",
  cron: "0 2 * * *",
  timeZone: "UTC",
  jitterMs: 60_000,
  ...change,
});

it("starts a requested run at once and only once, and keeps the next scheduled run", () => {
  const due = parseTime("2026-03-10T02:00:00Z");
  const exhausted = { lastDueAt: due, at: due, running: false, attempts: 4, error: "disk full" };
  const started = planScheduledRun(nightly(), { ...exhausted, isRequested: true }, due + 1);
  expect(started).toEqual({ lastDueAt: due, at: due + 1, running: true, attempts: 1, error: "disk full" });
  const finished = { ...started!, running: false, error: null };
  expect(planScheduledRun(nightly(), finished, due + 3_600_000)).toBeNull();
  expect(planScheduledRun(nightly(), finished, parseTime("2026-03-11T02:01:00Z"))).not.toBeNull();
});

describe("a cron schedule", () => {
  it("returns the last scheduled time in the schedule's time zone", () => {
    expect(getLastScheduledTime(nightly(), parseTime("2026-03-10T02:00:00Z"))).toBe(
      parseTime("2026-03-10T02:00:00Z"),
    );
    expect(getLastScheduledTime(nightly(), parseTime("2026-03-10T01:59:59.999Z"))).toBe(
      parseTime("2026-03-09T02:00:00Z"),
    );
    const berlin = nightly({ timeZone: "Europe/Berlin" });
    expect(getLastScheduledTime(berlin, parseTime("2026-03-10T01:30:00Z"))).toBe(
      parseTime("2026-03-10T01:00:00Z"),
    );
    expect(getLastScheduledTime(berlin, parseTime("2026-07-10T01:30:00Z"))).toBe(
      parseTime("2026-07-10T00:00:00Z"),
    );
  });

  it("starts once per scheduled time after the jitter, and catches up on a missed run", () => {
    const due = parseTime("2026-03-10T02:00:00Z");
    const jitter = getScheduleJitterMs(nightly(), due);
    expect(jitter).toBeGreaterThan(0);
    expect(jitter).toBeLessThan(60_000);
    expect(getScheduleJitterMs(nightly(), due)).toBe(jitter);
    expect(getScheduleJitterMs(nightly({ name: "other backup" }), due)).not.toBe(jitter);
    const yesterday = createInitialScheduleState(nightly(), parseTime("2026-03-09T12:00:00Z"));
    expect(planScheduledRun(nightly(), yesterday, due + jitter - 1)).toBeNull();
    const today = planScheduledRun(nightly(), yesterday, due + jitter);
    expect(today).toEqual({ lastDueAt: due, at: due + jitter, running: true, attempts: 1, error: null });
    expect(planScheduledRun(nightly(), { ...yesterday, lastDueAt: due }, due + jitter + 1_000)).toBeNull();
    const later = parseTime("2026-03-12T09:00:00Z");
    expect(planScheduledRun(nightly(), yesterday, later)?.lastDueAt).toBe(parseTime("2026-03-12T02:00:00Z"));
  });

  it("retries a failed or interrupted run with backoff, up to the attempt limit", () => {
    const due = parseTime("2026-03-10T02:00:00Z");
    let record = {
      lastDueAt: due,
      at: due,
      running: false,
      attempts: 1,
      error: "disk full" as string | null,
    };
    const waits: number[] = [];
    for (let now = due; now < due + 12 * 3_600_000; now += 60_000) {
      const retry = planScheduledRun(nightly(), record, now);
      if (retry === null) continue;
      expect(retry).toMatchObject({ lastDueAt: due, running: true, error: "disk full" });
      waits.push((now - record.at) / 60_000);
      record = { ...retry, running: false };
    }
    expect(waits).toEqual([10, 20, 40]);
    const killed = { lastDueAt: due, at: due, running: true, attempts: 1, error: null };
    expect(planScheduledRun(nightly(), killed, due + 599_999)).toBeNull();
    expect(planScheduledRun(nightly(), killed, due + 600_000)?.error).toBe("the run was interrupted");
  });
});

it("continues the schedule after the clock is set back by two hours", async () => {
  const { schedule, commands } = setUpDueBackup();
  const dueAt = getLastScheduledTime(
    { name: "", cron: "0 2 * * *", timeZone: null, jitterMs: 0 },
    Date.now(),
  )!;
  for (const observedAt of [dueAt, dueAt - 7_200_000, dueAt - 7_100_000, dueAt])
    await schedule.run({ ...snapshot, observedAt });
  expect(commands.filter((command) => command === "backup")).toHaveLength(3);
});

it("retries a run that failed while the clock was ahead", () => {
  const schedule = { name: "", cron: "0 2 * * *", timeZone: "UTC", jitterMs: 0 };
  const lastDueAt = Date.parse("2026-01-31T02:00:00Z");
  const failed = { lastDueAt, at: lastDueAt + 7_200_000, running: false, attempts: 1, error: "failed" };
  expect(planScheduledRun(schedule, failed, lastDueAt + 60_000)).toMatchObject({ attempts: 2 });
});
