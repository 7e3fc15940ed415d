import { expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { listTopologyProblems, parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { systemClock } from "../../base/clock.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import { isHealthy } from "../../cluster/finding.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { loadTopology } from "../../config/load-topology.ts";
import { renderSandboxConfig } from "../../config/sandbox-config.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import { getScheduledRunRecord } from "../../state/state-records.ts";
import { listScheduledJobs, ScheduledJobLauncher } from "./schedule-task.ts";
import { waitForDefaultBackup } from "../../data/catalog/scheduled-backup.ts";

const NIGHTLY = "0 2 * * *";
const NOON = Date.parse("2026-03-10T12:00:00Z");
const { topology: built, snapshot } = buildDefaultCluster();
const createTopology = (backupSchedule: boolean) => ({
  ...built,
  backup: { ...built.backup, schedule: NIGHTLY, timeZone: "UTC" },
  usesDefault: { ...built.usesDefault, backupSchedule },
});

it.each([
  ["", NIGHTLY, true],
  ["runtime: docker", NIGHTLY, true],
  ["runtime: kubernetes", NIGHTLY, true],
  ["hosts: [a, b, c]", NIGHTLY, true],
  ["backup: { compression: none }", NIGHTLY, true],
  ["profile: cache", null, false],
  ["profile: [cache]", null, false],
  ["backup: { schedule: off }", null, false],
  [`profile: cache\nbackup: { schedule: "${NIGHTLY}" }`, NIGHTLY, false],
])("gives the file %j the schedule %j", (text, schedule, backupSchedule) => {
  expect(parseTestTopology(text).topology).toMatchObject({
    backup: { schedule },
    usesDefault: { backupSchedule },
  });
});

it("schedules no backup for the repository's own cluster, or for the sandbox of a drill", () => {
  expect(listScheduledJobs(loadTopology(null, process.cwd()).topology)).toEqual([]);
  const sandbox = renderSandboxConfig("", parseTestTopology("").topology, 20_000, false);
  expect(listScheduledJobs(parseTestTopology(sandbox).topology)).toEqual([]);
});

it("shows how to turn the schedule off after `backup: off`", () => {
  expect(listTopologyProblems("backup: off").join()).toContain("{ schedule: off }");
});

function setUp({ isDefault = true, failure = null as string | null } = {}) {
  const topology = createTopology(isDefault);
  const runtime = { paths: { logs: "" }, store: createMemoryStore() } as unknown as SupervisableRuntime;
  const commands: string[] = [];
  const run = async (_topology: unknown, _log: string, ...command: string[]) => {
    commands.push(command[1] ?? "backup");
    return command.length === 1 ? failure : null;
  };
  const launcher = new ScheduledJobLauncher(
    listScheduledJobs(topology)[0]!,
    topology,
    runtime,
    () => {},
    run,
  );
  let observedAt = NOON;
  /** Observes a key count every 5 s, and returns the commands that ran meanwhile. */
  return async (seconds: number, count: number, fields: Partial<Snapshot> = {}) => {
    const nodes = (fields.nodes ?? snapshot.nodes).map((node) => ({ ...node, keys: { db0: count } }));
    for (const end = observedAt + seconds * 1_000; observedAt < end; observedAt += 5_000)
      await launcher.run({ ...snapshot, ...fields, nodes, observedAt }).catch(() => {});
    return commands.splice(0);
  };
}

it("backs up the first keys, and again whenever their count exceeds twice its previous peak", async () => {
  const observe = setUp();
  expect(await observe(60, 0)).toEqual([]);
  expect(await observe(10, 1)).toEqual(["backup", "prune"]);
  expect(await observe(50, 100)).toEqual([]);
  expect(await observe(600, 100)).toEqual(["backup", "prune"]);
  expect(await observe(600, 0)).toEqual([]);
  expect(await observe(600, 200)).toEqual([]);
  expect(await observe(86_400, 5)).toEqual(["backup", "prune"]);
  expect(await observe(600, 200)).toEqual([]);
  expect(await observe(5, 9_000)).toEqual([]);
  expect(await observe(600, 200)).toEqual([]);
  expect(await observe(10, 201)).toEqual(["backup", "prune"]);
});

it("takes no early backup with a schedule in the file, during a restore, or without a connected replica", async () => {
  expect(await setUp({ isDefault: false })(600, 100)).toEqual([]);
  const observe = setUp();
  expect(
    await observe(600, 100, { restore: { source: "dump-1" } as NonNullable<Snapshot["restore"]> }),
  ).toEqual([]);
  const nodes = snapshot.nodes.map((node) =>
    node.role === "replica" ? { ...node, link: "down" as const } : node,
  );
  expect(await observe(600, 100, { nodes })).toEqual([]);
  expect(await observe(10, 100)).toEqual(["backup", "prune"]);
});

it("prunes after a failed default backup, and leaves the next attempt to the retries", async () => {
  const observe = setUp({ failure: "disk full" });
  expect(await observe(10, 100)).toEqual(["backup", "prune"]);
  expect(await observe(590, 1_000)).toEqual([]);
  expect(await observe(20, 1_000)).toEqual(["backup", "prune"]);
});

it.each([true, false])(
  "reports a failed run, and is healthy only with the default schedule (%s)",
  (isDefault) => {
    const failed = { lastDueAt: 0, at: 0, running: false, attempts: 1, error: "disk full" };
    const findings = evaluateFindings(createTopology(isDefault), {
      ...snapshot,
      backup: failed,
      prune: failed,
    });
    expect(findings.map(({ code }) => code)).toEqual(
      expect.arrayContaining(["BACKUP_FAILED", "PRUNE_FAILED"]),
    );
    expect(isHealthy(findings)).toBe(isDefault);
  },
);

it("makes a command wait for a running default backup", async () => {
  const isLocked = vi.fn().mockResolvedValueOnce(true).mockResolvedValueOnce(true).mockResolvedValue(false);
  const store = createMemoryStore({ isLocked });
  await store.write(getScheduledRunRecord("backup"), {
    lastDueAt: 0,
    at: 0,
    running: true,
    attempts: 1,
    error: null,
  });
  const ctx = { topology: createTopology(true), runtime: { store }, clock: systemClock, report: () => {} };
  await waitForDefaultBackup(ctx as unknown as Context, new AbortController().signal);
  expect(isLocked).toHaveBeenCalledTimes(3);
});
