import { isFindingCode } from "../../../cluster/finding-codes/finding-table.ts";
import type { FindingDismissal } from "../../../cluster/status/maintenance-status.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { UsageError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { DISMISSED_FINDINGS_RECORD } from "../../../state/state-records.ts";
import type { Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import type { Operation } from "../../../engine/operation.ts";

export interface DismissFindingRequest {
  code: string;
  /** The reason for suppressing the finding. Null removes the suppression. */
  reason: string | null;
  by: string;
}

/** The suppressed informational findings, by code. */
export interface DismissFindingResult {
  dismissed: Record<string, FindingDismissal>;
}

/** The result of `vedette dismiss --json`. */
export interface DismissedFindingsJson {
  /** All suppressed findings, by code. */
  dismissed: Record<string, Omit<FindingDismissal, "at"> & { at: string }>;
}

/**
 * Suppresses a known, intentional informational finding in `status` and `doctor`. The finding is still
 * reported if it becomes a warning.
 */
export const dismissFindingOperation: Operation<
  DismissFindingRequest,
  object,
  DismissFindingResult,
  Context,
  DismissedFindingsJson
> = {
  propose: async (ctx, { code, reason }) => {
    const activity = `dismissing ${code}`;
    if (!isFindingCode(code))
      throw new UsageError(`${activity}: unknown finding code`, {
        next: advise`run ${vedette`doctor`} to see the finding codes (shown in uppercase); for an incident, run ${vedette`acknowledge ID --reason TEXT`}`,
      });
    if (reason === "")
      throw new UsageError(
        `${activity}: --reason is required, so that other operators know why the finding is suppressed`,
        {
          next: advise`run ${vedette`dismiss ${code} --reason TEXT`}`,
        },
      );
    const currentFindings = reason === null ? [] : evaluateFindings(ctx.topology, await observeCluster(ctx));
    const severeFinding = currentFindings.find(
      (finding) => finding.code === code && finding.severity !== "info",
    );
    if (severeFinding !== undefined)
      throw new VedetteError(
        `${activity}: only informational findings can be dismissed, and this one has severity "${severeFinding.severity}"; fix the problem instead`,
        {
          next: severeFinding.remedy,
        },
      );
    return { plan: {}, question: null };
  },
  run: async (ctx, { code, reason, by }) => {
    await ctx.runtime.store.update(DISMISSED_FINDINGS_RECORD, (before) => {
      const { [code]: _, ...others } = before ?? {};
      return reason === null ? others : { ...others, [code]: { reason, by, at: ctx.clock.now() } };
    });
    return { dismissed: await readDismissedFindings(ctx) };
  },
  toJson: ({ dismissed }) => ({ dismissed: toDismissedFindingsJson(dismissed) }),
};

/** Converts the suppressed findings to their JSON output form, with times in ISO 8601 (UTC). */
export function toDismissedFindingsJson(
  dismissed: Readonly<Record<string, FindingDismissal>>,
): DismissedFindingsJson["dismissed"] {
  return Object.fromEntries(
    Object.entries(dismissed).map(([code, each]) => [code, { ...each, at: new Date(each.at).toISOString() }]),
  );
}

/** Returns the suppressed findings, by code. */
export async function readDismissedFindings({ runtime }: Context): Promise<Record<string, FindingDismissal>> {
  return (await runtime.store.read(DISMISSED_FINDINGS_RECORD)) ?? {};
}
