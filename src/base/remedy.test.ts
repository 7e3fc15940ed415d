import { expect, it } from "vitest";
import { REMEDY_SCHEMA } from "./remedy-schema.ts";
import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  listAdvice,
  renderAdvice,
  setting,
  shell,
  START_PROCESSES,
  toSuggestedAction,
  vedette,
  withSudo,
} from "./remedy.ts";

it("merges nested remedies and their prose into one list of parts", () => {
  const restart = advise`run ${vedette`restart ${"redis-1"}`}`;
  expect(advise`wait ${5} s${""}, then ${restart}`).toEqual([
    "wait 5 s, then run ",
    { type: "command", args: ["restart", "redis-1"] },
  ]);
});

it("makes one argument of a value, several of an array, and a placeholder of a literal uppercase word", () => {
  expect(vedette`connect NODE ${"A B"} ${["x", "y"]} ${[]} ${"host"}:${1} -- ROLE`).toEqual([
    { type: "command", args: ["connect", { placeholder: "NODE" }, "A B", "x", "y", "host:1", "--", "ROLE"] },
  ]);
});

it("quotes values, so that a pasted command runs nothing else", () => {
  const path = "a'; rm x";
  expect(
    renderAdvice(advise`${withSudo(vedette`restore ${path}`)} or ${shell`ls ${path} | wc`}`, "./vedette"),
  ).toBe("`sudo ./vedette restore 'a'\\''; rm x'` or `ls 'a'\\''; rm x' | wc`");
});

it("renders the action of JSON output without markup", () => {
  const advice = advise`set ${listAdvice([setting("a", 1), setting("b"), setting("c")])} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`;
  expect(toSuggestedAction(advice).action).toBe("set a: 1, b and c in vedette.yaml, then run vedette up");
});

it("accepts its own JSON from another process, and rejects other shapes", () => {
  const remedy = advise`${withSudo(vedette`start NODE`)} ${shell`ls`} ${setting("a", 1)} ${START_PROCESSES}`;
  expect(REMEDY_SCHEMA.parse(JSON.parse(JSON.stringify(remedy)))).toEqual(remedy);
  for (const part of [{ type: "run" }, { type: "command", args: [{ placeholder: "$(id)" }] }])
    expect(REMEDY_SCHEMA.safeParse([part]).success).toBe(false);
});

it("does not repeat sudo if the program name starts with it", () => {
  expect(renderAdvice(withSudo(vedette`status`), "sudo vedette-shop")).toBe("`sudo vedette-shop status`");
});
