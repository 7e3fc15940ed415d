import * as z from "zod";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Wanted } from "../runtime.ts";
import { currentClaim } from "./claims.ts";
import { readJson, replaceJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import type { Positions } from "../records.ts";

/** Under this name the steward notes what is wrong with itself. */
export const STEWARD = "steward";

/** The steward's record of nodes it restarts: read by whoever looks at the cluster. */
const Supervision = z.record(
  z.string(),
  // `gaveUp`: it ends again and again; it is tried again at `nextTryAt` (wall clock ms), null while it runs.
  z.looseObject({ gaveUp: z.boolean(), reason: z.string().nullable(), nextTryAt: z.number().nullish() }),
);
export type Supervision = z.infer<typeof Supervision>;

/** The part of that record that a look at a process reports. */
export function failingIn(
  noted: Supervision[string] | undefined,
  pid: number | null,
): Pick<NodeProcess, "gaveUp" | "failing"> {
  if (noted?.gaveUp !== true) return { gaveUp: false };
  const failing = { why: noted.reason ?? "nobody knows why", nextTryAt: noted.nextTryAt ?? null };
  return { gaveUp: pid === null, failing };
}

/** Which nodes are meant to be up. One that an operation has stopped for as long as it lasts is again when that was killed. */
export function readWanted(paths: StatePaths): Record<NodeId, boolean> {
  const operation = currentClaim(paths.claims("operation"))?.token;
  const wishes = Object.entries(readWishes(paths));
  return Object.fromEntries(
    wishes.map(([id, wish]) => [id, typeof wish === "number" ? wish !== operation : wish]),
  );
}

/** Notes wishes; those for other nodes stay. */
export function noteWishes(paths: StatePaths, wishes: Partial<Record<NodeId, Wanted>>): void {
  const { token = true } = currentClaim(paths.claims("operation")) ?? {};
  const noted = Object.entries(wishes).map(([id, wish]) => [id, wish === "down-for-now" ? token : wish]);
  replaceJson(paths.wanted, { ...readWishes(paths), ...Object.fromEntries(noted) });
}

/** A number is the token of the operation's lease for whose time the node is meant to be down. */
const Wishes = z.record(z.string(), z.union([z.boolean(), z.number()]));

function readWishes(paths: StatePaths): z.infer<typeof Wishes> {
  return Wishes.safeParse(readJson(paths.wanted) ?? {}).data ?? {};
}

export function readSupervision(paths: StatePaths): Supervision {
  // Mostly there is none, and a complaint about that costs more than the look.
  return Supervision.safeParse(readJson(paths.supervision) ?? {}).data ?? {};
}

/** Drops what the steward noted of a node: whoever starts it begins anew. */
export function forgetNote(node: NodeId, paths: StatePaths): void {
  const { [node]: dropped, ...rest } = readSupervision(paths);
  if (dropped !== undefined) replaceJson(paths.supervision, rest);
}

/** The steward's notes of every node's data while it ran, or null. */
export function readPositions(paths: StatePaths): Positions | null {
  const value = readJson(paths.positions);
  return isPositions(value) ? value : null;
}

const Noted = z.object({ nodes: z.object({}), epoch: z.number(), master: z.string().nullable() });

function isPositions(value: unknown): value is Positions {
  return Noted.safeParse(value).success;
}
