import { expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import type { Context } from "../engine/context.ts";
import { createDisruptiveImpact, type Operation } from "../engine/operation.ts";
import { runOperationInCli, type OperationPresenter } from "./run-operation.ts";
import type { Io } from "./io.ts";
import type { CliOptions } from "./options.ts";
import { NO_COLORS } from "./colors.ts";

interface DeleteResult {
  deleted: string[];
  secret: string;
}

const deleteOperation: Operation<
  { costs: boolean },
  { steps: string[] },
  DeleteResult,
  Context,
  { gone: string[] }
> = {
  propose: async (_, { costs }) => ({
    plan: { steps: ["delete a"] },
    question: costs ? { text: "Delete a?", answer: "yes" } : null,
  }),
  run: async () => ({ deleted: ["a"], secret: "s" }),
  toJson: ({ deleted }) => ({ gone: deleted }),
};

/** Runs the test operation and returns all output lines in order, followed by the exit code. */
async function runWithOptions(
  options: CliOptions,
  needsConfirmation = true,
  overrides: Partial<OperationPresenter<object, DeleteResult>> = {},
) {
  const lines: string[] = [];
  const io = {
    out: (text: string) => lines.push(`out ${text}`),
    log: (text: string) => lines.push(`note ${text}`),
    colors: NO_COLORS,
    interactive: false,
  } as unknown as Io;
  const ctx = { topology: buildDefaultCluster().topology } as Context;
  const presenter = {
    plan: () => "would delete a",
    result: ({ deleted }: DeleteResult) => `${deleted.join()} was deleted`,
  };
  const invocation = { io, args: [], options, rest: [] };
  const code = await runOperationInCli(
    invocation,
    ctx,
    deleteOperation,
    { costs: needsConfirmation },
    { ...presenter, ...overrides },
  );
  return [...lines, code];
}

it("shows the plan and runs the operation if it is confirmed or needs no confirmation", async () => {
  const expected = ["note would delete a", "out a was deleted", 0];
  expect(await runWithOptions({ yes: true })).toEqual(expected);
  expect(await runWithOptions({}, false)).toEqual(expected);
  await expect(runWithOptions({})).rejects.toThrow(
    "Delete a? (cannot ask for confirmation without a terminal)",
  );
});

it("changes nothing with --dry-run, and prints the prompt if the plan is empty", async () => {
  expect(await runWithOptions({ dryRun: true, yes: true })).toEqual(["out would delete a", 0]);
  expect(await runWithOptions({ dryRun: true }, true, { plan: () => "" })).toEqual(["out Delete a?", 0]);
  expect(await runWithOptions({ dryRun: true }, false, { plan: () => "" })).toEqual(["out nothing to do", 0]);
});

it("prints only the operation's public result with --json", async () => {
  const [output, code] = await runWithOptions({ json: true, yes: true });
  expect(JSON.parse(String(output).slice(4))).toEqual({ schema: 1, cluster: "mymaster", gone: ["a"] });
  expect(code).toBe(0);
  const [plan] = await runWithOptions({ json: true, dryRun: true });
  expect(JSON.parse(String(plan).slice(4))).toMatchObject({ cluster: "mymaster", steps: ["delete a"] });
});

it("prints the result before it fails with an error or exit code 1", async () => {
  const calls: string[] = [];
  const result = () => (calls.push("printed"), "");
  const afterwards = () => {
    throw new Error(`after ${calls.join()}`);
  };
  await expect(runWithOptions({ yes: true }, true, { result, afterResult: afterwards })).rejects.toThrow(
    "after printed",
  );
  expect(await runWithOptions({ yes: true }, true, { hasFailed: () => true })).toContain(1);
});

/** Runs an operation whose impact is the next of `impacts` each time it is previewed. Returns whether it ran. */
async function runWithChangingImpact(options: CliOptions, interactive: boolean, ...impacts: string[]) {
  const run = vi.fn<typeof deleteOperation.run>(deleteOperation.run);
  const preview = async () => ({
    steps: [],
    impacts: [createDisruptiveImpact("writes", impacts.shift() ?? "")],
  });
  const io = { out: () => {}, log: () => {}, colors: NO_COLORS, interactive } as unknown as Io;
  const ctx = { topology: buildDefaultCluster().topology } as Context;
  const operation = { ...deleteOperation, preview, run };
  const outcome = await runOperationInCli(
    { io, options },
    ctx,
    operation,
    { costs: true },
    { result: () => "" },
    async () => true,
  ).catch((error: Error) => error.message);
  return { outcome, runs: run.mock.calls.length };
}

const REFUSED = { outcome: expect.stringContaining("not in the confirmed plan: writes fail;"), runs: 0 };

it("refuses an operation that gains an impact while the prompt is open", async () => {
  expect(await runWithChangingImpact({}, true, "writes pause for 2 s", "writes pause for 3 s")).toEqual({
    outcome: 0,
    runs: 1,
  });
  expect(await runWithChangingImpact({}, true, "writes pause", "writes fail")).toEqual(REFUSED);
});

it("refuses an operation with an impact that the console user did not confirm, despite --yes", async () => {
  const run = (confirmed: string) => runWithChangingImpact({ yes: true, confirmed }, false, "writes fail");
  expect(await run("clients reconnect\nwrites fail")).toEqual({ outcome: 0, runs: 1 });
  expect(await run("writes pause")).toEqual(REFUSED);
  expect(await run("")).toEqual(REFUSED);
});
