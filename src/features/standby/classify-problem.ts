import { describeError, findErrorInChain } from "../../base/errors.ts";
import type { StandbyProblemKind } from "../../cluster/standby/standby-status.ts";
import { WrongAgeKeyError } from "../../data/store/encoding/backup-encoding.ts";
import { isStoreError } from "../../data/store/backup-store.ts";
import { DamagedBackupError } from "../../data/store/checked-download.ts";
import { StandbyProblemError, type StandbyProblem } from "./standby-problem.ts";

/** Classifies an error of the feeder. */
export function toStandbyProblem(error: unknown): StandbyProblem {
  return { kind: classifyProblem(error), message: describeError(error) };
}

function classifyProblem(error: unknown): StandbyProblemKind {
  if (error instanceof StandbyProblemError) return error.kind;
  if (isStoreError(error)) return "store";
  if (findErrorInChain(error, WrongAgeKeyError) !== null) return "key";
  return error instanceof DamagedBackupError ? "damage" : "other";
}
