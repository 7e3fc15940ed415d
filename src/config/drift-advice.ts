import { advise, APPLY_CONFIG, vedette, type Advice } from "../base/remedy.ts";

/**
 * Message for an access migration that only some nodes have applied. Undoing the edit at that point would
 * leave the nodes with different settings.
 */
export const PARTIAL_ACCESS_MIGRATION_MESSAGE =
  "only some nodes have applied a change to the addresses or `security`";

/** Message that identifies an address change as requiring a full restart. */
export const RESTART_REQUIRED_MESSAGE =
  "bind, announce and container addresses cannot be changed while the cluster is running";

/** The advice for a change that needs a full restart. */
export const APPLY_BY_RESTART_ADVICE = advise`run ${vedette`restart --all-at-once`} to apply the change (reads and writes stop for a few seconds), or undo the edit to keep the current settings`;

/** The advice for applying new access settings or addresses to a running cluster. */
export const APPLY_LIVE_ADVICE = advise`run ${APPLY_CONFIG} to apply the change without downtime`;

/**
 * Returns the advice for a message that describes how the configured addresses or access settings differ from
 * the running cluster.
 */
export function getAddressOrAccessDriftAdvice(drift: string): Advice {
  if (drift.includes(RESTART_REQUIRED_MESSAGE)) return APPLY_BY_RESTART_ADVICE;
  return drift.includes(PARTIAL_ACCESS_MIGRATION_MESSAGE)
    ? advise`run ${APPLY_CONFIG} to finish applying the change`
    : advise`${APPLY_LIVE_ADVICE}, or undo the edit to keep the current settings`;
}
