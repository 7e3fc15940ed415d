import { describe, expect, test } from "vitest";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { isS3NotFoundError, createS3Error } from "./s3-errors.ts";

const settings = {
  bucket: "backups",
  prefix: "redis",
  endpoint: "https://key:hunter2@s3.example:9000/",
  region: null,
  pathStyle: true,
};

const createError = (name: string, more: object = {}) =>
  Object.assign(new Error("server message"), { name, ...more });
const withStatus = (httpStatusCode: number) => ({ $metadata: { httpStatusCode } });
const convertError = (cause: unknown) => createS3Error("listing (s3://backups/redis)", settings, cause);

describe("S3 error classification", () => {
  test.each([
    [createError("NoSuchBucket"), "the bucket backups does not exist", "create the bucket"],
    [createError("NoSuchUpload"), "the multipart upload no longer exists", "lifecycle rule"],
    [createError("PermanentRedirect"), "the bucket backups is in another region", "set the bucket's region"],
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
    [
      createError("RequestTimeTooSkewed", withStatus(403)),
      "the clock of this host differs",
      "synchronize the clock",
    ],
    [
      createError("SignatureDoesNotMatch", withStatus(403)),
      "the credentials were rejected",
      "https://s3.example:9000",
    ],
    [createError("ExpiredToken", withStatus(400)), "the credentials were rejected", "AWS_SECRET_ACCESS_KEY"],
    [
      createError("AccessDenied", withStatus(403)),
      "returned AccessDenied: server message",
      "AbortMultipartUpload on backups",
    ],
    [
      Object.assign(createError("AccessDenied", withStatus(403)), { message: "protected by object lock" }),
      "https://s3.example:9000 returned AccessDenied: protected by object lock",
      "retry after the object lock expires",
    ],
    [createError("InvalidObjectState", withStatus(403)), "returned InvalidObjectState", "restore-object"],
    [createError("QuotaExceeded", withStatus(403)), "returned QuotaExceeded: server message", null],
    [createError("InvalidRequest", withStatus(400)), "returned InvalidRequest: server message", null],
    [createError("Forbidden", withStatus(403)), "the credentials were rejected", "s3:ListBucket"],
    [createError("Unknown", withStatus(403)), "the credentials were rejected", "s3:ListBucket"],
    [createError("Error", { code: "ENOTFOUND" }), "https://s3.example:9000 is not responding", "the network"],
    [createError("TimeoutError"), "is not responding", "the endpoint"],
    [createError("Error", { code: "DEPTH_ZERO_SELF_SIGNED_CERT" }), "is not trusted", "NODE_EXTRA_CA_CERTS"],
    [
      createError("SlowDown", withStatus(503)),
      "https://s3.example:9000 returned SlowDown: server message",
      null,
    ],
    [createError("Unknown", withStatus(503)), "https://s3.example:9000 returned HTTP status 503", null],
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
