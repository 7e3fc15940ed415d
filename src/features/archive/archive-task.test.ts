import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { describeError } from "../../base/errors.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import { PeriodicAofArchiver } from "./archive-task.ts";

it("logs once when archiving starts to fail and once when it resumes, and rejects every failed run", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const backup = { ...topology.backup, pointInTime: true, archiveIntervalMs: 1_000 };
  const runtime = { paths: { logs: "/nowhere" } } as SupervisableRuntime;
  const failures = [null, "disk full", "access denied", null, null, "disk full"];
  const output: string[] = [];
  const archiver = new PeriodicAofArchiver({ ...topology, backup }, runtime, (line) => output.push(line), {
    run: async () => failures.shift() ?? null,
    close() {},
  });
  for (let run = 1; run <= 6; run += 1)
    await archiver
      .run({ ...snapshot, observedAt: run * 1_000 })
      .catch((error: unknown) => output.push(`rejected: ${describeError(error)}`));
  expect(output).toEqual([
    "AOF archiving is failing",
    "rejected: disk full",
    "rejected: access denied",
    "AOF archiving has resumed",
    "AOF archiving is failing",
    "rejected: disk full",
  ]);
});

it("runs at once when a node stops or restarts, but not when it only times out", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const backup = { ...topology.backup, pointInTime: true, archiveIntervalMs: 60_000 };
  const runtime = { paths: { logs: "/nowhere" } } as SupervisableRuntime;
  let runCount = 0;
  const worker = { run: async () => ((runCount += 1), null), close() {} };
  const archiver = new PeriodicAofArchiver({ ...topology, backup }, runtime, () => {}, worker);
  const changes = [
    {},
    {},
    { state: "unreachable", runId: null },
    {},
    { state: "down", runId: null },
    { runId: "new" },
  ] as const;
  const counts: number[] = [];
  for (const change of changes) {
    const nodes = snapshot.nodes.map((each, index) => (index === 1 ? { ...each, ...change } : each));
    await archiver.run({ ...snapshot, nodes });
    counts.push(runCount);
  }
  expect(counts).toEqual([1, 1, 1, 1, 2, 3]);
});

it("keeps its interval after the clock is set back", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const backup = { ...topology.backup, pointInTime: true, archiveIntervalMs: 60_000 };
  const runtime = { paths: { logs: "/nowhere" } } as SupervisableRuntime;
  let runCount = 0;
  const worker = { run: async () => ((runCount += 1), null), close() {} };
  const archiver = new PeriodicAofArchiver({ ...topology, backup }, runtime, () => {}, worker);
  for (const observedAt of [7_200_000, 0, 30_000, 60_000]) await archiver.run({ ...snapshot, observedAt });
  expect(runCount).toBe(3);
});
