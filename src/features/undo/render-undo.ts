import prettyMs from "pretty-ms";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import { shortenName } from "../../base/untrusted-names.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderPrefixCounts } from "../../data/keys/key-prefixes.ts";
import { renderSavedValues, STOP_ADVICE } from "../../terminal/recovery/render-saved-values.ts";
import { ACCEPTANCES, SKIP_REASONS } from "./skip-reasons.ts";
import { countChanges, type SkippedKey } from "./undo-tally.ts";
import { isUndoIncomplete, type UndoPlan, type UndoResult } from "./undo-writes.ts";

const MAX_LISTED_GROUPS = 15;
const MAX_LISTED_KEYS = 10;

const ARCHIVE_LIMIT =
  "The archive has no reads and no commands that changed nothing, so an undo cannot correct what clients computed from the damaged data, and a key whose deletion found it missing, like the session of a user who has logged out, comes back.";

/** The words for each count of keys, in the preview and in the result. */
const PLAN_WORDS = {
  created: "will come back",
  replaced: "will get another value or TTL",
  deleted: "will be deleted",
  skipped: "will be left alone",
};
const RESULT_WORDS: typeof PLAN_WORDS = {
  created: "came back",
  replaced: "got another value or TTL",
  deleted: "deleted",
  skipped: "left alone",
};

/** Renders the selected writes, what happens to their keys, examples of the values, and what an undo cannot repair. */
export function renderUndoPlan(plan: UndoPlan, colors: Colors): string {
  const { periods, patterns, writes, prefixes, examples, bytes, usableBytes, intoDb } = plan;
  const total = writes.reduce((sum, group) => sum + group.writes, 0);
  const width = String(writes[0]?.writes).length;
  const groups = writes
    .slice(0, MAX_LISTED_GROUPS)
    .map(({ writes: count, db, command, prefix }) =>
      `  ${String(count).padStart(width)} ${command}${command === "FLUSHALL" ? "" : ` db${db}`} ${prefix ?? ""}`.trimEnd(),
    );
  const times = periods.map(({ from, until }) => `from ${from} to ${until}`).join(" and ");
  return [
    `${colors.bold(pluralize(total, "write"))} ${times} ${total === 1 ? "matches" : "match"} ${patterns.join(" or ")}:`,
    ...groups,
    ...(writes.length > groups.length ? ["  ..."] : []),
    ...(plan.repeated === 0
      ? []
      : [
          colors.yellow(
            `${pluralize(plan.repeated, "key")} with several selected writes, of which one may be legitimate:`,
          ),
          ...renderKeys(plan.repeatedKeys, plan.repeated, "  "),
          `  to see a key's writes, run ${formatAdvice(vedette`backup writes --since ${plan.from} --until ${plan.until} --keys KEY --list --values`)}`,
        ]),
    ...plan.earlierUndos.map(
      (selection) =>
        `The earlier undo of ${selection} stays in effect. To ${ACCEPTANCES.undone}, add --accept undone.`,
    ),
    intoDb === null
      ? `They have affected ${pluralize(plan.affected, "key")}. Without them, but with all other writes:`
      : `They have affected ${pluralize(plan.affected, "key")}. Database ${intoDb} gets the values from just before, and no other one changes:`,
    ...renderCounts(plan, PLAN_WORDS, colors),
    ...(usableBytes === null || bytes <= usableBytes
      ? []
      : [
          colors.yellow(
            `Not everything will fit: the keys need ${formatBytes(bytes)} more memory, and the master has room for ${formatBytes(usableBytes)}. The undo will stop before maxmemory, so raise that first.`,
          ),
        ]),
    ...(prefixes.length === 0
      ? []
      : [
          "The keys to change:",
          ...renderPrefixCounts(prefixes, "  "),
          "Examples:",
          ...examples.flatMap(({ db, key, now, afterward }) => [
            `  db${db} ${shortenName(key)}`,
            `    now:       ${now ?? "(missing)"}`,
            `    afterward: ${afterward ?? "(missing)"}`,
          ]),
          "This also undoes the legitimate writes that match. The replaced values are saved first, and the cluster keeps running.",
        ]),
    ...(intoDb === null ? [colors.yellow(ARCHIVE_LIMIT)] : []),
    "",
  ].join("\n");
}

/** Renders what an undo has done to each key, the ways forward, and how to take it back. */
export function renderUndoResult(result: UndoResult, colors: Colors): string {
  const { master, affected, intoDb, savedValues, stopped, remaining, halfRepaired, durationMs } = result;
  const target = intoDb === null ? master : `${master}, in database ${intoDb},`;
  const headline = `changed ${countChanges(result)} of ${pluralize(affected, "affected key")} on ${target} in ${prettyMs(durationMs)}`;
  return [
    isUndoIncomplete(result) ? colors.red(`incomplete: ${headline}`) : colors.green(headline),
    ...renderCounts(result, RESULT_WORDS, colors),
    ...(remaining === 0 ? [] : [`  ${pluralize(remaining, "key")} not handled yet`]),
    ...(halfRepaired.length === 0
      ? []
      : [
          colors.red("these keys are not repaired, although other keys of the same transactions are:"),
          ...renderKeys(halfRepaired, halfRepaired.length, "  "),
        ]),
    ...renderSavedValues(savedValues),
    ...(stopped === null
      ? []
      : [
          colors.red(`stopped: ${stopped.message}`),
          `to change the remaining keys, ${formatAdvice(STOP_ADVICE[stopped.cause])}: ${result.repeat}`,
          ...(intoDb === null || result.created === 0
            ? []
            : ["give it another empty database, and run no worker on this one"]),
        ]),
    "",
  ].join("\n");
}

function renderCounts(report: UndoPlan | UndoResult, words: typeof PLAN_WORDS, colors: Colors): string[] {
  const { skippedByReason, skippedKeys, advice } = report;
  const line = (count: number, text: string): string[] =>
    count === 0 ? [] : [`  ${pluralize(count, "key")} ${text}`];
  return [
    ...line(report.created, words.created),
    ...line(report.replaced, words.replaced),
    ...line(report.deleted, words.deleted),
    ...line(
      report.unchanged,
      report.intoDb === null
        ? "already right"
        : "copied before (--accept undone copies them again), or without an earlier value",
    ),
    ...line(report.replacedByClients, "replaced by clients since, and kept:"),
    ...renderPrefixCounts(report.replacedByClientsPrefixes, "    "),
    ...advice.flatMap(({ reason, steps }) => {
      const count = skippedByReason[reason] ?? 0;
      const keys = skippedKeys.filter((key) => key.reason === reason);
      return [
        ...line(count, `${words.skipped} (${reason}), because ${SKIP_REASONS[reason]}:`).map(colors.yellow),
        ...renderKeys(keys, count, "    "),
        ...steps.map((step) => `    - ${step}`),
      ];
    }),
  ];
}

function renderKeys(keys: readonly Omit<SkippedKey, "reason">[], count: number, indent: string): string[] {
  return [
    ...keys.slice(0, MAX_LISTED_KEYS).map(({ db, key, write, detail }) => {
      const causes = [write && `${write.command} at ${write.time}`, detail].filter(Boolean);
      return `${indent}db${db} ${shortenName(key)}${causes.length === 0 ? "" : ` (${causes.join("; ")})`}`;
    }),
    ...(count > MAX_LISTED_KEYS
      ? [`${indent}...${keys.length > MAX_LISTED_KEYS ? " (--json lists more)" : ""}`]
      : []),
  ];
}
