import { toSuggestedAction, type Advice, type SuggestedAction } from "../base/remedy.ts";
import type { NodeId } from "../config/topology.ts";
import type { Severity } from "./finding-codes/finding-definition.ts";
import { FINDINGS, type AnyFindingCode, type FindingCode } from "./finding-codes/finding-table.ts";

/** A problem or recommendation that a check derived from the observed state of the cluster. */
export interface Finding<Code = FindingCode> extends SuggestedAction {
  /** The stable code of the [finding](docs/reference/findings.md). */
  code: Code;
  severity: Severity;
  /** The affected node, or null if the finding concerns the whole cluster. */
  node: NodeId | null;
  /** The observed state, and the expected state where that is not obvious. */
  message: string;
}

/** What a check says about a problem. `action` is how to fix it, as a command to run where possible. */
export interface FindingText {
  message: string;
  action: Advice;
}

/** Creates a finding with its fields in the order of the `--json` output. */
export function createFinding(
  code: FindingCode,
  severity: Severity,
  node: NodeId | null,
  { message, action }: FindingText,
): Finding {
  return { code, severity, node, message, ...toSuggestedAction(action) };
}

/** Returns true if no finding is a warning or an error. */
export function isHealthy(findings: readonly Pick<Finding, "severity">[]): boolean {
  return findings.every(({ severity }) => severity === "info");
}

const SEVERITY_RANK = { error: 0, warning: 1, info: 2 } as const;

/** Sorts findings by severity, errors first, and then by the rank of their code. */
export function compareBySeriousness(
  one: { code: AnyFindingCode; severity: Severity },
  other: typeof one,
): number {
  return (
    SEVERITY_RANK[one.severity] - SEVERITY_RANK[other.severity] ||
    FINDINGS[one.code].rank - FINDINGS[other.code].rank
  );
}
