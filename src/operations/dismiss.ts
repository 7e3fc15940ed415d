import { DOCTOR_CODES } from "../cluster/doctor/diagnosis.ts";
import { FINDING_CODES } from "../cluster/finding.ts";
import type { Dismissed } from "../cluster/upkeep-seen.ts";
import { findings } from "../cluster/findings.ts";
import { UsageError, VedetteError } from "../errors.ts";
import { DISMISSED } from "../runtimes/notes.ts";
import type { Context } from "./context.ts";
import { look } from "./look.ts";
import type { Verb } from "./verb.ts";

const CODES: readonly string[] = [...FINDING_CODES, ...DOCTOR_CODES];

export interface DismissRequest {
  code: string;
  /** Null: it is to be told again. */
  reason: string | null;
  by: string;
}

/** The notes that nobody is told of any more, by their codes. */
export interface DismissedNotes {
  dismissed: Record<string, Dismissed>;
}

/** Leaves a note out of what `status` and `doctor` tell, for it is known and meant so. What becomes a warning is told all the same. */
export const dismissVerb: Verb<DismissRequest, object, DismissedNotes> = {
  propose: async (ctx, { code, reason }) => {
    const doing = `dismissing ${code}`;
    if (!CODES.includes(code))
      throw new UsageError(`${doing}: there is no note of that name`, {
        next: "vedette doctor has the names, in capitals",
      });
    if (reason === "")
      throw new UsageError(`${doing}: --reason is missing, which whoever comes after you will want to know`, {
        next: `vedette dismiss ${code} --reason "..."`,
      });
    const now = reason === null ? [] : findings(ctx.topology, await look(ctx));
    const grave = now.find((each) => each.code === code && each.severity !== "info");
    if (grave !== undefined)
      throw new VedetteError(
        `${doing}: it is no advice but of the kind "${grave.severity}", and goes when it is fixed`,
        {
          next: grave.action,
        },
      );
    return { plan: {}, question: null };
  },
  run: async (ctx, { code, reason, by }) => {
    await ctx.runtime.store.change(DISMISSED, (before) => {
      const { [code]: _, ...others } = before ?? {};
      return reason === null ? others : { ...others, [code]: { reason, by, at: ctx.clock.now() } };
    });
    return { dismissed: await dismissedNotes(ctx) };
  },
};

export async function dismissedNotes({ runtime }: Context): Promise<Record<string, Dismissed>> {
  return (await runtime.store.read(DISMISSED)) ?? {};
}
