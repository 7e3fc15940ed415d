import type { Severity } from "../../../cluster/finding.ts";
import type { Diagnosis } from "../doctor/diagnosis.ts";

/**
 * Explains a finding code to an operator. The texts are plain sentences with `code spans` and no other
 * markup, because both the console and the reference page show them.
 */
export interface FindingDescription {
  /** The severities that the checks assign, the usual one first. `meaning` says when the others apply. */
  severities: readonly [Severity, ...Severity[]];
  meaning: string;
  /** What to do. NODE stands for the node in the finding. */
  action: string;
}

/** The descriptions of the codes that belong to one topic. */
export type FindingTopic = Partial<Record<Diagnosis["code"], FindingDescription>>;
