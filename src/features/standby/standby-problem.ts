import { describeError, findErrorInChain, VedetteError } from "../../base/errors.ts";
import type { StandbyProblemKind, StandbyProgress } from "../../cluster/standby-status.ts";
import { WrongAgeKeyError } from "../backup/encoding/backup-encoding.ts";
import { isStoreError } from "../backup/store/backup-store.ts";
import { DamagedBackupError } from "../backup/verification/fetch-rdb.ts";

export type StandbyProblem = NonNullable<StandbyProgress["problem"]>;

/** Stops the standby for a known reason. */
export class StandbyProblemError extends VedetteError {
  constructor(
    readonly kind: StandbyProblemKind,
    message: string,
  ) {
    super(message);
  }
}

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
