import prettyMs from "pretty-ms";
import { formatDisplayPath } from "../../config/load-topology.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import type { UnreadableManifest } from "../../data/catalog/read-manifests.ts";
import type { ForeignBackupGroup } from "../../data/catalog/backup-ownership.ts";
import type { BackupKeepReasons } from "./retention/retention-policy.ts";
import { sumKeyCounts, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import { formatAge } from "../../base/durations.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";
import { formatTotalKeys } from "../../terminal/text-format.ts";
import { isPinnedByKeyDrop } from "../../data/catalog/key-drop-decision.ts";

/**
 * Renders the result of `vedette backup`: the backup's location, contents and verification result.
 * @param location the store's location, as it should be displayed
 */
export function renderBackupResult(manifest: BackupManifest, location: string, colors: Colors): string {
  const { id, file, bytes, rdb, source, durationsMs, expected, epoch } = manifest;
  const uncompressedSize = bytes === rdb.bytes ? "" : ` (${formatBytes(rdb.bytes)} unpacked)`;
  return [
    colors.bold(`${location}/${file}`),
    `  ${formatTotalKeys(expected.keys)}, ${formatBytes(bytes)}${uncompressedSize}, in ${prettyMs(durationsMs.total)}`,
    `  from ${source.node} (${source.role}) at offset ${expected.offset ?? "unknown"}, epoch ${epoch ?? "-"}; manifest ${id}.json`,
    `  ${formatVerification(manifest, colors)}`,
    ...(source.isIsolated ? [`  ${colors.yellow(describeIsolatedSource(manifest))}`] : []),
    "",
  ].join("\n");
}

/** Explains what a backup with `source.isIsolated` contains. */
export function describeIsolatedSource({ id, source }: BackupManifest): string {
  return `${id} contains only the data that ${source.node} had while hosts were unreachable and no master was confirmed; other nodes may have later writes`;
}

/** Describes a backup's verification result in one sentence. */
function formatVerification({ id, verified }: BackupManifest, colors: Colors): string {
  if (verified === null)
    return colors.yellow(`not verified yet; run ${formatAdvice(vedette`backup verify ${id}`)}`);
  if (!verified.ok) return colors.red(`VERIFICATION FAILED: ${verified.problems.join("; ")}`);
  const digest = verified.digest === null ? "" : ", full digest stored";
  return colors.green(
    `verified: loaded in ${prettyMs(verified.ms)}, key count matches the source, ${pluralize(verified.samples, "sampled key")} compared${digest}`,
  );
}

/**
 * Returns a directory's path relative to `cwd` if it is inside `cwd`. Other paths and URLs are returned
 * unchanged.
 */
export function toDisplayPath(dir: string, cwd: string): string {
  return dir.includes("://") ? dir : formatDisplayPath(dir, cwd) || ".";
}

/** Renders the table of backups for `vedette backup list`. */
export function renderBackupTable(
  backups: readonly BackupManifest[],
  location: string,
  now: number,
  colors: Colors,
  unreadable: readonly UnreadableManifest[] = [],
  hidden: ReadonlySet<string> = new Set(),
): string {
  if (backups.length + unreadable.length === 0)
    return `no backups in ${location}; run ${formatAdvice(vedette`backup`)} to create one`;
  const rows = backups.map((backup) => [
    ...buildBackupCells(backup, now),
    formatBackupState(backup, colors) + (hidden.has(backup.id) ? `, ${colors.yellow("hidden")}` : ""),
  ]);
  const columns = [...COLUMNS, "STATE"];
  return renderTable(columns, [...rows, ...buildUnreadableRows(unreadable, columns.length, colors)]).join(
    "\n",
  );
}

/** Builds the table rows for unreadable backups. They are listed last, because their age is unknown. */
function buildUnreadableRows(
  unreadable: readonly UnreadableManifest[],
  width: number,
  colors: Colors,
): string[][] {
  const emptyCells = Array.from({ length: width - 2 }, () => "-");
  return unreadable.map(({ id, reason }) => [id, ...emptyCells, `${colors.red("unreadable")}: ${reason}`]);
}

const COLUMNS = ["ID", alignRight("AGE"), alignRight("SIZE"), alignRight("KEYS"), "SOURCE"];

function buildBackupCells({ id, time, bytes, expected, source }: BackupManifest, now: number): string[] {
  return [
    id,
    isFutureTimestamp(Date.parse(time), now) ? "future" : formatAge(now - Date.parse(time)),
    formatBytes(bytes),
    String(sumKeyCounts(expected.keys)),
    source.node,
  ];
}

function formatBackupState(backup: BackupManifest, colors: Colors): string {
  const { verified, encryption, fall: keyDrop } = backup;
  const status =
    verified === null
      ? colors.yellow("not verified")
      : verified.ok
        ? colors.green("verified")
        : colors.red("VERIFICATION FAILED");
  const flags = [
    ...(encryption === null ? [] : ["encrypted"]),
    ...(backup.source.isIsolated ? ["isolated source"] : []),
    ...(isPinnedByKeyDrop(backup) ? [`pinned (key count later dropped to ${keyDrop?.keys ?? 0})`] : []),
  ];
  return [status, ...flags].join(", ");
}

/** Renders a backup's manifest for `vedette backup show`. */
export function renderBackupManifest(
  manifest: BackupManifest,
  location: string,
  now: number,
  colors: Colors,
): string {
  const { id, file, time, bytes, rdb, expected, source, durationsMs, sha256 } = manifest;
  const keys = Object.entries(expected.keys).map(
    ([db, count]) =>
      `${db}: ${count}${(expected.expires[db] ?? 0) > 0 ? ` (${expected.expires[db]} with a TTL)` : ""}`,
  );
  const rows: [string, string][] = [
    ["file", `${location}/${file}`],
    ["created", `${time} (${formatAge(now - Date.parse(time))} ago) in ${prettyMs(durationsMs.total)}`],
    [
      "size",
      `${formatBytes(bytes)}, ${formatBytes(rdb.bytes)} unpacked, ${manifest.compression}${manifest.encryption === null ? "" : ", encrypted with age"}`,
    ],
    [
      "source",
      `${source.node} (${source.isIsolated ? "isolated " : ""}${source.role}), Redis ${manifest.redisVersion ?? "unknown"}, epoch ${manifest.epoch ?? "-"}`,
    ],
    ["offset", `${expected.offset ?? "unknown"}, replication ID ${expected.replId ?? "unknown"}`],
    ["keys", keys.join(", ") || "none"],
    ["memory", `${formatBytes(manifest.memoryBytes)} used on the source node`],
    ["sha256", sha256],
    ["state", formatVerification(manifest, colors)],
  ];
  return [colors.bold(id), ...rows.map(([name, value]) => `  ${name.padEnd(7)} ${value}`), ""].join("\n");
}

/** Renders the table for `vedette backup prune`: why each backup is kept, or that it can be deleted. */
export function renderRetentionTable(
  decisions: readonly BackupKeepReasons[],
  location: string,
  now: number,
  colors: Colors,
  unreadable: readonly UnreadableManifest[] = [],
): string {
  if (decisions.length + unreadable.length === 0) return `no backups in ${location}`;
  const rows = decisions.map(({ backup, keepReasons }) => [
    ...buildBackupCells(backup, now).slice(0, 3),
    keepReasons.length === 0 ? colors.red("none (prunable)") : keepReasons.join(", "),
  ]);
  const columns = [...COLUMNS.slice(0, 3), "REASON TO KEEP"];
  return renderTable(columns, [...rows, ...buildUnreadableRows(unreadable, columns.length, colors)]).join(
    "\n",
  );
}

/**
 * Renders the notice that follows a deletion in a versioned bucket, where backups are only hidden by delete
 * markers. Returns an empty string if none was hidden.
 */
export function renderHiddenBackupsNotice(hidden: readonly BackupManifest[]): string {
  if (hidden.length === 0) return "";
  return [
    "",
    `hidden, not deleted: ${hidden.map(({ id }) => id).join(", ")}`,
    "The bucket has versioning, so it only added delete markers. To free the space, add a lifecycle rule that expires noncurrent versions.",
  ].join("\n");
}

/**
 * Renders the section of `vedette backup list` about other clusters' backups in the same store. Returns an
 * empty string if there are none.
 */
export function renderForeignBackupsSection(
  foreignBackups: readonly ForeignBackupGroup[],
  now: number,
): string {
  if (foreignBackups.length === 0) return "";
  return [
    "",
    "",
    renderForeignBackupsTable(foreignBackups, now),
    `This cluster never prunes these backups. Run ${formatAdvice(vedette`backup list --from-cluster NAME`)} to list them; ${formatAdvice(vedette`restore`)} takes the same option.`,
  ].join("\n");
}

/** Renders a table with one row for each other cluster that has backups in the store. */
export function renderForeignBackupsTable(
  foreignBackups: readonly ForeignBackupGroup[],
  now: number,
): string {
  const rows = foreignBackups.map(({ name, count, bytes, newest, origin }) => [
    name,
    String(count),
    formatBytes(bytes),
    `${newest.id} (${formatAge(now - newest.time)})`,
    origin === null ? "unknown" : `${origin.directory} on ${origin.host}`,
  ]);
  const columns = ["OTHER CLUSTER", alignRight("COUNT"), alignRight("SIZE"), "NEWEST", "ORIGIN"];
  return renderTable(columns, rows).join("\n");
}
