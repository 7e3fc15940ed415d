import type { Violation } from "./write-rules.ts";

/** A defect of Vedette that the harness finds, and that is not fixed yet. */
export interface KnownDefect {
  /** The smallest input that shows it. */
  input: string;
  rule: Violation["rule"];
  /** Matches the details of its violations, and as few others as possible. */
  detail: RegExp;
}

/**
 * The expected failures. A trial counts their violations, and continues. Each has a trial in
 * test/integration/workload/ that fails once the defect is gone, so remove the entry together with the defect.
 */
export const KNOWN_DEFECTS = {
  "expired-keys": {
    input: "the master stalls until it is replaced, and keys expire meanwhile",
    rule: "false-incident",
    detail: /^lost-writes .*\[(DEL|UNLINK) session\]$/,
  },
  "ahead-by-offset": {
    input:
      "a master without a complete AOF is replaced, and only expirations or Sentinel's messages have raised its offset",
    rule: "false-incident",
    detail: /^lost-writes \S+ the old master was at least .* ahead in the failover /,
  },
  "deletions-before-resync": {
    input: "after a clean restart, clients delete keys before the replicas have resynchronized",
    rule: "false-incident",
    detail: /^lost-writes .* more keys? than the master that replaced its data/,
  },
  "incident-per-copy": {
    input: "the master loses its disk, and only a replica that cannot be promoted has its last writes",
    rule: "duplicate-incident",
    detail: /^1 events have 2 incidents: (?=.*lost-writes \S+-copy-)(?=.*possible-loss \S+-epoch-)/,
  },
} as const satisfies Record<string, KnownDefect>;

export type KnownDefectName = keyof typeof KNOWN_DEFECTS;

/** Returns the known defect that explains a violation, or null. */
export function findKnownDefect({ rule, detail }: Violation): KnownDefectName | null {
  const names = Object.keys(KNOWN_DEFECTS) as KnownDefectName[];
  return (
    names.find((name) => KNOWN_DEFECTS[name].rule === rule && KNOWN_DEFECTS[name].detail.test(detail)) ?? null
  );
}
