import { explain } from "../../errors.ts";

/** One file of a support bundle. */
export interface Part {
  /** Path within the bundle, with `/`. */
  name: string;
  /** For MANIFEST.json: what it holds. */
  what: string;
  content: string | Buffer;
  /** The content that was cut off or left out of the part, as a sentence. */
  cut?: string;
}

/** A part that could not be collected. That is an observation, never a failure. */
export interface Missing {
  /** The file, or the folder, that it would have been. */
  part: string;
  why: string;
}

export interface Gathered {
  parts: Part[];
  missing: Missing[];
}

export function jsonPart(name: string, what: string, value: unknown): Part {
  return { name, what, content: `${JSON.stringify(value, null, 2)}\n` };
}

export function only(...parts: Part[]): Gathered {
  return { parts, missing: [] };
}

export function lacking(part: string, why: string): Gathered {
  return { parts: [], missing: [{ part, why }] };
}

/** The gathered parts; when gathering fails as a whole, why `part` is missing. */
export async function orLacking(part: string, gather: () => Promise<Gathered>): Promise<Gathered> {
  try {
    return await gather();
  } catch (error) {
    return lacking(part, explain(error));
  }
}

export function joined(all: readonly Gathered[]): Gathered {
  return { parts: all.flatMap(({ parts }) => parts), missing: all.flatMap(({ missing }) => missing) };
}

/** `vedette-support-mymaster-20261127T190500Z`: the folder within the archive, and its name before `.tar.gz`. */
export function bundleName(cluster: string, now: number): string {
  const stamp = new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  return `vedette-support-${cluster.replaceAll(/[^A-Za-z0-9._-]/g, "_")}-${stamp}`;
}
