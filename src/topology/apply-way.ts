/** Said of a change that some nodes have taken, and others not: undone half way it would leave them in two places. */
export const HALF_WAY = "some nodes have taken a change of addresses or `security`, and others not";

/** Marks an address change that needs a full restart. */
export const NOT_LIVE = "bind, announce and container addresses cannot change while the cluster runs";

/** The advice for a change that needs a full restart. */
export const APPLY_BY_RESTART =
  "vedette restart --all-at-once applies the change (reads and writes stop for some seconds); to keep what runs, undo the edit";

/** The hint on how to have a running cluster take another way in, or other addresses. */
export const APPLY_WAY = "vedette up applies the change while clients go on";

/** The advice for addresses, or a way in, that differ from what runs. */
export function wayOut(drift: string): string {
  if (drift.includes(NOT_LIVE)) return APPLY_BY_RESTART;
  return drift.includes(HALF_WAY)
    ? "vedette up goes on with it"
    : `${APPLY_WAY}; to keep what runs, undo the edit`;
}
