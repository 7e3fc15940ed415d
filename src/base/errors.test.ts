import { expect, it } from "vitest";
import { classifyError, describeError } from "./errors.ts";

it("reports the system error of a cleanup that fails after another error", () => {
  const cleanupError = Object.assign(new Error("read-only file system"), { code: "EROFS" });
  const error = new SuppressedError(cleanupError, new Error("writing a file"));
  expect(describeError(error)).toBe("read-only file system");
  expect(classifyError(error)).toBe("FAILED");
});
