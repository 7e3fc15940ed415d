import { expect, it } from "vitest";
import { readDocumentedErrorCodes } from "../../test/support/documented-fields.ts";
import { formatErrorDocument, toErrorJson } from "./error-json.ts";
import { createRefusalError, ERROR_CODES, getErrorCode, UsageError, VedetteError } from "./errors.ts";
import { advise, vedette } from "./remedy.ts";
import { parseErrorDocument } from "./reported-error.ts";

const createSystemError = (code: string) => Object.assign(new Error(code), { code });
const wrap = (cause: unknown) => new VedetteError("outer", { cause });

it.each<[string, unknown, string]>([
  ["a usage error", new UsageError("x", { cause: createSystemError("EACCES") }), "USAGE"],
  ["an invalid configuration", new UsageError("x", { code: "INVALID_CONFIG" }), "INVALID_CONFIG"],
  ["a refusal", createRefusalError("x", "y"), "REFUSED"],
  ["a wrapped refusal, which may follow a change", wrap(createRefusalError("x", "y")), "FAILED"],
  ["a wrapped timeout", wrap(new VedetteError("x", { code: "TIMEOUT" })), "TIMEOUT"],
  ["a wrapped EACCES", wrap(createSystemError("EACCES")), "PERMISSION_DENIED"],
  ["another system error", createSystemError("ENOSPC"), "FAILED"],
  ["an unexpected error", new TypeError("x"), "BUG"],
])("keeps the code and the exit code of %s in another process", (_, error, code) => {
  const restored = parseErrorDocument(formatErrorDocument(toErrorJson(error)));
  expect(restored).toMatchObject({ code, exitCode: error instanceof UsageError ? 2 : 1 });
});

it("keeps the message and the remedy", () => {
  const error = new VedetteError("x", { cause: new Error("y"), next: advise`run ${vedette`up`}` });
  const restored = parseErrorDocument(formatErrorDocument(toErrorJson(error)), " (there)");
  expect(restored).toMatchObject({ message: "x: y (there)", remedy: error.remedy });
});

it("treats an unknown code as a failure", () => {
  expect(parseErrorDocument('{"error":{"code":"NEW","message":"x"}}')?.code).toBe("FAILED");
});

it.each(["", "text", "null", '{"schema":1}', '{"error":"why"}'])("finds no error in %j", (output) => {
  expect(parseErrorDocument(output)).toBeNull();
});

it("does not mistake an error's code for that of a system error", () => {
  expect(getErrorCode(new VedetteError("x"))).toBeNull();
});

it("documents every code", () => {
  expect(readDocumentedErrorCodes()).toEqual(ERROR_CODES);
});
