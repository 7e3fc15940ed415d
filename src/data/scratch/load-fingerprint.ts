import { createHash } from "node:crypto";
import { formatRelease, type Release } from "../../cluster/versions/version-compatibility.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import type { ExpectedContents } from "../catalog/backup-manifest.ts";

/**
 * Returns a hash of everything besides the file that decides the result of a verification. It detects changes, but
 * authenticates nothing: anyone who can write a manifest can compute it.
 *
 * @param settings the result of `selectDataLoadingSettings`. The arguments and settings of modules are omitted, because
 *   they may be secret.
 */
export function computeLoadFingerprint(
  server: Release,
  settings: readonly ConfLine[],
  { keys, expires, samples }: ExpectedContents,
): string {
  const lines = settings.flatMap(({ name, args }) => (name.includes(".") ? [] : [[name, args[0]]]));
  const digests = samples.map(({ key, digest }) => [key, digest]);
  const text = JSON.stringify([formatRelease(server), lines, keys, expires, digests]);
  return createHash("sha256").update(text).digest("hex");
}
