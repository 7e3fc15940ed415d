/** Matches the ID of a safety copy, such as `20250102-030405-copy-redis-master`, and captures its node. */
export const SAFETY_COPY_ID_PATTERN = /^\d{8}-\d{6}-copy-([^/]+)$/;

/** Matches the ID of the values that a key restore or an undo has replaced, such as `replaced-20260131-120003`. */
export const REPLACED_VALUES_ID_PATTERN = /^replaced-\d{8}-\d{6}(?:-\d+)?$/;
