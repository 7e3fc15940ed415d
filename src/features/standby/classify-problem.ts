import { describeError, findErrorInChain } from "../../base/errors.ts";
import type { StandbyProblemKind } from "../../cluster/standby-status.ts";
import { WrongAgeKeyError } from "../backup/encoding/backup-encoding.ts";
import { isStoreError } from "../backup/store/backup-store.ts";
import { DamagedBackupError } from "../backup/verification/fetch-rdb.ts";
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
