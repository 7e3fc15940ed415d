import { relative } from "node:path";
import prettyMs from "pretty-ms";
import { isBeforeFall } from "../../operations/backup/kept/falls.ts";
import { isFromFuture } from "../../operations/backup/kept/future.ts";
import type { Unread } from "../../operations/backup/kept/manifests.ts";
import type { Left } from "../../operations/backup/kept/owner.ts";
import type { Judged } from "../../operations/backup/kept/retention.ts";
import {
  totalOf,
  showKeys,
  type BackupManifest,
  type Verification,
} from "../../operations/backup/manifest.ts";
import { showBytes } from "../../topology/units.ts";
import type { Colours } from "./colours.ts";
import { table, right } from "./table.ts";
import { age } from "./text.ts";

/** `vedette backup`: where it is, what is in it, whether it is good. `place` as the user would type it. */
export function printBackup(manifest: BackupManifest, place: string, colours: Colours): string {
  const { id, file, bytes, rdb, source, durationsMs, expected, epoch } = manifest;
  const packed = bytes === rdb.bytes ? "" : ` (${showBytes(rdb.bytes)} unpacked)`;
  return [
    colours.bold(`${place}/${file}`),
    `  ${showKeys(expected.keys)}, ${showBytes(bytes)}${packed}, in ${prettyMs(durationsMs.total)}`,
    `  from ${source.node} (${source.role}) at offset ${expected.offset ?? "unknown"}, epoch ${epoch ?? "-"}; manifest ${id}.json`,
    `  ${verdict(manifest.verified, colours)}`,
    "",
  ].join("\n");
}

/** The verdict of the proof, as a sentence. */
function verdict(verified: Verification | null, colours: Colours): string {
  if (verified === null) return colours.yellow("not verified yet: vedette backup verify");
  if (!verified.ok) return colours.red(`NOT GOOD: ${verified.problems.join("; ")}`);
  const digest = verified.digest === null ? "" : ", and a full digest is stored";
  return colours.green(
    `good: loaded in ${prettyMs(verified.ms)}, with as many keys as its source; ${verified.samples} compared${digest}`,
  );
}

/** A directory the short way: from where the user is, unless that is longer. */
export function shortPath(dir: string, cwd: string): string {
  if (dir.includes("://")) return dir;
  const way = relative(cwd, dir);
  if (way === "") return ".";
  return way.startsWith("..") ? dir : way;
}

/** `vedette backup list`. */
export function printBackups(
  backups: readonly BackupManifest[],
  place: string,
  now: number,
  colours: Colours,
  unread: readonly Unread[] = [],
  hidden: ReadonlySet<string> = new Set(),
): string {
  if (backups.length + unread.length === 0) return `no backups in ${place}: vedette backup makes one`;
  const rows = backups.map((backup) => [
    ...cells(backup, now),
    state(backup, colours) + (hidden.has(backup.id) ? `, ${colours.yellow("hidden")}` : ""),
  ]);
  const columns = [...COLUMNS, "STATE"];
  return table(columns, [...rows, ...unreadRows(unread, columns.length, colours)]).join("\n");
}

/** Behind all others: when they are from nobody knows. */
function unreadRows(unread: readonly Unread[], width: number, colours: Colours): string[][] {
  const nothing = Array.from({ length: width - 2 }, () => "-");
  return unread.map(({ id, why }) => [id, ...nothing, `${colours.red("cannot be read")}: ${why}`]);
}

const COLUMNS = ["ID", right("AGE"), right("SIZE"), right("KEYS"), "FROM"];

function cells({ id, time, bytes, expected, source }: BackupManifest, now: number): string[] {
  return [
    id,
    isFromFuture(Date.parse(time), now) ? "future" : age(now - Date.parse(time)),
    showBytes(bytes),
    String(totalOf(expected.keys)),
    source.node,
  ];
}

