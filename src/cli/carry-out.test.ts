import { expect, it } from "vitest";
import type { Context } from "../operations/context.ts";
import type { Verb } from "../operations/verb.ts";
import { carryOut, type Screens } from "./carry-out.ts";
import type { Io } from "./io.ts";
import type { Options } from "./options.ts";
import { PLAIN } from "./print/colours.ts";

interface Done {
  gone: string[];
  secret: string;
}

const deed: Verb<{ costs: boolean }, { steps: string[] }, Done> = {
  propose: async (_, { costs }) => ({
    plan: { steps: ["delete a"] },
    question: costs ? { text: "Delete a?", answer: "yes" } : null,
  }),
  run: async () => ({ gone: ["a"], secret: "s" }),
  answer: ({ gone }) => ({ gone }),
};

/** Everything that was said, in its order, and the exit code. */
async function typed(options: Options, costs = true, more: Partial<Screens<object, Done>> = {}) {
  const said: string[] = [];
  const io = {
    out: (text: string) => said.push(`out ${text}`),
    note: (text: string) => said.push(`note ${text}`),
    colours: PLAIN,
    interactive: false,
  } as unknown as Io;
  const ctx = { topology: { name: "mymaster" } } as Context;
  const screens = { plan: () => "would delete a", result: ({ gone }: Done) => `${gone.join()} is gone` };
  const invocation = { io, args: [], options, rest: [] };
  const code = await carryOut(invocation, ctx, deed, { costs }, { ...screens, ...more });
  return [...said, code];
}

it("shows what it would do, and does it once somebody has agreed or nobody needs to", async () => {
  const whole = ["note would delete a", "out a is gone", 0];
  expect(await typed({ yes: true })).toEqual(whole);
  expect(await typed({}, false)).toEqual(whole);
  await expect(typed({})).rejects.toThrow("Delete a? (there is no terminal to ask at)");
});

it("does nothing with --dry-run, and tells of the question where that says all", async () => {
  expect(await typed({ dryRun: true, yes: true })).toEqual(["out would delete a", 0]);
  expect(await typed({ dryRun: true }, true, { plan: () => "" })).toEqual(["out Delete a?", 0]);
  expect(await typed({ dryRun: true }, false, { plan: () => "" })).toEqual(["out nothing to do", 0]);
});

it("gives programs the verb's answer, and nothing else", async () => {
  const [said, code] = await typed({ json: true, yes: true });
  expect(JSON.parse(String(said).slice(4))).toEqual({ schema: 1, cluster: "mymaster", gone: ["a"] });
  expect(code).toBe(0);
  const [plan] = await typed({ json: true, dryRun: true });
  expect(JSON.parse(String(plan).slice(4))).toMatchObject({ cluster: "mymaster", steps: ["delete a"] });
});

it("has told the result before it ends with an error", async () => {
  const said: string[] = [];
  const result = () => (said.push("told"), "");
  const afterwards = () => {
    throw new Error(`after ${said.join()}`);
  };
  await expect(typed({ yes: true }, true, { result, afterwards })).rejects.toThrow("after told");
  expect(await typed({ yes: true }, true, { failed: () => true })).toContain(1);
});
