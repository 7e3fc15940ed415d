import * as z from "zod";
import { advise, vedette } from "../base/remedy.ts";
import {
  STANDBY_PROBLEM_KINDS,
  type StandbyProgress,
  type StandbyRecord,
} from "../cluster/standby/standby-status.ts";
import type { StateRecord } from "./cluster-store.ts";

const timeSchema = z.number().nullable();

/** Whether the cluster is a standby, or was promoted from one. */
export const STANDBY_RECORD: StateRecord<StandbyRecord> = {
  name: "standby",
  scope: "cluster",
  schema: z.object({
    of: z.string(),
    source: z.string(),
    phase: z.enum(["converting", "following", "detaching", "starting", "promoted"]),
    promotion: z
      .object({ node: z.string(), epoch: z.number(), completeUntil: timeSchema, lastWriteAt: timeSchema })
      .optional(),
  }),
  ifDamaged: {
    description: "whether the cluster is a standby",
    next: advise`delete that file; if the cluster was promoted, also remove the standby section from its configuration; then run ${vedette`up`}`,
  },
};

/** The feeder's last report. It has its own folder, because Kubernetes would otherwise copy each one to a ConfigMap. */
export const STANDBY_PROGRESS_RECORD: StateRecord<StandbyProgress> = {
  name: "standby/progress",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    at: z.number(),
    archive: z
      .object({
        mark: z.string(),
        until: z.number(),
        changedAt: z.number(),
        intervalMs: z.number(),
        maxMemoryBytes: z.number().optional(),
        evictionPolicy: z.string().optional(),
        maxBacklogBytes: z.number().optional(),
        isFinal: z.boolean(),
      })
      .nullable(),
    fedNode: z.string().nullable(),
    positions: z.record(
      z.string(),
      z.object({
        replId: z.string(),
        offset: z.number(),
        completeUntil: z.number(),
        lastWriteAt: timeSchema,
      }),
    ),
    completeUntil: timeSchema,
    isCaughtUp: z.boolean(),
    isReloading: z.boolean(),
    problem: z.object({ kind: z.enum(STANDBY_PROBLEM_KINDS), message: z.string() }).nullable(),
    credentials: z
      .object({ differing: z.array(z.string()), wereSame: z.boolean(), error: z.string().optional() })
      .optional(),
    damagedKeys: z.array(z.string()).optional(),
  }),
  merge: (preferred, other) => (other.at > preferred.at ? other : preferred),
};
