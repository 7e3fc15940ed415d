import { describe, expect, test } from "vitest";
import { describeError, VedetteError } from "../../../../base/errors.ts";
import { isS3NotFoundError, createS3Error } from "./s3-errors.ts";

const settings = {
  bucket: "backups",
  prefix: "redis",
  endpoint: "https://key:hunter2@s3.example:9000/",
  region: null,
  pathStyle: true,
};

const createError = (name: string, more: object = {}) =>
  Object.assign(new Error("the server's words"), { name, ...more });
const withStatus = (httpStatusCode: number) => ({ $metadata: { httpStatusCode } });
const convertError = (cause: unknown) => createS3Error("listing (s3://backups/redis)", settings, cause);

describe("S3 error classification", () => {
  test.each([
    [createError("NoSuchBucket"), "there is no bucket backups", "create it"],
    [createError("NoSuchUpload"), "the upload is gone", "lifecycle rule"],
    [createError("PermanentRedirect"), "the bucket backups is in another region", "set that region"],
    [
      createError("AuthorizationHeaderMalformed", { Region: "eu-west-1" }),
      "is in the region eu-west-1",
      "AWS_REGION=eu-west-1",
    ],
    [
      createError("301", {
        ...withStatus(301),
        $response: { headers: { "x-amz-bucket-region": "us-west-2" } },
      }),
      "is in the region us-west-2",
      "AWS_REGION=us-west-2",
    ],
    [createError("CredentialsProviderError"), "no credentials found", "AWS_ACCESS_KEY_ID"],
    [createError("RequestTimeTooSkewed", withStatus(403)), "the clocks of", "set the clock"],
    [
      createError("SignatureDoesNotMatch", withStatus(403)),
      "the credentials were refused",
      "https://s3.example:9000",
    ],
    [createError("ExpiredToken", withStatus(400)), "the credentials were refused", "AWS_SECRET_ACCESS_KEY"],
    [
      createError("AccessDenied", withStatus(403)),
      "says AccessDenied: the server's words",
      "AbortMultipartUpload in backups",
    ],
    [
      Object.assign(createError("AccessDenied", withStatus(403)), { message: "protected by object lock" }),
      "https://s3.example:9000 says AccessDenied: protected by object lock",
      "once its lock has ended",
    ],
    [createError("InvalidObjectState", withStatus(403)), "says InvalidObjectState", "restore-object"],
    [createError("QuotaExceeded", withStatus(403)), "says QuotaExceeded: the server's words", null],
    [createError("InvalidRequest", withStatus(400)), "says InvalidRequest: the server's words", null],
    [createError("Forbidden", withStatus(403)), "the credentials were refused", "s3:ListBucket"],
    [createError("Unknown", withStatus(403)), "the credentials were refused", "s3:ListBucket"],
    [createError("Error", { code: "ENOTFOUND" }), "https://s3.example:9000 does not answer", "the network"],
    [createError("TimeoutError"), "does not answer", "the endpoint"],
    [createError("Error", { code: "DEPTH_ZERO_SELF_SIGNED_CERT" }), "is not trusted", "NODE_EXTRA_CA_CERTS"],
    [
      createError("SlowDown", withStatus(503)),
      "https://s3.example:9000 says SlowDown: the server's words",
      null,
    ],
    [createError("Unknown", withStatus(503)), "https://s3.example:9000 answers with status 503", null],
    [createError("SomethingElse"), "listing (s3://backups/redis)", null],
  ])("explains %s as: %s", (cause, message, next) => {
    const { message: actualMessage, next: advice, cause: actualCause } = convertError(cause);
    expect(actualMessage).toContain(message);
    if (next === null) expect(advice).toBeNull();
    else expect(advice).toContain(next);
    expect(actualCause).toBe(cause);
    expect(actualMessage + String(advice)).not.toContain("hunter2");
  });

  test("uses the error's name when it has no message", () => {
    const cause = Object.assign(new Error("UnknownError"), { name: "ServerSideTrouble" });
    expect(describeError(convertError(cause))).toBe("listing (s3://backups/redis): ServerSideTrouble");
  });

  test("returns a VedetteError unchanged", () => {
    const known = new VedetteError("known");
    expect(convertError(known)).toBe(known);
  });

  test("does not treat a missing bucket as a missing file", () => {
    expect(isS3NotFoundError(createError("NotFound", withStatus(404)))).toBe(true);
    expect(isS3NotFoundError(createError("NoSuchBucket", withStatus(404)))).toBe(false);
  });
});
