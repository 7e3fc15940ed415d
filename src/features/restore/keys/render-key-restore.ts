import prettyMs from "pretty-ms";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { shortenName } from "../../../base/untrusted-names.ts";
import { formatBytes, pluralize } from "../../../base/units.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { KEY_STATES, type KeyState } from "./compare-keys.ts";
import { MAX_KEY_BYTES } from "../../../data/keys/memory-policy.ts";
import { renderPrefixCounts } from "../../../data/keys/key-prefixes.ts";
import {
  countKeysToCopy,
  isKeyRestoreIncomplete,
  type KeyRestorePlan,
  type KeyRestoreResult,
} from "./restore-keys.ts";
import { STOP_ADVICE, renderSavedValues } from "../../../terminal/recovery/render-saved-values.ts";

/** From this size (bytes), clients notice how long the master takes to restore one key. */
const BLOCKING_KEY_BYTES = 10 * 1024 * 1024;

/** Renders how the matching keys compare with the master, what happens to each kind, and any warnings. */
export function renderKeyRestorePlan(plan: KeyRestorePlan, colors: Colors): string {
  const { source, patterns, master, overwrite, databases } = plan;
  const matched = KEY_STATES.reduce((sum, state) => sum + plan[state], 0);
  const ifExists = overwrite
    ? colors.yellow("will be overwritten")
    : "will be kept; --overwrite replaces them";
  const effects: Record<KeyState, string> = {
    missing: "will be copied",
    different: ifExists,
    equal: "",
    unknown: `cannot be compared, and ${ifExists}`,
  };
  const indent = " ".repeat(String(matched).length + 5);
  const renderState = (state: KeyState) => {
    const line = `  ${String(plan[state]).padStart(String(matched).length)} ${state}`;
    const examples = plan.examples
      .filter((each) => each.state === state)
      .map(({ db, key }) => `${indent}db${db} ${shortenName(key)}`);
    if (examples.length === 0) return state === "unknown" ? [] : [line];
    return [
      `${line}: ${effects[state]}`,
      ...examples,
      ...(plan[state] > examples.length ? [`${indent}...`] : []),
    ];
  };
  const headline = `${colors.bold(source)} has ${pluralize(matched, "key")} matching ${patterns.join(" or ")}${plan.lostWrites === null ? "" : " that the lost writes touched"}`;
  return [
    ...(matched === 0
      ? [`${headline}.`]
      : [
          `${headline}, in ${Object.keys(databases).join(", ")}. Compared with ${master}:`,
          ...KEY_STATES.flatMap(renderState),
        ]),
    ...[...listWarnings(plan), ...describeNotRestored(plan)].map((warning) => colors.yellow(warning)),
    ...(countKeysToCopy(plan) === 0
      ? []
      : [
          "The keys to copy, including any that clients have deleted on purpose:",
          ...renderPrefixCounts(plan.prefixes, "  "),
          "A deletion of a missing key leaves no trace, so this also undoes logouts since the loss. Narrow --keys to avoid that.",
          `They take ${formatBytes(plan.bytes)}. The cluster keeps running.`,
        ]),
    "",
  ].join("\n");
}

function listWarnings({
  expiredInSource,
  bytes,
  usableBytes,
  largestKeyBytes,
  master,
  lostWrites,
}: KeyRestorePlan): string[] {
  return [
    lostWrites !== null &&
      lostWrites.deleted > 0 &&
      `Left out: ${pluralize(lostWrites.deleted, "key")} of the lost writes that clients have deleted since the failover.`,
    expiredInSource !== 0 &&
      `Not counted: ${expiredInSource === null ? "any keys" : pluralize(expiredInSource, "key")} of the source, matching or not, whose TTL has passed. Pass --keep-expired to restore expired keys without a TTL.`,
    usableBytes !== null &&
      bytes > usableBytes &&
      `${master} has room for only ${formatBytes(usableBytes)}. The copy will stop before it reaches maxmemory.`,
    largestKeyBytes > MAX_KEY_BYTES && `Keys of more than ${formatBytes(MAX_KEY_BYTES)} will not be copied.`,
    largestKeyBytes > BLOCKING_KEY_BYTES &&
      `The largest key takes ${formatBytes(largestKeyBytes)}. A large key blocks ${master} for up to 1 s per 100 MB.`,
  ].filter((warning) => warning !== false);
}

function describeNotRestored({ notRestored }: Pick<KeyRestorePlan, "notRestored">): string[] {
  const { functionLibraries, searchIndexes } = notRestored;
  return [
    functionLibraries.length > 0 &&
      `A key restore does not bring back these function libraries: ${functionLibraries.join(", ")}. Load them again with FUNCTION LOAD, or restore all data.`,
    searchIndexes.length > 0 &&
      `A key restore does not bring back these search indexes: ${searchIndexes.join(", ")}. Create them again with FT.CREATE, or restore all data.`,
  ].filter((line) => line !== false);
}

/** Renders what a key restore has copied, and why it left out any other keys. */
export function renderKeyRestoreResult(result: KeyRestoreResult, colors: Colors): string {
  const { source, master, created, overwritten, failed, failures, stopped, lostWrites, durationMs } = result;
  const headline = `copied ${pluralize(created + overwritten, "key")} from ${source} to ${master} in ${prettyMs(durationMs)}`;
  const details: [count: number, text: string][] = [
    [overwritten, "overwritten"],
    [result.equal, "already equal"],
    [result.kept, "kept with their current value; --overwrite replaces them"],
    [lostWrites?.undeleted ?? 0, "kept although the source lacks them; a lost write may have deleted them"],
    [lostWrites?.deleted ?? 0, "left out, because clients have deleted them since the failover"],
    [result.createdByClients, "created by clients in the meantime, and kept"],
    [result.expired, "expired in the meantime"],
    [result.remaining, "not copied yet"],
    [failed, "failed:"],
  ];
  return [
    isKeyRestoreIncomplete(result) ? colors.red(`incomplete: ${headline}`) : colors.green(headline),
    ...details.filter(([count]) => count > 0).map(([count, text]) => `  ${count} ${text}`),
    ...failures.map(({ db, key, reason }) => `    db${db} ${shortenName(key)}: ${reason}`),
    ...(failed > failures.length ? ["    ..."] : []),
    ...(failed > 0 ? ["to read the keys that failed, replace --keys with --inspect"] : []),
    ...(lostWrites !== null && result.kept + lostWrites.deleted + lostWrites.undeleted > 0
      ? [
          formatAdvice(
            advise`the lost writes to those keys are not recovered; to repeat them from your application, read them with ${vedette`lost-writes ${lostWrites.id} --json --values`}`,
          ),
        ]
      : []),
    ...renderSavedValues(result.savedValues),
    ...describeNotRestored(result).map((line) => colors.yellow(line)),
    ...(stopped === null
      ? []
      : [
          colors.red(`stopped: ${stopped.message}`),
          `to copy the remaining keys, ${formatAdvice(STOP_ADVICE[stopped.cause])}`,
        ]),
    "",
  ].join("\n");
}
