import * as z from "zod";
import type { NodeProcess } from "../../../cluster/snapshot.ts";
import type { NodeId } from "../../../config/topology.ts";
import type { DesiredNodeState } from "../../runtime.ts";
import { getLockHolder } from "../../../state/file-locks.ts";
import { readJson, replaceJson } from "../../../state/state-files.ts";
import type { StatePaths } from "../../../state/state-paths.ts";
import type { ReplicationPositions } from "../../interface/node-records.ts";
import { DESIRED_STATE_RECORD } from "../../../state/state-records.ts";

/** The key under which the supervisor records its own problems. */
export const SUPERVISOR_OWN_PROBLEMS_KEY = "supervisor";

/** Why the supervisor cannot serve its metrics on an address. */
export interface MetricsListenError {
  message: string;
  /** True if the address is not one of this host. */
  isBindMissing: boolean;
}

/** The supervisor's restart state per node, read by every observation of the cluster. */
const RestartState = z.record(
  z.string(),
  // `isCrashLooping`: the node is crash-looping. `nextRetryAt`: the time of the next restart (Unix time in ms), null
  // while it runs.
  z.looseObject({
    isCrashLooping: z.boolean(),
    reason: z.string().nullable(),
    nextRetryAt: z.number().nullish(),
    isBindMissing: z.boolean().optional(),
  }),
);
export type RestartState = z.infer<typeof RestartState>;

/** Converts a node's restart state into the crash-loop fields of its process status. */
export function getCrashLoopStatus(
  state: RestartState[string] | undefined,
  pid: number | null,
): Pick<NodeProcess, "isInBackoff" | "crashLoop"> {
  if (state?.isCrashLooping !== true) return { isInBackoff: false };
  const failing = { reason: state.reason ?? "unknown reason", nextRetryAt: state.nextRetryAt ?? null };
  return { isInBackoff: pid === null, crashLoop: failing };
}

/**
 * Returns which nodes should be running. A node stopped for the duration of an operation should run again
 * once that operation ends, even if it was killed.
 */
export function readDesiredState(paths: StatePaths): Record<NodeId, boolean> {
  const operation = getLockHolder(paths.lockDir("operation"))?.token;
  const entries = Object.entries(readStoredDesiredState(paths));
  return Object.fromEntries(
    entries.map(([id, desired]) => [id, typeof desired === "number" ? desired !== operation : desired]),
  );
}

/** Updates the desired state of the given nodes and leaves other nodes unchanged. */
export function updateDesiredState(
  paths: StatePaths,
  updates: Partial<Record<NodeId, DesiredNodeState>>,
): void {
  const { token = true } = getLockHolder(paths.lockDir("operation")) ?? {};
  const entries = Object.entries(updates).map(([id, desired]) => [
    id,
    desired === "temporarily-down" ? token : desired,
  ]);
  replaceJson(paths.desiredState, { ...readStoredDesiredState(paths), ...Object.fromEntries(entries) });
}

function readStoredDesiredState(paths: StatePaths): Record<NodeId, boolean | number> {
  return DESIRED_STATE_RECORD.schema.safeParse(readJson(paths.desiredState) ?? {}).data ?? {};
}

/** Reads the supervisor's restart state. Returns an empty object if the file is missing or invalid. */
export function readRestartState(paths: StatePaths): RestartState {
  // The file is usually absent; default to `{}` because a validation error costs more than the read.
  return RestartState.safeParse(readJson(paths.restartState) ?? {}).data ?? {};
}

/** Deletes a node's restart state, so that its next start begins without a failure history. */
export function clearRestartState(node: NodeId, paths: StatePaths): void {
  const { [node]: dropped, ...rest } = readRestartState(paths);
  if (dropped !== undefined) replaceJson(paths.restartState, rest);
}

/** Reads the replication positions that the supervisor recorded while the nodes were running, or null. */
export function readRecordedPositions(paths: StatePaths): ReplicationPositions | null {
  const value = readJson(paths.positions);
  return isPositions(value) ? value : null;
}

const minimalPositionsSchema = z.object({
  nodes: z.object({}),
  epoch: z.number(),
  master: z.string().nullable(),
});

function isPositions(value: unknown): value is ReplicationPositions {
  return minimalPositionsSchema.safeParse(value).success;
}
