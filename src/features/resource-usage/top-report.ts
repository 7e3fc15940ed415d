import type { JsonHeader } from "../../base/json-header.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { describeMissingMaster } from "../../cluster/cluster-view.ts";
import type { ActivityReport } from "../../cluster/resources/node-activity-report.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import type { ObservingContext } from "../../engine/context.ts";
import { KEY_CENSUS_DETAILS_RECORD, type PastKeyCensus } from "../../state/memory-records.ts";
import type { ActivitySampler } from "./activity/sample-activity.ts";
import { buildMemoryReport, type MemoryReport } from "./memory/memory-report.ts";

/** What `vedette top` and the console's memory page show. */
export interface TopReport {
  memory: MemoryReport;
  /** The kept censuses, oldest first. */
  history: PastKeyCensus[];
  /** Null if the node could not be measured, for the reason in `activityError`. */
  activity: ActivityReport | null;
  activityError: string | null;
}

/**
 * Reads the last key census, and measures a node's main thread and connections. It reads no key.
 * @param node by default, the master
 */
export async function collectTopReport(
  { topology, runtime }: ObservingContext,
  snapshot: Snapshot,
  sampler: ActivitySampler,
  node = snapshot.master?.node ?? null,
): Promise<TopReport> {
  const details = await runtime.store.read(KEY_CENSUS_DETAILS_RECORD);
  return {
    memory: buildMemoryReport(topology, snapshot, details?.largeKeys ?? []),
    history: details?.history ?? [],
    ...(await sampleActivity(sampler, snapshot, node)),
  };
}

async function sampleActivity(sampler: ActivitySampler, snapshot: Snapshot, node: NodeId | null) {
  if (node === null)
    return { activity: null, activityError: `the master is unknown: ${describeMissingMaster(snapshot)}` };
  try {
    return { activity: await sampler.sample(node), activityError: null };
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    return { activity: null, activityError: describeError(error) };
  }
}

/** The output of `vedette top --json`. */
export interface TopJson extends JsonHeader {
  memory: Omit<MemoryReport, "census"> & { census: CensusJson | null };
  /** What used the node's main thread and connections in the interval that ends at `time`. */
  activity: (Omit<ActivityReport, "time"> & { time: string }) | null;
  /** Why `activity` is null. */
  activityError: string | null;
}

interface CensusJson extends Omit<NonNullable<MemoryReport["census"]>, "time" | "baselineTime"> {
  time: string;
  /** The time of the census from which growth is measured. */
  baselineTime: string | null;
}

/** Returns the output of `vedette top --json`. */
export function toTopJson(cluster: string, { memory, activity, activityError }: TopReport): TopJson {
  const toIso = (time: number) => new Date(time).toISOString();
  const { census } = memory;
  return {
    schema: 1,
    cluster,
    memory: {
      ...memory,
      census: census && {
        ...census,
        time: toIso(census.time),
        baselineTime: census.baselineTime === null ? null : toIso(census.baselineTime),
      },
    },
    activity: activity && { ...activity, time: toIso(activity.time) },
    activityError,
  };
}
