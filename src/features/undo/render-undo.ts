import prettyMs from "pretty-ms";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import { shortenName } from "../../base/untrusted-names.ts";
import type { Colors } from "../../terminal/colors.ts";
import { MAX_KEY_BYTES } from "../restore/keys/key-batches.ts";
import { renderPrefixCounts } from "../restore/keys/key-prefixes.ts";
import { renderSavedValues, STOP_ADVICE } from "../restore/keys/render-key-restore.ts";
import type { KeyChanges } from "./replace-keys.ts";
import type { SkippedKeys, SkipReason } from "./tracked-keys.ts";
import { isUndoIncomplete, type UndoPlan, type UndoResult } from "./undo-writes.ts";

const MAX_LISTED_GROUPS = 15;
const MAX_LISTED_KEYS = 10;

const SKIP_REASONS: Record<SkipReason, string> = {
  partial: "a transaction or command is only partly selected; widen --keys, --db or --command",
  conflict: "a later command fails on the earlier value, or depends on the damaged one",
  ttl: "the earlier TTL has passed, or a hash with field TTLs has later writes",
  expired: "a TTL from the selected writes has ended; extend the period to include that deletion",
  copied: "a later command moved or copied data between keys",
  restored:
    "a key restore or another undo has set another value since; add --overwrite to disregard that repair",
  changing: "clients keep writing; repeat the command while they pause",
  uncomparable: "Vedette cannot check that such a value, as of a vector set or a module, is still unchanged",
  large: `the value exceeds ${formatBytes(MAX_KEY_BYTES)}, or the master has too little free memory to send it`,
  rejected: "the master cannot load the earlier value",
};

/** Renders the selected writes, what happens to their keys, examples of the values, and what an undo cannot repair. */
export function renderUndoPlan(plan: UndoPlan, colors: Colors): string {
  const { from, until, pattern, writes, prefixes, examples, unchanged } = plan;
  const total = writes.reduce((sum, group) => sum + group.writes, 0);
  const width = String(writes[0]?.writes).length;
  const groups = writes
    .slice(0, MAX_LISTED_GROUPS)
    .map(({ writes: count, db, command, prefix }) =>
      `  ${String(count).padStart(width)} ${command}${command === "FLUSHALL" ? "" : ` db${db}`} ${prefix ?? ""}`.trimEnd(),
    );
  return [
    `${colors.bold(pluralize(total, "write"))} from ${from} to ${until} ${total === 1 ? "matches" : "match"} ${pattern}:`,
    ...groups,
    ...(writes.length > groups.length ? ["  ..."] : []),
    ...(plan.repeated === 0
      ? []
      : [
          colors.yellow(
            `${pluralize(plan.repeated, "key")} with several selected writes, of which one may be legitimate:`,
          ),
          ...plan.repeatedKeys.map(({ db, key }) => `  db${db} ${shortenName(key)}`),
          ...(plan.repeated > plan.repeatedKeys.length ? ["  ..."] : []),
        ]),
    "Without the selected writes, but with all other writes:",
    ...renderCounts([
      ...listChanges(plan, ["will come back", "will get another value or TTL", "will be deleted"]),
      [unchanged, "will stay, because later writes have replaced them or the result is the same"],
    ]),
    ...renderSkippedKeys(plan, "will be left alone", colors),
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
          colors.yellow(
            "This also undoes the legitimate writes that match. What the application has computed from the damaged data is not repaired.",
          ),
          colors.yellow(
            "Deleting a key that was already missing left no trace, so such a key, like the session of a user who has logged out, comes back.",
          ),
          "The replaced values are saved first. The cluster keeps running.",
        ]),
    "",
  ].join("\n");
}

/** Renders what an undo has changed, the keys that it has left alone, and how to take it back. */
export function renderUndoResult(result: UndoResult, colors: Colors): string {
  const { from, until, master, created, replaced, deleted, savedValues, stopped, durationMs } = result;
  const headline = `changed ${pluralize(created + replaced + deleted, "key")} on ${master} in ${prettyMs(durationMs)}`;
  const selection = [
    "--keys",
    result.pattern,
    ...(result.databases === null ? [] : ["--db", result.databases.join(",")]),
    ...(result.commands === null ? [] : ["--command", result.commands.join(",")]),
    ...(result.overwrite ? ["--overwrite"] : []),
  ];
  return [
    isUndoIncomplete(result) ? colors.red(`incomplete: ${headline}`) : colors.green(headline),
    ...renderCounts(listChanges(result, ["came back", "got another value or TTL", "deleted"])),
    ...renderSkippedKeys(result, "left alone", colors),
    ...renderSavedValues(savedValues),
    ...(stopped === null
      ? []
      : [
          colors.red(`stopped: ${stopped.message}`),
          `to change the remaining keys, ${formatAdvice(STOP_ADVICE[stopped.cause])}`,
        ]),
    // A period such as `10m..5m` would select other writes the next time.
    ...(stopped !== null || result.skippedByReason.changing !== undefined
      ? [
          `to repeat this undo, run ${formatAdvice(vedette`restore --undo ${`${from}..${until}`} ${selection}`)}`,
        ]
      : []),
    "",
  ].join("\n");
}

function listChanges(
  { created, replaced, deleted }: KeyChanges,
  texts: readonly [string, string, string],
): [number, string][] {
  return [
    [created, texts[0]],
    [replaced, texts[1]],
    [deleted, texts[2]],
  ];
}

function renderCounts(counts: readonly [count: number, text: string][]): string[] {
  return counts.filter(([count]) => count > 0).map(([count, text]) => `  ${pluralize(count, "key")} ${text}`);
}

function renderSkippedKeys(
  { skippedByReason, skippedKeys }: SkippedKeys,
  verb: string,
  colors: Colors,
): string[] {
  return [...Map.groupBy(skippedKeys, ({ reason }) => reason)].flatMap(([reason, keys]) => [
    colors.yellow(
      `  ${pluralize(skippedByReason[reason] ?? 0, "key")} ${verb}, because ${SKIP_REASONS[reason]}:`,
    ),
    ...keys.slice(0, MAX_LISTED_KEYS).map(({ db, key }) => `    db${db} ${shortenName(key)}`),
    ...(keys.length > MAX_LISTED_KEYS ? ["    ... (--json lists more)"] : []),
  ]);
}
