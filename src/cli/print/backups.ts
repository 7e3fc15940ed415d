import prettyMs from "pretty-ms";
import { totalOf, type BackupManifest } from "../../operations/backup/manifest.ts";
import { isFromFuture } from "../../operations/backup/kept/future.ts";
import { isBeforeFall } from "../../operations/backup/kept/falls.ts";
import type { Unread } from "../../operations/backup/kept/manifests.ts";
import type { Judged } from "../../operations/backup/kept/retention.ts";
import { verdict } from "./backup.ts";
import type { Colours } from "./colours.ts";
import { age } from "./status.ts";
import { table, right } from "./table.ts";
import { showBytes } from "../../topology/units.ts";

/** `vedette backup list`. */
export function printBackups(
  backups: readonly BackupManifest[],
  place: string,
  now: number,
  colours: Colours,
  unread: readonly Unread[] = [],
): string {
  if (backups.length + unread.length === 0) return `no backups in ${place}: vedette backup makes one`;
  const rows = backups.map((backup) => [...cells(backup, now), state(backup, colours)]);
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
