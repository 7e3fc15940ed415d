import { describeError } from "../../../base/errors.ts";

/** One file of a support bundle. */
export interface SupportBundleFile {
  /** The path within the bundle, with `/` as the separator. */
  name: string;
  /** Describes the file's content in `MANIFEST.json`. */
  description: string;
  content: string | Buffer;
  /** Describes the content that was truncated or omitted, if any. */
  omitted?: string;
}

/**
 * A file or directory that could not be collected, with the path that it would have had. It is listed in the manifest
 * and does not cause the bundle to fail.
 */
export interface MissingSupportBundleFile {
  path: string;
  reason: string;
}

export interface CollectedBundleFiles {
  files: SupportBundleFile[];
  missing: MissingSupportBundleFile[];
}

/** Creates a bundle file that contains `value` as indented JSON. */
export function createJsonBundleFile(name: string, description: string, value: unknown): SupportBundleFile {
  return { name, description, content: `${JSON.stringify(value, null, 2)}\n` };
}

/** Returns a collection result with the given bundle files and nothing missing. */
export function toCollectedBundleFiles(...files: SupportBundleFile[]): CollectedBundleFiles {
  return { files, missing: [] };
}

/** Returns a collection result that has no files and reports one path as missing. */
export function toMissingBundleFileResult(path: string, reason: string): CollectedBundleFiles {
  return { files: [], missing: [{ path, reason }] };
}

/**
 * Runs a collector of bundle files. If it throws, reports the given path as missing, with the error as the
 * reason.
 */
export async function collectOrReportMissing(
  path: string,
  collect: () => Promise<CollectedBundleFiles>,
): Promise<CollectedBundleFiles> {
  try {
    return await collect();
  } catch (error) {
    return toMissingBundleFileResult(path, describeError(error));
  }
}

/** Merges several collection results into one, preserving their order. */
export function mergeCollectedBundleFiles(results: readonly CollectedBundleFiles[]): CollectedBundleFiles {
  return { files: results.flatMap(({ files }) => files), missing: results.flatMap(({ missing }) => missing) };
}

/**
 * Returns a name such as `vedette-support-mymaster-20261127T190500Z`, used for the archive (before `.tar.gz`)
 * and its top-level directory.
 */
export function formatBundleName(cluster: string, now: number): string {
  const timestamp = new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  return `vedette-support-${cluster.replaceAll(/[^A-Za-z0-9._-]/g, "_")}-${timestamp}`;
}
