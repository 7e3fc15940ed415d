import * as z from "zod";
import { describeError, VedetteError } from "../base/errors.ts";
import type { Lease, ClusterStore, StateRecord } from "../state/cluster-store.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { Context } from "./context.ts";
import { endExpiredFailoverPause } from "./actions/pause-timing.ts";
import { coreStepExecutors, type StepExecutors } from "./step-executors.ts";
import { isWaitOnlyStep, describeStep, type Step, type StepKind, type StepOf } from "./steps.ts";

export interface RunStepsOptions {
  /** Called before each step. Throws to stop the operation. */
  beforeStep?: (step: Step) => void | Promise<void>;
  /** Executors for the steps that belong to a feature and not to the engine. */
  executors?: Partial<StepExecutors>;
  /** True if more steps of the operation follow, so that the history does not record it as done yet. */
  isPartial?: boolean;
}

/**
 * Runs the steps in order and records each completed step in the journal. Stops at the first step that fails
 * or for which `beforeStep` throws.
 *
 * An interrupted operation is never resumed from the journal. The next operation plans from the current
 * state, and reports the interruption.
 */
export async function runSteps(
  ctx: Context,
  operation: string,
  lease: Lease,
  steps: Step[],
  { beforeStep, executors: featureExecutors, isPartial }: RunStepsOptions = {},
): Promise<void> {
  const executors: Partial<StepExecutors> = { ...coreStepExecutors, ...featureExecutors };
  const unsupported = steps.find((step) => executors[step.do] === undefined);
  if (unsupported !== undefined) throw new Error(`${operation} has no executor for step ${unsupported.do}`);
  const { store } = ctx.runtime;
  const deletesState = steps.some((step) => step.do === "delete");
  await recordInterruptedOperation(ctx, await store.read(JOURNAL_RECORD));
  // The first operation after an expired pause restores the Sentinel settings that the pause changed.
  if (operation !== "pause" && operation !== "resume")
    await endExpiredFailoverPause(ctx, `vedette ${operation}`);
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
      await beforeStep?.(entry);
      const execute = () => executeStep(ctx, operation, entry, executors);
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
  // `clean` deletes the directory that holds the journal and the history.
  if (!deletesState) await (isPartial ? writeJournal(store, journal) : recordOutcome(ctx, journal));
}

/**
 * Records a failed operation. A failure to write the journal is only reported, so that it does not mask the
 * original error.
 */
async function recordFailure(error: unknown, ctx: Context, journal: Journal): Promise<void> {
  try {
    await recordOutcome(ctx, journal);
  } catch (journalError) {
    if (!describeError(error).includes(describeError(journalError)))
      ctx.report(`could not write the journal: ${describeError(journalError)}`, {
        level: "warn",
        err: journalError,
      });
  }
}

/** Reports an interrupted operation, and adds it to the history before its journal is replaced. */
async function recordInterruptedOperation(ctx: Context, last: Journal | null): Promise<void> {
  if (last?.state !== "running") return;
  const [next] = listRemainingSteps(last);
  ctx.report(
    `the previous operation (\`${last.operation}\`) was interrupted${next === undefined ? "" : ` at the step "${next}"`}; continuing from the current state`,
  );
  await ctx.runtime.store.appendEvent({ ...createInterruptionEvent(last), time: ctx.clock.now() });
}

/**
 * Returns the event of an operation whose process has died, if no later operation has added it to the history yet.
 * Such a process cannot record its own end.
 */
export async function findInterruptedOperation(store: ClusterStore): Promise<HistoryEvent | null> {
  // While the lease is held, the journal may be that of a running operation.
  const readUnlessRunning = async () => {
    const journal = (await store.getOperation()) === null ? await store.read(JOURNAL_RECORD) : null;
    return journal?.state === "running" ? journal : null;
  };
  // Read twice, because an operation may start between the two reads of the first pass.
  const first = await readUnlessRunning();
  const second = first && (await readUnlessRunning());
  return second !== null && second.token === first?.token ? createInterruptionEvent(second) : null;
}

function createInterruptionEvent(journal: Journal): HistoryEvent {
  const { operation, startedAt } = journal;
  return {
    time: startedAt,
    kind: "operation",
    operation,
    ok: false,
    cause: `${operation}: interrupted`,
    remaining: listRemainingSteps(journal),
    by: `vedette ${operation}`,
  };
}

function listRemainingSteps({ steps }: Journal): string[] {
  return steps.filter((step) => !step.done).map(describeStep);
}

async function recordOutcome(ctx: Context, journal: Journal): Promise<void> {
  await writeJournal(ctx.runtime.store, journal);
  const now = ctx.clock.now();
  await ctx.runtime.store.appendEvent({
    time: now,
    kind: "operation",
    operation: journal.operation,
    ok: journal.error === null,
    cause: journal.error === null ? `${journal.operation}: done` : `${journal.operation}: ${journal.error}`,
    ...(journal.error !== null && { remaining: listRemainingSteps(journal) }),
    durationsMs: { total: now - journal.startedAt },
    by: `vedette ${journal.operation}`,
  });
}

async function executeStep<K extends StepKind>(
  ctx: Context,
  operation: string,
  step: StepOf<K>,
  executors: Partial<StepExecutors>,
): Promise<void> {
  try {
    await executors[step.do]?.(ctx, step);
  } catch (error) {
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${operation}: could not ${describeStep(step)}`, { cause: error });
  }
}

/**
 * The journal of an operation: its planned steps and which of them are done. The next command and operators
 * read it.
 */
const journalSchema = z.object({
  operation: z.string(),
  token: z.number(),
  /** When the operation started (Unix ms). */
  startedAt: z.number(),
  state: z.enum(["running", "done", "failed"]),
  error: z.nullable(z.string()),
  steps: z.array(z.custom<Step & { done: boolean }>()),
});
type Journal = z.infer<typeof journalSchema>;

/** The journal of the last operation. It is informational only; no decision depends on it. */
const JOURNAL_RECORD: StateRecord<Journal> = {
  name: "plans/last",
  scope: "host",
  ifDamaged: "rebuild",
  schema: journalSchema,
};

/**
 * Writes the journal, with fsync only at the start and the end of an operation.
 *
 * In between, fsync could delay a restart until the Sentinels fail over. A host crash then loses only
 * informational progress.
 */
async function writeJournal(store: ClusterStore, journal: Journal): Promise<void> {
  const isInProgress = journal.state === "running" && journal.steps.some((step) => step.done);
  await store.write(JOURNAL_RECORD, journal, { synced: !isInProgress });
}
