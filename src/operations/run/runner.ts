import * as z from "zod";
import { describeError, VedetteError } from "../../errors.ts";
import type { Lease, ClusterStore, StateRecord } from "../../runtimes/cluster-store.ts";
import type { Context } from "../context.ts";
import { endExpiredPause } from "../actions/sentinel-timing/pause-timing.ts";
import { stepExecutors } from "./executors.ts";
import { isWaitOnlyStep, describeStep, type Step, type StepKind, type StepOf } from "../steps.ts";

/**
 * Runs steps in order; the journal tells at any moment which ones are done. Stops at the first that fails, or before
 * which `before` throws.
 *
 * An operation that died is not continued blindly: whoever comes next has planned from what is there now, and is
 * told that something was cut short.
 */
export async function runSteps(
  ctx: Context,
  operation: string,
  lease: Lease,
  steps: Step[],
  beforeStep: (step: Step) => void | Promise<void> = () => {},
): Promise<void> {
  const { store } = ctx.runtime;
  const deletesState = steps.some((step) => step.do === "delete");
  reportInterruptedOperation(ctx, await store.read(JOURNAL_RECORD));
  // The changes of a pause are put back by the first operation that may act after it.
  if (operation !== "pause" && operation !== "resume") await endExpiredPause(ctx, `vedette ${operation}`);
  const journal: Journal = {
    operation,
    token: lease.token,
    startedAt: ctx.clock.now(),
    state: "running",
    error: null,
    steps: steps.map((step) => ({ ...step, done: false })),
  };
  try {
    if (!deletesState) await writeJournal(store, journal);
    for (const entry of journal.steps) {
      await beforeStep(entry);
      const execute = () => executeStep(ctx, operation, entry);
      await (isWaitOnlyStep(entry) ? lease.whileWaiting(execute) : execute());
      entry.done = true;
      if (!deletesState) await writeJournal(store, journal);
    }
    journal.state = "done";
  } catch (error) {
    journal.state = "failed";
    journal.error = describeError(error);
    await recordFailure(error, ctx, journal);
    throw error;
  }
  // `clean` deletes the directory that these would be written to.
  if (!deletesState) await recordOutcome(ctx, journal);
}

/** A disk that takes no journal must not hide why the operation failed. */
async function recordFailure(error: unknown, ctx: Context, journal: Journal): Promise<void> {
  try {
    await recordOutcome(ctx, journal);
  } catch (journalError) {
    if (!describeError(error).includes(describeError(journalError)))
      ctx.report(`could not write the journal: ${describeError(journalError)}`);
  }
}

function reportInterruptedOperation(ctx: Context, last: Journal | null): void {
  if (last?.state !== "running") return;
  const next = last.steps.find((step) => !step.done);
  ctx.report(
    `the last operation, \`${last.operation}\`, was cut short${next === undefined ? "" : ` before it could ${describeStep(next)}`}; this one starts from what is there`,
  );
}

async function recordOutcome(ctx: Context, journal: Journal): Promise<void> {
  await writeJournal(ctx.runtime.store, journal);
  const now = ctx.clock.now();
  await ctx.runtime.store.appendEvent({
    time: now,
    kind: "operation",
    cause: journal.error === null ? `${journal.operation}: done` : `${journal.operation}: ${journal.error}`,
    durationsMs: { total: now - journal.startedAt },
    by: `vedette ${journal.operation}`,
  });
}

async function executeStep<K extends StepKind>(
  ctx: Context,
  operation: string,
  step: StepOf<K>,
): Promise<void> {
  try {
    await stepExecutors[step.do](ctx, step);
  } catch (error) {
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${operation}: could not ${describeStep(step)}`, { cause: error });
  }
}

/** The record of what an operation set out to do and how far it came: for the next command, and for people. */
const journalSchema = z.object({
  operation: z.string(),
  token: z.number(),
  /** Wall clock ms. */
  startedAt: z.number(),
  state: z.enum(["running", "done", "failed"]),
  error: z.nullable(z.string()),
  steps: z.array(z.custom<Step & { done: boolean }>()),
});
type Journal = z.infer<typeof journalSchema>;

/** The last operation's: it tells a story, it decides nothing. */
const JOURNAL_RECORD: StateRecord<Journal> = { name: "plans/last", schema: journalSchema };

/**
 * Only the first and the last word of an operation are brought to the disk itself. Between them a restart has little time
 * before the Sentinels act, a disk may take long, and what we lose with the machine is a story that nobody acts upon.
 */
async function writeJournal(store: ClusterStore, journal: Journal): Promise<void> {
  const isInProgress = journal.state === "running" && journal.steps.some((step) => step.done);
  await store.write(JOURNAL_RECORD, journal, { synced: !isInProgress });
}
