/** Matches the ID of a safety copy, such as `20250102-030405-copy-redis-master`, and captures its node. */
export const SAFETY_COPY_ID_PATTERN = /^\d{8}-\d{6}-copy-([^/]+)$/;
