import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatBytes, formatUtcTime, pluralize } from "../../base/units.ts";
import { formatAge } from "../../base/durations.ts";
import type { Colors } from "../../terminal/colors.ts";
import { alignRight, renderTable } from "../../terminal/table.ts";
import { formatTotalKeys } from "../../terminal/text-format.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import type { SafetyCopyCatalog } from "../../data/copies/copy-catalog.ts";
import { getCopyState, type VerifiedCopy } from "../../data/copies/copy-state.ts";

/** Describes the state of a safety copy, and any sign that it has lost writes. */
export function formatCopyState(copy: VerifiedCopy, colors: Colors): string {
  const { damage, gaps, keys, evidence, label } = copy;
  const states = {
    damaged: `${colors.red("DAMAGED")}: ${damage.join("; ")}`,
    incomplete: `${colors.yellow("incomplete")}: ${gaps.join("; ")}`,
    verified: colors.green("verified"),
    "not-verified": "not verified",
  };
  return [
    states[getCopyState(copy)],
    ...(keys === undefined ? [] : [`loads ${formatTotalKeys(keys)}`]),
    ...(label?.replacedBy === undefined ? [] : [`the data from before a ${label.replacedBy}`]),
    ...(evidence === null ? [] : [colors.yellow("may have writes that the cluster lacks")]),
  ].join("; ");
}

/** Renders a table of safety copies. Returns an empty string if there are none. */
export function renderSafetyCopyTable(copies: readonly VerifiedCopy[], now: number, colors: Colors): string {
  if (copies.length === 0) return "";
  const rows = copies.map((copy) => [
    copy.id,
    formatAge(Math.max(0, now - copy.createdAt)),
    formatBytes(copy.bytes),
    formatUtcTime(copy.expiresAt),
    formatCopyState(copy, colors),
  ]);
  return renderTable(["SAFETY COPY", alignRight("AGE"), alignRight("SIZE"), "EXPIRES", "STATE"], rows).join(
    "\n",
  );
}

/** Renders the section of `vedette backup list` about safety copies. Returns an empty string if no node can have any. */
export function renderSafetyCopiesSection(
  { copies, unknown, isRestorePending }: SafetyCopyCatalog,
  now: number,
  colors: Colors,
  isStandby = false,
): string {
  const advice = isStandby
    ? `Run ${formatAdvice(vedette`restore COPY --inspect`)} to read a safety copy.`
    : `Run ${formatAdvice(vedette`restore COPY --keys ${"*"} --dry-run`)} to compare a safety copy with the cluster.`;
  const lines = [
    ...(copies.length === 0 ? [] : [renderSafetyCopyTable(copies, now, colors), advice]),
    ...(isRestorePending
      ? ["Any safety copies from before the pending restore return after its commit or rollback."]
      : []),
    ...unknown.map(({ node, reason }) =>
      colors.yellow(`the safety copies of ${node} are unknown: ${reason}`),
    ),
  ];
  return lines.length === 0 ? "" : `\n\n${lines.join("\n")}`;
}

/** Renders a safety copy for `vedette backup show`. */
export function renderSafetyCopy(copy: VerifiedCopy, now: number, colors: Colors): string {
  const { id, node, dir, files, createdAt, expiresAt, bytes, format, label } = copy;
  const rows = Object.entries({
    files: `${dir} in the data directory of ${node}: ${files.map(({ name }) => escapeControlChars(name)).join(", ") || "none"}`,
    created: `${formatUtcTime(createdAt)} (${formatAge(Math.max(0, now - createdAt))} ago)`,
    expires: formatUtcTime(expiresAt),
    size: `${formatBytes(bytes)}, ${format.toUpperCase()}`,
    source: `${node} (${label?.role ?? "role unknown"})`,
    ...(label?.replId != null && {
      offset: `about ${label.offset}, replication ID ${label.replId}`,
      keys: `about ${pluralize(label.keys, "key")} without a TTL`,
    }),
    state: formatCopyState(copy, colors),
  });
  return [colors.bold(id), ...rows.map(([name, value]) => `  ${name.padEnd(7)} ${value}`), ""].join("\n");
}
