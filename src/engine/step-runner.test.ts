import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../test/support/fakes/fake-lease.ts";
import { VedetteError } from "../base/errors.ts";
import { createLocalRuntime } from "../runtimes/local/local-runtime.ts";
import { createContext, type Context } from "./context.ts";
import { readHistoryFile } from "../state/history-file.ts";
import { findInterruptedOperation, runSteps } from "./step-runner.ts";
import type { Step } from "./steps.ts";

let dir: string;
let ctx: Context;
let messages: string[];
/** The nodes that were started, in order. The node "bad" fails to start. */
let started: string[];
/** The contents of the journal at the time each node was started. */
let journals: unknown[];

beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-run-")), "state");
  const topology = { ...buildDefaultCluster().topology, stateDir: dir };
  const runtime = createLocalRuntime(topology, NO_SECRETS);
  messages = [];
  started = [];
  journals = [];
  runtime.control.start = async (node) => {
    journals.push(readJournal());
    if (node === "bad") throw new Error("no such program");
    if (node === "refused") throw new VedetteError("starting refused: the node is disabled");
    started.push(node);
    return { pid: 7, alreadyRunning: false };
  };
  ctx = createContext(topology, runtime, NO_SECRETS, (line) => messages.push(line));
});

const createStartStep = (node: string): Step => ({ do: "start", node, force: false });

function readJournal(): { state: string; error: string | null; steps: { done: boolean }[] } {
  return JSON.parse(readFileSync(join(dir, "plans", "last.json"), "utf8"));
}

describe("step runner", () => {
  it("runs a feature's step only with its executor, and otherwise fails before the first step", async () => {
    const steps: Step[] = [createStartStep("a"), { do: "prefer-replica", node: "b" }];
    await expect(runSteps(ctx, "up", createFakeLease(1), steps)).rejects.toThrow(
      "no executor for step prefer-replica",
    );
    expect(started).toEqual([]);
    const executors = { "prefer-replica": async () => started.push("preferred") };
    await runSteps(ctx, "up", createFakeLease(2), steps, { executors });
    expect(started).toEqual(["a", "preferred"]);
  });

  it("runs the steps in order, journals the plan first, and marks each step when it is done", async () => {
    await runSteps(ctx, "up", createFakeLease(3), [createStartStep("a"), createStartStep("b")]);
    expect(started).toEqual(["a", "b"]);
    expect(journals).toMatchObject([
      {
        operation: "up",
        token: 3,
        state: "running",
        steps: [
          { node: "a", done: false },
          { node: "b", done: false },
        ],
      },
      {
        state: "running",
        steps: [
          { node: "a", done: true },
          { node: "b", done: false },
        ],
      },
    ]);
    expect(readJournal()).toMatchObject({ state: "done", steps: [{ done: true }, { done: true }] });
    expect(readHistoryFile(join(dir, "history.jsonl"))).toMatchObject([
      { kind: "operation", operation: "up", ok: true, cause: "up: done" },
    ]);
  });

  it("allows concurrent repairs only while a step is waiting", async () => {
    const waited: string[] = [];
    const lease = createFakeLease();
    lease.whileWaiting = async (work) => {
      waited.push(`after ${started.join()}`);
      return work();
    };
    await runSteps(ctx, "reset", lease, [createStartStep("a"), { do: "sleep", ms: 1 }, createStartStep("b")]);
    expect(waited).toEqual(["after a"]);
  });

  it("stops at the first failing step and names it", async () => {
    const failure = runSteps(ctx, "up", createFakeLease(1), [
      createStartStep("a"),
      createStartStep("bad"),
      createStartStep("b"),
    ]);
    await expect(failure).rejects.toThrow(VedetteError);
    await expect(failure).rejects.toThrow("up: could not start bad");
    expect(started).toEqual(["a"]);
    expect(readJournal()).toMatchObject({
      state: "failed",
      error: "up: could not start bad: no such program",
    });
    expect(readJournal().steps.map(({ done }) => done)).toEqual([true, false, false]);
    expect(await ctx.runtime.store.readHistory()).toMatchObject([
      { ok: false, remaining: ["start bad", "start b"] },
    ]);
  });

  it("rethrows a VedetteError unchanged", async () => {
    await expect(runSteps(ctx, "up", createFakeLease(1), [createStartStep("refused")])).rejects.toThrow(
      /^starting refused: the node is disabled$/,
    );
  });

  it("reports an interrupted operation at once, and adds it to the history when the next one runs", async () => {
    await runSteps(ctx, "up", createFakeLease(1), [createStartStep("a"), createStartStep("b")]);
    const file = join(dir, "plans", "last.json");
    const interrupted = {
      ...readJournal(),
      state: "running",
      steps: readJournal().steps.map((step, i) => ({ ...step, done: i === 0 })),
    };
    writeFileSync(file, JSON.stringify(interrupted));
    const { store } = ctx.runtime;
    const event = { operation: "up", ok: false, cause: "up: interrupted", remaining: ["start b"] };
    expect(await findInterruptedOperation(store)).toMatchObject(event);
    const lease = await store.acquireLease("up", "change");
    expect(await findInterruptedOperation(store)).toBeNull();
    await lease.release();
    messages = [];
    await runSteps(ctx, "down", createFakeLease(2), []);
    expect(messages).toEqual([expect.stringContaining('(`up`) was interrupted at the step "start b"')]);
    expect(await store.readHistory()).toContainEqual(expect.objectContaining(event));
    expect(await findInterruptedOperation(store)).toBeNull();
  });

  it("throws the original error even if the journal cannot be written", async () => {
    ctx.runtime.control.start = async () => {
      rmSync(dir, { recursive: true });
      writeFileSync(dir, "a file instead of the directory");
      throw new VedetteError("the real reason");
    };
    await expect(runSteps(ctx, "up", createFakeLease(1), [createStartStep("a")])).rejects.toThrow(
      "the real reason",
    );
    expect(messages).toEqual([expect.stringMatching(/could not write the journal: .*E(NOTDIR|EXIST)/)]);
  });

  it("does not recreate the state directory after deleting it", async () => {
    mkdirSync(join(dir, "run"), { recursive: true });
    await runSteps(ctx, "clean", createFakeLease(1), [
      { do: "delete", resource: { kind: "path", name: dir } },
    ]);
    expect(existsSync(dir)).toBe(false);
  });
});

it("records an operation in several parts as done once", async () => {
  await runSteps(ctx, "restore", createFakeLease(1), [createStartStep("a")], { isPartial: true });
  await runSteps(ctx, "restore", createFakeLease(1), [createStartStep("b")]);
  expect((await ctx.runtime.store.readHistory()).map(({ cause }) => cause)).toEqual(["restore: done"]);
});
