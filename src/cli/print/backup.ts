import { relative } from "node:path";
import prettyMs from "pretty-ms";
import { totalOf, type BackupManifest, type Verification } from "../../operations/backup/manifest.ts";
import type { Colours } from "./colours.ts";
import { showBytes } from "../../topology/units.ts";

/** `vedette backup`: where it is, what is in it, whether it is good. `place` as the user would type it. */
export function printBackup(manifest: BackupManifest, place: string, colours: Colours): string {
  const { id, file, bytes, rdb, source, durationsMs, expected, epoch } = manifest;
  const packed = bytes === rdb.bytes ? "" : ` (${showBytes(rdb.bytes)} unpacked)`;
  const keys = totalOf(expected.keys);
  return [
    colours.bold(`${place}/${file}`),
    `  ${keys} ${keys === 1 ? "key" : "keys"}, ${showBytes(bytes)}${packed}, in ${prettyMs(durationsMs.total)}`,
    `  from ${source.node} (${source.role}) at offset ${expected.offset ?? "unknown"}, epoch ${epoch ?? "-"}; manifest ${id}.json`,
    `  ${verdict(manifest.verified, colours)}`,
    "",
  ].join("\n");
}

/** What the proof said, as a sentence. */
export function verdict(verified: Verification | null, colours: Colours): string {
  if (verified === null) return colours.yellow("not verified yet: vedette backup verify");
  if (!verified.ok) return colours.red(`NOT GOOD: ${verified.problems.join("; ")}`);
  const digest = verified.digest === null ? "" : ", and the digest of all was taken";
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
