import { expect, it } from "vitest";
import { isLaterBuild } from "./version.ts";

it.each([
  ["0.10.0+20260101000000.aa", "0.9.0+20270101000000.bb"],
  ["1.0.0", "1.0.0-rc.2"],
  ["1.0.0-rc.10", "1.0.0-rc.2"],
  ["0.1.0+20270102000000.aa", "0.1.0+20270101000000.bb"],
])("orders %s after %s", (later, earlier) => {
  expect([isLaterBuild(later, earlier), isLaterBuild(earlier, later)]).toEqual([true, false]);
});

it.each([
  ["0.1.0+20270102000000.aa", "0.1.0+20270101000000.aa"],
  ["0.1.0+20270102000000.aa", "0.1.0+bb"],
  ["0.1.0+20270102000000.aa", "unknown"],
])("does not order %s and %s", (one, other) => {
  expect([isLaterBuild(one, other), isLaterBuild(other, one)]).toEqual([false, false]);
});
