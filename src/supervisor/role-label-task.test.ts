import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { systemClock } from "../base/clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { createRoleLabelTask } from "./role-label-task.ts";
import { SupervisorTaskRunner } from "./task-runner.ts";

const { snapshot } = buildDefaultCluster();

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Runs the task against a Kubernetes API that answers each request after `delayMs`. */
function setUpTask(delayMs: number, failingEpoch: number | null = null) {
  const requestedEpochs: Snapshot["epoch"][] = [];
  const lines: string[] = [];
  const applySnapshot = async ({ epoch }: Snapshot) => {
    requestedEpochs.push(epoch);
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    if (epoch === failingEpoch) throw new Error("the API is unavailable");
  };
  const task = createRoleLabelTask({ applySnapshot, close: () => {} });
  const runner = new SupervisorTaskRunner(
    { clock: systemClock, report: (line) => lines.push(line) },
    [task],
    null,
  );
  const observeEpochs = (...epochs: number[]) => {
    for (const epoch of epochs) runner.onSnapshot({ ...snapshot, epoch });
  };
  return { observeEpochs, requestedEpochs, lines };
}

it("labels the newest snapshot that arrives during a run without waiting for another observation", async () => {
  const { observeEpochs, requestedEpochs } = setUpTask(100);
  observeEpochs(1, 2, 3);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(requestedEpochs).toEqual([1, 3]);
});

it("retries a failed request at once if a newer snapshot has arrived", async () => {
  const { observeEpochs, requestedEpochs, lines } = setUpTask(100, 1);
  observeEpochs(1, 2);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(requestedEpochs).toEqual([1, 2]);
  expect(lines).toEqual([]);
});

it("logs a failed request if no newer snapshot has arrived, and retries at the next observation", async () => {
  const { observeEpochs, requestedEpochs, lines } = setUpTask(100, 1);
  observeEpochs(1);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(lines).toEqual(["task role-labels failed: the API is unavailable"]);
  observeEpochs(2);
  expect(requestedEpochs).toEqual([1, 2]);
});

it("ends a run that exceeds its timeout, and continues at the next observation", async () => {
  const { observeEpochs, requestedEpochs, lines } = setUpTask(61_000);
  observeEpochs(1, 2);
  await vi.advanceTimersByTimeAsync(62_000);
  expect(lines).toEqual([expect.stringContaining("task role-labels exceeded its timeout of 60 s")]);
  expect(requestedEpochs).toEqual([1]);
  observeEpochs(3);
  expect(requestedEpochs).toEqual([1, 3]);
});
