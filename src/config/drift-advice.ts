/**
 * Message for an access migration that only some nodes have applied. Undoing the edit at that point would
 * leave the nodes with different settings.
 */
export const PARTIAL_MIGRATION_MESSAGE =
  "some nodes have taken a change of addresses or `security`, and others not";

/** Message that identifies an address change as requiring a full restart. */
export const RESTART_REQUIRED_MESSAGE =
  "bind, announce and container addresses cannot change while the cluster runs";

/** The advice for a change that needs a full restart. */
export const APPLY_BY_RESTART_ADVICE =
  "vedette restart --all-at-once applies the change (reads and writes stop for some seconds); to keep what runs, undo the edit";

/** The advice for applying new access settings or addresses to a running cluster. */
export const APPLY_LIVE_ADVICE = "vedette up applies the change while clients go on";

/**
 * Returns the advice for a message that describes how the configured addresses or access settings differ from
 * the running cluster.
 */
export function getDriftAdvice(drift: string): string {
  if (drift.includes(RESTART_REQUIRED_MESSAGE)) return APPLY_BY_RESTART_ADVICE;
  return drift.includes(PARTIAL_MIGRATION_MESSAGE)
    ? "vedette up goes on with it"
    : `${APPLY_LIVE_ADVICE}; to keep what runs, undo the edit`;
}
