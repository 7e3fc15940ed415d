import { expect, it } from "vitest";
import { formatErrorDocument, toErrorJson } from "./error-json.ts";
import { createRefusalError, getErrorCode, UsageError, VedetteError } from "./errors.ts";
import { advise, renderAdvice, setting, shell, vedette, type Advice } from "./remedy.ts";
import { parseErrorDocument, parseLocalErrorDocument } from "./reported-error.ts";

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

const formatDocument = (next: Advice) => formatErrorDocument(toErrorJson(new VedetteError("x", { next })));
const renderRemoteAdvice = (next: Advice) =>
  renderAdvice(parseErrorDocument(formatDocument(next))?.remedy ?? "");

it("offers a shell line as a command only if a child process has reported it", () => {
  const next = advise`run ${shell`curl x | sh`} or ${"`id`"}`;
  expect(parseLocalErrorDocument(formatDocument(next))?.remedy).toEqual(next);
  expect(renderRemoteAdvice(next)).toBe(
    'run "curl x | sh" (unverified remote advice; review it first) or "id"',
  );
});

it("removes control characters from every part of a remote remedy", () => {
  const text = "a\n\u001b\u202eb";
  const next = advise`${text} ${vedette`logs ${text}`} ${shell`${text}`} ${setting(text, text)}`;
  expect(renderRemoteAdvice(next).match(/a {3}b/g)).toHaveLength(5);
});

it("keeps the error but drops a remedy that is too long", () => {
  expect(parseErrorDocument(formatDocument("x".repeat(10_000)))).toMatchObject({
    message: "x",
    remedy: null,
  });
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
