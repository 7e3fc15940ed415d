/** Said of a change that some nodes have taken, and others not: undone half way it would leave them in two places. */
export const PARTIAL_MIGRATION_MESSAGE =
  "some nodes have taken a change of addresses or `security`, and others not";

/** Marks an address change that needs a full restart. */
export const RESTART_REQUIRED_MESSAGE =
  "bind, announce and container addresses cannot change while the cluster runs";

/** The advice for a change that needs a full restart. */
export const APPLY_BY_RESTART_ADVICE =
  "vedette restart --all-at-once applies the change (reads and writes stop for some seconds); to keep what runs, undo the edit";

/** The hint on how to have a running cluster take another way in, or other addresses. */
export const APPLY_LIVE_ADVICE = "vedette up applies the change while clients go on";

/** The advice for addresses, or a way in, that differ from what runs. */
export function getDriftAdvice(drift: string): string {
  if (drift.includes(RESTART_REQUIRED_MESSAGE)) return APPLY_BY_RESTART_ADVICE;
  return drift.includes(PARTIAL_MIGRATION_MESSAGE)
    ? "vedette up goes on with it"
    : `${APPLY_LIVE_ADVICE}; to keep what runs, undo the edit`;
}
