import { expect, it } from "vitest";
import { describeError, VedetteError } from "../../base/errors.ts";
import { appendAdoptionWarningsToError } from "./adoption-report.ts";

const error = new VedetteError("the sync failed", { cause: new Error("timeout"), next: "retry" });

it("keeps the error's cause and advice, and lists each warning and problem once", () => {
  const rolledBack = appendAdoptionWarningsToError(error, {
    problems: ["restore a"],
    warnings: ["rotate b"],
  });
  const revoked = appendAdoptionWarningsToError(rolledBack, { problems: ["stop c"], warnings: [] });
  expect(describeError(revoked).split("\n  ")).toEqual([
    "the sync failed: timeout",
    "warning: rotate b",
    "action required: restore a",
    "action required: stop c",
  ]);
  expect(revoked).toMatchObject({ next: "retry" });
});

it("leaves the error unchanged if the report is empty", () => {
  expect(appendAdoptionWarningsToError(error, { problems: [], warnings: [] })).toBe(error);
});
