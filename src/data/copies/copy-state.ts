import type { CatalogedCopy } from "./copy-catalog.ts";

/** A safety copy, with the key count of each database if it has been loaded. */
export type VerifiedCopy = CatalogedCopy & { keys?: Record<string, number> };

/** Returns the state of a safety copy. Only one that has just been loaded is `verified`. */
export function getCopyState({
  damage,
  gaps,
  keys,
}: VerifiedCopy): "damaged" | "incomplete" | "verified" | "not-verified" {
  if (damage.length > 0) return "damaged";
  if (gaps.length > 0) return "incomplete";
  return keys === undefined ? "not-verified" : "verified";
}

/** A safety copy in `--json` output. */
export interface SafetyCopyJson {
  id: string;
  /** The node that has the files. */
  node: string;
  /** When the node's data was replaced. */
  time: string;
  expiresAt: string;
  format: VerifiedCopy["format"];
  bytes: number;
  /** Only `backup verify` reports `verified`. */
  state: ReturnType<typeof getCopyState>;
  /** Why the copy is damaged or incomplete. */
  problems: string[];
  /** Why it may have writes that the cluster lacks. */
  evidence: VerifiedCopy["evidence"];
  /** The key count by database, if `backup verify` has loaded the copy. */
  keys: Record<string, number> | null;
}

/** Converts a safety copy to its `--json` form. */
export function toSafetyCopyJson(copy: VerifiedCopy): SafetyCopyJson {
  const { id, node, createdAt, expiresAt, format, bytes, evidence, damage, gaps, keys = null } = copy;
  const times = { time: new Date(createdAt).toISOString(), expiresAt: new Date(expiresAt).toISOString() };
  return {
    id,
    node,
    ...times,
    format,
    bytes,
    state: getCopyState(copy),
    problems: [...damage, ...gaps],
    evidence,
    keys,
  };
}
