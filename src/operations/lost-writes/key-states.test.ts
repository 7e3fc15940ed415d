import { expect, it } from "vitest";
import { isUnchanged } from "./key-states.ts";

it("a key is unchanged only if both states are known and equal", () => {
  expect(isUnchanged("absent", "absent")).toBe(true);
  expect(isUnchanged("absent", "string 1 2")).toBe(false);
  expect(isUnchanged(null, null)).toBe(false);
  expect(isUnchanged(undefined, undefined)).toBe(false);
});
