import { VedetteError } from "../../base/errors.ts";
import type { StandbyProblemKind, StandbyProgress } from "../../cluster/standby/standby-status.ts";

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
