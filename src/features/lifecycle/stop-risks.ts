import { createRefusalError, UsageError, type VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";

/** The names that `down --accept` takes. */
export const STOP_RISKS = ["unarchived-writes", "lost-writes"] as const;
export type StopRisk = (typeof STOP_RISKS)[number];

/** What the caller has said about the risks of a stop. */
export interface StopConsent {
  accepted: readonly StopRisk[];
  /** True if systemd stops the cluster, as at a system shutdown. No risk then prevents the stop, and its waits are short. */
  isServiceStop: boolean;
}

export const NO_STOP_CONSENT: StopConsent = { accepted: [], isServiceStop: false };

/**
 * Derives the consent from the value of `--accept`, and from `SERVICE_RESULT`, which systemd sets only for the `ExecStop` and
 * `ExecStopPost` commands of a unit (systemd.exec(5)).
 *
 * @throws {UsageError} if `--accept` names another risk
 */
export function getStopConsent(accept: string | undefined, env: NodeJS.ProcessEnv): StopConsent {
  const accepted = (accept?.split(",") ?? []).map((given) => {
    const name = STOP_RISKS.find((each) => each === given.trim());
    if (name !== undefined) return name;
    throw new UsageError(`reading --accept ${given}: this command has no such risk`, {
      next: `use ${STOP_RISKS.join(" or ")}, or omit the option`,
    });
  });
  return { accepted, isServiceStop: env["SERVICE_RESULT"] !== undefined };
}

/** Returns true if the stop must continue despite the risk. */
export function canStopDespite({ accepted, isServiceStop }: StopConsent, risk: StopRisk): boolean {
  return isServiceStop || accepted.includes(risk);
}

/** Creates the refusal of a stop whose archive run has failed before the first change. */
export function createArchiveRefusal(cluster: string, failure: string): VedetteError {
  return createRefusalError(
    `stopping cluster ${cluster}: could not archive the last writes: ${failure}`,
    advise`fix the cause, and run ${vedette`down`} again; to stop although a standby or a restore would lack those writes, run ${vedette`down --accept unarchived-writes`}`,
  );
}
