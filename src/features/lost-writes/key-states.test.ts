import { expect, it } from "vitest";
import { isKeyUnchanged } from "./key-states.ts";

it("treats a key as unchanged only if both states are known and equal", () => {
  expect(isKeyUnchanged("absent", "absent")).toBe(true);
  expect(isKeyUnchanged("absent", "string 1 2")).toBe(false);
  expect(isKeyUnchanged(null, null)).toBe(false);
  expect(isKeyUnchanged(undefined, undefined)).toBe(false);
});
