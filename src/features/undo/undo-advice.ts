// The way forward for each reason to leave keys alone.
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { pluralize } from "../../base/units.ts";
import { matchesKeyPattern } from "../../redis/key-pattern.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { formatKeyOptions } from "../../terminal/recovery/key-options.ts";
import { isCopied, listGenerations, type Flush } from "./generations.ts";
import { ACCEPTANCES, type Acceptance, type SkipReason } from "./skip-reasons.ts";
import type { ReasonFacts } from "./undo-tally.ts";
import { formatSelection, type WriteFilter, type WriteSelection } from "./write-filter.ts";

export interface AdviceContext {
  selection: WriteSelection;
  accepted: readonly Acceptance[];
  intoDb: number | null;
  /** The lowercase names of the selected writes' commands. */
  commands: readonly string[];
  /** The selected flushes. */
  flushes: readonly Flush[];
  /** The filters of the completed `--into-db` copies. */
  copies: readonly WriteFilter[];
  /** The master's databases that have no keys. */
  emptyDatabases: readonly number[];
}

/** A command names at most this many patterns or periods. */
const MAX_ARGUMENTS = 5;

/** Returns the command of an undo, with absolute times. A period such as `10m..5m` would select other writes the next time. */
export function formatUndo({
  selection,
  accepted,
  intoDb,
}: Pick<AdviceContext, "selection" | "accepted" | "intoDb">): Advice {
  const accept = accepted.length === 0 ? [] : ["--accept", accepted.join(",")];
  const into = intoDb === null ? [] : ["--into-db", String(intoDb)];
  return vedette`restore --undo ${[...formatSelection(selection), ...accept, ...into]}`;
}

/** Returns what the operator can do about the keys that are left alone for one reason, the best way first. */
export function adviseOnReason(context: AdviceContext, reason: SkipReason, facts: ReasonFacts): Advice[] {
  const accept = (name: Acceptance): Advice =>
    advise`to ${ACCEPTANCES[name]}, run ${formatUndo({ ...context, accepted: [...context.accepted, name] })}`;
  const earlier = formatEarlierTime(context);
  const [db, ...otherDatabases] = facts.databases.keys();
  const restoreKey =
    otherDatabases.length === 0
      ? vedette`restore ${earlier} --keys KEY --db ${db ?? 0} --overwrite`
      : vedette`restore ${earlier} --keys KEY --db NUMBER --overwrite`;
  const overwrite = advise`to return a key to its earlier value without its later writes, run ${restoreKey}`;
  switch (reason) {
    case "partial":
      return [
        "to undo all of it, widen --keys, --db or --command",
        accept(reason),
        ...adviseOnMissingKeys(context, facts),
      ];
    case "consumed":
      // Only --before-flush is exact enough for a queue.
      return [accept(reason), ...(hasFlush(context) ? adviseOnMissingKeys(context, facts) : [])];
    case "deleted":
      return [...adviseOnFlushes(context, facts), accept(reason), accept("unseen")];
    case "renumbered":
      return [...adviseOnNumberings(context, facts), accept(reason)];
    case "conflict":
    case "copied":
      return [accept(reason), overwrite];
    case "linked":
      return ["resolve the other reasons first", accept(reason)];
    case "changing":
      return [advise`pause those clients, and run ${formatUndo(context)}`];
    case "uncomparable":
      return [overwrite];
    case "large":
    case "rejected":
      return [
        ...(reason === "large"
          ? [
              advise`if the master is full, raise ${setting("redis.config.maxmemory")} in ${CONFIG_FILE}, run ${APPLY_CONFIG} and repeat the undo`,
            ]
          : []),
        advise`to read the earlier values, run ${vedette`restore ${earlier} --inspect`}`,
      ];
    case "overwritten":
    case "undelivered":
    case "expired":
    case "ttl":
    case "restored":
    case "unknown":
      return [accept(reason)];
  }
}

const hasFlush = ({ flushes }: AdviceContext): boolean => flushes.length > 0;

/** Returns the options of `restore` for the data before the selected writes. */
function formatEarlierTime(context: AdviceContext): string[] {
  const from = context.selection.periods[0]?.from ?? 0;
  return ["--to-time", formatArchiveTime(from - 1_000), ...(hasFlush(context) ? ["--before-flush"] : [])];
}

/** Offers the key restore for each database, with the keys' own prefixes where those are narrower than the selection. */
function adviseOnMissingKeys(context: AdviceContext, { missing }: ReasonFacts): Advice[] {
  const { patterns } = context.selection;
  const isNarrower = (prefix: string): boolean =>
    patterns.some((pattern) => matchesKeyPattern(Buffer.from(pattern), Buffer.from(prefix)));
  return [...Map.groupBy(missing.list(), ({ db }) => db)].map(([db, groups]) => {
    const prefixes = groups.flatMap(({ prefix }) => prefix ?? []).filter(isNarrower);
    const isExact = prefixes.length === groups.length && groups.length <= MAX_ARGUMENTS;
    const args = [...formatEarlierTime(context), ...formatKeyOptions(isExact ? prefixes : patterns, [db])];
    const count = groups.reduce((sum, { keys }) => sum + keys, 0);
    return advise`or, to copy back the earlier values of the ${pluralize(count, "missing key")}, run ${vedette`restore ${args}`}`;
  });
}

/** The other writes in the second of a flush must stay, so the command names those to undo. */
function adviseOnFlushes(context: AdviceContext, { flushes }: ReasonFacts): Advice[] {
  if (flushes.size === 0 || flushes.size > MAX_ARGUMENTS) return [];
  const selection = {
    ...context.selection,
    periods: [...context.selection.periods, ...flushes.keys().map((time) => ({ from: time, until: time }))],
    commands: [...new Set([...context.commands, ...flushes.values()])],
  };
  return [advise`if the later flush was a mistake too, run ${formatUndo({ ...context, selection })}`];
}

/** Selecting only the deletions keeps the jobs that were added just before. */
function adviseOnNumberings(context: AdviceContext, { databases }: ReasonFacts): Advice[] {
  const deletions = context.commands.filter((name) => name === "del" || name === "unlink");
  const selections = [...databases].flatMap(([db, patterns]) => {
    const commands = deletions.length > 0 ? deletions : context.selection.commands;
    const examples = [...patterns].map((pattern) => ({ db, name: Buffer.from(pattern) }));
    return listGenerations(context.selection.periods, context.flushes, db)
      .filter((generation) => !examples.every((key) => isCopied(context.copies, generation, key)))
      .map(({ flush, ...period }) => ({
        periods: [period],
        commands: flush === null ? commands : [flush],
        patterns: [...patterns],
        databases: [db],
      }));
  });
  const targets = context.emptyDatabases.filter((db) => !databases.has(db));
  return selections.map((selection, index) => {
    const intoDb = targets.at(-1 - index);
    return intoDb === undefined
      ? advise`raise ${setting("redis.config.databases")} in ${CONFIG_FILE} to get an empty database for the earlier keys, run ${APPLY_CONFIG} and repeat the undo`
      : advise`to run each earlier job once, copy the earlier keys into an empty database with ${formatUndo({ selection, accepted: [], intoDb })}, and start a worker on database ${intoDb} until it is idle`;
  });
}