function state(backup: BackupManifest, colours: Colours): string {
  const { verified, encryption, fall } = backup;
  const word =
    verified === null
      ? colours.yellow("not verified")
      : verified.ok
        ? colours.green("good")
        : colours.red("NOT GOOD");
  const more = [
    ...(encryption === null ? [] : ["encrypted"]),
    ...(isBeforeFall(backup) ? [`before a fall to ${fall?.keys ?? 0} keys`] : []),
  ];
  return [word, ...more].join(", ");
}

/** `vedette backup show ID`. */
export function printManifest(
  manifest: BackupManifest,
  place: string,
  now: number,
  colours: Colours,
): string {
  const { id, file, time, bytes, rdb, expected, source, durationsMs, sha256 } = manifest;
  const keys = Object.entries(expected.keys).map(
    ([db, count]) =>
      `${db}: ${count}${(expected.expires[db] ?? 0) > 0 ? ` (${expected.expires[db]} with a lifetime)` : ""}`,
  );
  const rows: [string, string][] = [
    ["file", `${place}/${file}`],
    ["made", `${time} (${age(now - Date.parse(time))} ago) in ${prettyMs(durationsMs.total)}`],
    [
      "size",
      `${showBytes(bytes)}, ${showBytes(rdb.bytes)} unpacked, ${manifest.compression}${manifest.encryption === null ? "" : ", encrypted with age"}`,
    ],
    [
      "source",
      `${source.node} (${source.role}), Redis ${manifest.redisVersion ?? "unknown"}, epoch ${manifest.epoch ?? "-"}`,
    ],
    ["offset", `${expected.offset ?? "unknown"} of history ${expected.replId ?? "unknown"}`],
    ["keys", keys.join(", ") || "none"],
    ["memory", `${showBytes(manifest.memoryBytes)} in use at the source`],
    ["sha256", sha256],
    ["state", verdict(manifest.verified, colours)],
  ];
  return [colours.bold(id), ...rows.map(([name, value]) => `  ${name.padEnd(7)} ${value}`), ""].join("\n");
}

/** `vedette backup prune`. */
export function printRetention(
  judged: readonly Judged[],
  place: string,
  now: number,
  colours: Colours,
  unread: readonly Unread[] = [],
): string {
  if (judged.length + unread.length === 0) return `no backups in ${place}`;
  const rows = judged.map(({ backup, kept }) => [
    ...cells(backup, now).slice(0, 3),
    kept.length === 0 ? colours.red("may go") : kept.join(", "),
  ]);
  const columns = [...COLUMNS.slice(0, 3), "STAYS AS"];
  return table(columns, [...rows, ...unreadRows(unread, columns.length, colours)]).join("\n");
}

/** Returns the lines that follow the result of a deletion in a versioned bucket; empty if no backup was hidden. */
export function printHidden(hidden: readonly BackupManifest[]): string {
  if (hidden.length === 0) return "";
  return [
    "",
    `hidden, not deleted: ${hidden.map(({ id }) => id).join(", ")}`,
    "The bucket has versioning, so it only added delete markers. To free the space, add a lifecycle rule that expires noncurrent versions.",
  ].join("\n");
}

/** The backups that other clusters have left in the same place, under `vedette backup list`; empty without any. */
export function printOthers(left: readonly Left[], now: number): string {
  if (left.length === 0) return "";
  return [
    "",
    "",
    printLeft(left, now),
    "Nothing of that is deleted from here. `vedette restore ID` takes one; `vedette backup adopt NAME` makes all of NAME this cluster's own.",
  ].join("\n");
}

export function printLeft(left: readonly Left[], now: number): string {
  const rows = left.map(({ name, count, bytes, newest, origin }) => [
    name,
    String(count),
    showBytes(bytes),
    `${newest.id} (${age(now - newest.time)})`,
    origin === null ? "made before backups said whose they are" : `${origin.directory} on ${origin.host}`,
  ]);
  const columns = ["OF ANOTHER CLUSTER", right("COUNT"), right("SIZE"), "NEWEST", "MADE IN"];
  return table(columns, rows).join("\n");
}
