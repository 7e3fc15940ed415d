import * as z from "zod";
import type { Positions } from "../records.ts";
import { readJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";

/** The steward's notes of every node's data while it ran, or null. */
export function readPositions(paths: StatePaths): Positions | null {
  const value = readJson(paths.positions);
  return isPositions(value) ? value : null;
}

const Noted = z.object({ nodes: z.object({}), epoch: z.number(), master: z.string().nullable() });

function isPositions(value: unknown): value is Positions {
  return Noted.safeParse(value).success;
}
