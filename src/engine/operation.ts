import { createRefusalError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import type { Context } from "./context.ts";

/** A prompt that the user must confirm before an operation runs. */
export interface ConfirmationPrompt {
  text: string;
  /**
   * With `name`, the user must type the cluster name. `name-interactive` also does not accept `--yes`.
   *
   * `name` is for irreversible operations, and `name-interactive` for cases that a flag in a script cannot decide.
   */
  answer: "yes" | "name" | "name-interactive";
}

/**
 * What an operation would do if it ran now. `plan` is plain data that any interface can display or serialize.
 */
export interface Proposal<Plan> {
  plan: Plan;
  /** The confirmation prompt. Null if the operation causes no loss and needs no confirmation. */
  question: ConfirmationPrompt | null;
}

/** The areas that an operation can affect. */
export const IMPACT_AREAS = ["writes", "connections", "data", "failover", "configuration"] as const;

/** One expected effect of an operation on the cluster's clients. */
export interface Impact {
  area: (typeof IMPACT_AREAS)[number];
  /** `destructive` if writes fail or data can be lost. */
  severity: "disruptive" | "destructive";
  /**
   * A description of the effect.
   *
   * It starts in lowercase and has no final period. `assertImpactsConfirmed` compares it, so apart from quantities it
   * must not change while the cluster is stable.
   */
  text: string;
}

/** Creates an impact that clients can notice, but that causes neither a write outage nor data loss. */
export function createDisruptiveImpact(area: Impact["area"], text: string): Impact {
  return { area, severity: "disruptive", text };
}

/** Creates an impact that causes a write outage or can lose data. */
export function createDestructiveImpact(area: Impact["area"], text: string): Impact {
  return { area, severity: "destructive", text };
}

/** A plan as a user reviews it. An operation without impacts is harmless. */
export interface OperationPreview {
  /** The steps as text, in order. */
  steps: string[];
  /** The expected effects on clients. Empty for a harmless plan. */
  impacts: Impact[];
}

/**
 * A cluster operation as offered by every interface (CLI, console, library): `propose` returns the plan and
 * the confirmation prompt, and `run` executes it.
 *
 * The operation defines the prompt, so that no interface can omit it. `On` is the context type, which is
 * narrower for operations that cannot reach any node.
 */
export interface Operation<
  Request,
  Plan extends object,
  Result extends object,
  On = Context,
  Json extends object = Result,
> {
  /**
   * Plans the operation without changing anything. Throws with the reason if it is currently not allowed.
   * @param isShown true if the plan will be displayed. If false, an operation without a prompt may return an
   *   empty plan.
   */
  propose: (ctx: On, request: Request, isShown: boolean) => Promise<Proposal<Plan>>;
  /**
   * Describes the steps of a plan, and the impacts that it would have on the cluster in its current state.
   * Changes nothing. An operation needs it to be offered in the console.
   */
  preview?: (ctx: On, request: Request, plan: Plan) => Promise<OperationPreview>;
  /**
   * Executes the plan that the user confirmed.
   *
   * Throws before changing anything if the cluster has changed so that the plan would affect something else,
   * such as a master instead of a replica, or different data. Steps that only lead to the confirmed outcome
   * may be planned again, as `up` and `down` do.
   */
  run: (ctx: On, request: Request, plan: Plan, signal: AbortSignal) => Promise<Result>;
  /** Converts a result to its `--json` form. If omitted, the result itself is used. */
  toJson?: (result: Result) => Json;
}

/**
 * Returns a confirmation prompt that lists an operation's impacts, or null if there are none.
 * @param impacts the impacts as clauses, starting in lowercase and without a final period
 */
export function createImpactConfirmationPrompt(
  impacts: readonly string[],
  question: string,
): ConfirmationPrompt | null {
  if (impacts.length === 0) return null;
  const sentences = impacts.map((impact) => `${impact.charAt(0).toUpperCase()}${impact.slice(1)}.`);
  return { text: [...sentences, question].join(" "), answer: "yes" };
}

/**
 * Throws if an operation now has an impact that the user did not confirm. Numbers are ignored, because sizes
 * and durations change between observations.
 * @param impacts the current impacts
 * @param confirmed the impacts that the user confirmed
 */
export function assertImpactsConfirmed(
  activity: string,
  impacts: readonly string[],
  confirmed: readonly string[],
): void {
  const unconfirmed = findUnconfirmedImpact(impacts, confirmed);
  if (unconfirmed === undefined) return;
  throw createRefusalError(
    `${activity} now has an impact that was not in the confirmed plan: ${unconfirmed}`,
    advise`check ${vedette`status`}, then run the command again`,
  );
}

/** Returns the first current impact that `assertImpactsConfirmed` would reject, or undefined if there is none. */
export function findUnconfirmedImpact(
  impacts: readonly string[],
  confirmed: readonly string[],
): string | undefined {
  const known = confirmed.map(stripQuantities);
  return impacts.find((impact) => !known.includes(stripQuantities(impact)));
}

/** Removes quantities such as `12.5 MiB`, `3 kB` and `1m 42s` from a text. Digits in node names are kept. */
function stripQuantities(impact: string): string {
  return impact.replaceAll(/(?<![\w-])(?:\d[\w.]*(?: (?:[kKMGT]i?)?B\b)? ?)+/g, "");
}
