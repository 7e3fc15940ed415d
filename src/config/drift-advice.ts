import { advise, vedette } from "../base/remedy.ts";

/** The advice for changed addresses, authentication or TLS settings, which must change on all nodes together. */
export const APPLY_BY_RESTART_ADVICE = advise`run ${vedette`restart --all-at-once`} to apply the change (reads and writes stop for a few seconds), or undo the edit to keep the current settings`;
