import { TakeoverCheck, TakeoverClaim } from "../cluster/recovery/takeover-status.ts";
import type { StateRecord } from "./cluster-store.ts";

/** If it is missing, the next check finds the same records in the store. */
export const TAKEOVER_CHECK_RECORD: StateRecord<TakeoverCheck> = {
  name: "run/takeover",
  scope: "host",
  ifDamaged: "rebuild",
  schema: TakeoverCheck,
  merge: (preferred, other) => (other.at > preferred.at ? other : preferred),
};

/** It matters only until the cluster has archived again, which also supersedes a takeover, and publishes the claim. */
export const TAKEOVER_CLAIM_RECORD: StateRecord<TakeoverClaim> = {
  name: "takeover-claim",
  scope: "cluster",
  ifDamaged: "rebuild",
  schema: TakeoverClaim,
};
