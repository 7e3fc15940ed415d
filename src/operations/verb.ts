import { createRefusalError } from "../errors.ts";
import type { Context } from "./context.ts";

/** A question that a person has to agree to first. */
export interface ConfirmationPrompt {
  text: string;
  /**
   * `name`: the cluster's name has to be typed, for what cannot be taken back. `name-by-hand`: and no `--yes` will do, for a word in a
   * script cannot be meant for this cluster and this day.
   */
  answer: "yes" | "name" | "name-by-hand";
}

/** The action that a verb would take now. `plan` is data, which any face can show or send on. */
export interface Proposal<Plan> {
  plan: Plan;
  /** Null where nobody loses anything by it. */
  question: ConfirmationPrompt | null;
}

/**
 * A change of the cluster in the shape in which every face offers it: first what it would do and what to ask, then the deed.
 * What to ask is decided here, so that no face forgets it. `On` is less than a context where no node can be reached.
 */
export interface Operation<Request, Plan extends object, Result extends object, On = Context> {
  /**
   * Reads only. Throws with the reason where it is not allowed now. `isShown`: the plan itself is asked for, not only what to ask;
   * a verb that asks nothing may leave it empty otherwise.
   */
  propose: (ctx: On, request: Request, isShown: boolean) => Promise<Proposal<Plan>>;
  /**
   * Does what was shown as `plan`. Where the world has moved since, so that it would hit something else (a master in place of a replica, other
   * data), it throws before it touches anything. Steps that only lead to what was agreed it may plan anew, as `up` and `down` do.
   */
  run: (ctx: On, request: Request, plan: Plan, signal: AbortSignal) => Promise<Result>;
  /** The form in which programs are told a result (`--json`); left out where that is the result itself. */
  toJson?: (result: Result) => object;
}

/** A question where something has a cost, else none. Costs are clauses: they begin small, and end without a stop. */
export function createImpactPrompt(costs: readonly string[], question: string): ConfirmationPrompt | null {
  if (costs.length === 0) return null;
  const sentences = costs.map((cost) => `${cost.charAt(0).toUpperCase()}${cost.slice(1)}.`);
  return { text: [...sentences, question].join(" "), answer: "yes" };
}

/**
 * Throws where the deed has a cost by now that nobody was shown. Figures do not count: sizes and times differ from one look to the next.
 *
 * @param costs as they are now; `shown` as they were proposed
 */
export function assertImpactsConfirmed(
  activity: string,
  costs: readonly string[],
  confirmed: readonly string[],
): void {
  const known = confirmed.map(stripQuantities);
  const unconfirmed = costs.find((cost) => !known.includes(stripQuantities(cost)));
  if (unconfirmed === undefined) return;
  throw createRefusalError(
    `${activity} has a cost that was not shown: ${unconfirmed}`,
    "vedette status, then type it again",
  );
}

/** `12.5 MiB`, `3 kB`, `1m 42s`; the number in a node's name stays. */
function stripQuantities(cost: string): string {
  return cost.replaceAll(/(?<![\w-])(?:\d[\w.]*(?: (?:[kKMGT]i?)?B\b)? ?)+/g, "");
}
