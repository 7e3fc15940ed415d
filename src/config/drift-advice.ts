import { advise, CONFIG_FILE, vedette } from "../base/remedy.ts";

/** The advice for changed addresses, authentication or TLS settings, which must change on all nodes together. */
export const APPLY_BY_RESTART_ADVICE = advise`run ${vedette`restart --all-at-once`} to apply the change (reads and writes stop for a few seconds), or undo the edit to keep the current settings`;

/** The advice for such a change during an interrupted restore, which blocks `restart --all-at-once`. */
export const UNDO_FOR_RESTORE_ADVICE = advise`undo the edit of ${CONFIG_FILE}, then run ${vedette`restore --resume`} to continue the restore, or ${vedette`restore --rollback`} to return to the previous data; you can repeat the edit afterward`;
