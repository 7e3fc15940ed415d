// What a cluster knows about the clusters that have taken over its data. See docs/decisions/takeover.md.
import * as z from "zod";
import { advise, setting, vedette, type Advice } from "../../base/remedy.ts";
import { sanitizeRemoteText } from "../../base/remedy-schema.ts";
import { formatUtcTime } from "../../base/units.ts";
import type { StandbyRecord } from "../standby/standby-status.ts";

const timestamp = z.number().nonnegative().max(8.64e15);
const fullName = z.string().regex(/^\w[\w.-]{0,80}$/);

/** A file in the backup store with which a cluster announces that it continues the data of another one. Times are in Unix ms. */
export const Takeover = z.object({
  schema: z.literal(1),
  /** The full names of the two clusters. */
  source: fullName,
  successor: fullName,
  successorId: z.string().regex(/^[\w-]{1,64}$/),
  successorHost: z.string().overwrite(sanitizeRemoteText),
  at: timestamp,
  /** The end of the source's archive at that time. */
  sourceEnd: timestamp,
  /** The successor has the source's writes from before this time. Null if that is unknown. */
  continuedFrom: timestamp.nullable(),
});
export type Takeover = z.infer<typeof Takeover>;

/** The last takeover by this cluster. It ends every earlier takeover of this cluster. */
export const TakeoverClaim = Takeover.pick({ source: true, at: true, continuedFrom: true }).extend({
  /** The store that has the source's archive. */
  location: z.string(),
});
export type TakeoverClaim = z.infer<typeof TakeoverClaim>;

/** The result of the last reading of the takeover records that name this cluster as their source. */
export const TakeoverCheck = z.object({
  at: z.number(),
  /** The takeover that has replaced this cluster. Read it with `getReplacement`. */
  replacedBy: Takeover.nullable(),
  /** The takeovers whose successors run next to this cluster. */
  rivals: z.array(Takeover),
  /** One line for each unusable record. */
  problems: z.array(z.string().overwrite(sanitizeRemoteText)),
  /** The number of requests to the store. */
  requests: z.number(),
});
export type TakeoverCheck = z.infer<typeof TakeoverCheck>;

/** Returns true if this cluster has become the writable one again since a takeover. */
export function isSuperseded({ sourceEnd }: Takeover, claim: TakeoverClaim | null | undefined): boolean {
  return sourceEnd <= (claim?.at ?? -1);
}

/** Returns the takeover because of which the cluster must reject writes, or null. Only a completed conversion to a standby ends that. */
export function getReplacement({
  takeoverCheck,
  takeoverClaim,
  standbyRecord,
}: {
  takeoverCheck?: TakeoverCheck | null;
  takeoverClaim?: TakeoverClaim | null;
  standbyRecord?: Pick<StandbyRecord, "phase"> | null;
}): Takeover | null {
  const takeover = takeoverCheck?.replacedBy ?? null;
  return takeover === null || hasSourceData(standbyRecord) || isSuperseded(takeover, takeoverClaim)
    ? null
    : takeover;
}

/** Returns true from the end of a conversion to the end of the promotion. */
export function hasSourceData(record: Pick<StandbyRecord, "phase"> | null | undefined): boolean {
  return record != null && record.phase !== "converting" && record.phase !== "promoted";
}

/** Describes a takeover in one clause. */
export function describeTakeover({ successor, successorHost, at }: Takeover): string {
  return `${successor} (on ${successorHost}) took over this cluster's data at ${formatUtcTime(at)}`;
}

/** Returns the two ways forward for a replaced cluster. */
export function adviseOnReplacement({ successor }: Takeover): Advice {
  return advise`point the applications to ${successor}. To make this cluster its standby, set ${setting("standby.of", successor)} (with encrypted backups, also ${setting("backup.identityFile")}), and run ${vedette`down`} and ${vedette`up --replace-data`}. To use this cluster instead, without the writes that ${successor} has taken, stop that one and run ${vedette`promote --force`} here`;
}
