import { describeError } from "../../errors.ts";

/** One file of a support bundle. */
export interface BundleFile {
  /** Path within the bundle, with `/`. */
  name: string;
  /** For MANIFEST.json: what it holds. */
  what: string;
  content: string | Buffer;
  /** The content that was cut off or left out of the part, as a sentence. */
  cut?: string;
}

/** A part that could not be collected. That is an observation, never a failure. */
export interface MissingBundleFile {
  /** The file, or the folder, that it would have been. */
  part: string;
  why: string;
}

export interface CollectedFiles {
  parts: BundleFile[];
  missing: MissingBundleFile[];
}

export function createJsonBundleFile(name: string, description: string, value: unknown): BundleFile {
  return { name, what: description, content: `${JSON.stringify(value, null, 2)}\n` };
}

export function toCollectedFiles(...files: BundleFile[]): CollectedFiles {
  return { parts: files, missing: [] };
}

export function toMissingResult(path: string, reason: string): CollectedFiles {
  return { parts: [], missing: [{ part: path, why: reason }] };
}

/** The gathered parts; when gathering fails as a whole, why `part` is missing. */
export async function collectOrReportMissing(
  path: string,
  collect: () => Promise<CollectedFiles>,
): Promise<CollectedFiles> {
  try {
    return await collect();
  } catch (error) {
    return toMissingResult(path, describeError(error));
  }
}

export function mergeCollectedFiles(results: readonly CollectedFiles[]): CollectedFiles {
  return {
    parts: results.flatMap(({ parts: files }) => files),
    missing: results.flatMap(({ missing }) => missing),
  };
}

/** `vedette-support-mymaster-20261127T190500Z`: the folder within the archive, and its name before `.tar.gz`. */
export function formatBundleName(cluster: string, now: number): string {
  const timestamp = new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  return `vedette-support-${cluster.replaceAll(/[^A-Za-z0-9._-]/g, "_")}-${timestamp}`;
}
