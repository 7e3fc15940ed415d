import * as z from "zod";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import type { DesiredNodeState } from "../runtime.ts";
import { getLockHolder } from "./claims.ts";
import { readJson, replaceJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import type { ReplicationPositions } from "../records.ts";

/** Under this name the steward notes what is wrong with itself. */
export const SUPERVISOR_RECORD_KEY = "steward";

/** The steward's record of nodes it restarts: read by whoever looks at the cluster. */
const RestartState = z.record(
  z.string(),
  // `gaveUp`: it ends again and again; it is tried again at `nextTryAt` (wall clock ms), null while it runs.
  z.looseObject({ gaveUp: z.boolean(), reason: z.string().nullable(), nextTryAt: z.number().nullish() }),
);
export type RestartState = z.infer<typeof RestartState>;

/** The part of that record that a look at a process reports. */
export function getCrashLoopStatus(
  state: RestartState[string] | undefined,
  pid: number | null,
): Pick<NodeProcess, "gaveUp" | "failing"> {
  if (state?.gaveUp !== true) return { gaveUp: false };
  const failing = { why: state.reason ?? "nobody knows why", nextTryAt: state.nextTryAt ?? null };
  return { gaveUp: pid === null, failing };
}

/** Which nodes are meant to be up. One that an operation has stopped for as long as it lasts is again when that was killed. */
export function readDesiredState(paths: StatePaths): Record<NodeId, boolean> {
  const operation = getLockHolder(paths.lockDir("operation"))?.token;
  const entries = Object.entries(readStoredDesiredState(paths));
  return Object.fromEntries(
    entries.map(([id, desired]) => [id, typeof desired === "number" ? desired !== operation : desired]),
  );
}

/** Notes wishes; those for other nodes stay. */
export function updateDesiredState(
  paths: StatePaths,
  updates: Partial<Record<NodeId, DesiredNodeState>>,
): void {
  const { token = true } = getLockHolder(paths.lockDir("operation")) ?? {};
  const entries = Object.entries(updates).map(([id, desired]) => [
    id,
    desired === "down-for-now" ? token : desired,
  ]);
  replaceJson(paths.desiredState, { ...readStoredDesiredState(paths), ...Object.fromEntries(entries) });
}

/** A number is the token of the operation's lease for whose time the node is meant to be down. */
const desiredStateSchema = z.record(z.string(), z.union([z.boolean(), z.number()]));

function readStoredDesiredState(paths: StatePaths): z.infer<typeof desiredStateSchema> {
  return desiredStateSchema.safeParse(readJson(paths.desiredState) ?? {}).data ?? {};
}

export function readRestartState(paths: StatePaths): RestartState {
  // Mostly there is none, and a complaint about that costs more than the look.
  return RestartState.safeParse(readJson(paths.restartState) ?? {}).data ?? {};
}

/** Drops what the steward noted of a node: whoever starts it begins anew. */
export function clearRestartState(node: NodeId, paths: StatePaths): void {
  const { [node]: dropped, ...rest } = readRestartState(paths);
  if (dropped !== undefined) replaceJson(paths.restartState, rest);
}

/** The steward's notes of every node's data while it ran, or null. */
export function readReplicationPositions(paths: StatePaths): ReplicationPositions | null {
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
