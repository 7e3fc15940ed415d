import { NotCreatedByVedetteError } from "../../../base/bounded-text.ts";
import { getErrorCode, listErrorChain, toSingleLine, VedetteError } from "../../../base/errors.ts";
import { advise, setting, type Advice } from "../../../base/remedy.ts";
import type { S3Settings } from "../../../config/s3-url.ts";
import { StoreAccessError } from "../backup-store.ts";

/** The details that an error of the S3 client provides. */
interface S3ErrorDetails {
  /** The S3 error code (`NoSuchBucket`) or the class name of the client's error. */
  name: string;
  /** The server's error message; empty if it sent none. */
  message: string;
  /** The Node.js error code, such as `ECONNREFUSED`. */
  code: string;
  status: number | null;
  /** The bucket's actual region, if the request went to the wrong one. */
  region: string | null;
}

interface Diagnosis {
  reason: string;
  next?: Advice;
}

const BAD_CREDENTIAL_ERRORS =
  /^(InvalidAccessKeyId|SignatureDoesNotMatch|InvalidToken|ExpiredToken|TokenRefreshRequired|AuthFailure)$/;
const WRONG_REGION_ERRORS =
  /^(PermanentRedirect|TemporaryRedirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException)$/;
/**
 * The error names that the client uses for a response without a body (such as a reply to HEAD) or without an
 * error code.
 */
const GENERIC_ERRORS = /^(|Error|Unknown|UnknownError|Forbidden|Unauthorized|\d+)$/;
const OBJECT_LOCK_PATTERN = /\b(lock(ed)?|retention|legal hold|worm|immutable)\b/i;
/** The maximum length of a quoted server message, in characters. */
const MAX_MESSAGE_LENGTH = 300;
const NO_CREDENTIAL_ERRORS = /^(CredentialsProviderError|TokenProviderError)$/;
const UNREACHABLE_ERRORS =
  /^(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|EPIPE|TimeoutError|AbortError)$/;
/** The errors with a 4xx status that concern the credentials, the bucket or the load, and not the requested object. */
const STORE_WIDE_ERRORS =
  /^(NoSuchBucket|RequestTimeout|RequestTimeTooSkewed)$|SlowDown|Throttl|TooMany|LimitExceeded/;
const CERTIFICATE_ERRORS = /CERT|SELF_SIGNED|UNABLE_TO_/;
const REQUIRED_PERMISSIONS =
  "s3:ListBucket, ListBucketMultipartUploads, GetObject, PutObject, DeleteObject and AbortMultipartUpload";
/** With SSE-KMS, a write needs the first permission. A read and a multipart upload need the second. */
const KMS_PERMISSIONS = "kms:GenerateDataKey and kms:Decrypt";
const UNUSABLE_KMS_KEY_ERRORS = /^KMS\.(Disabled|NotFound|KMSInvalidState)Exception$/;

/**
 * Converts an error of the S3 client to a VedetteError with a readable cause and advice.
 *
 * @param action the failed action and its location
 */
export function createS3Error(action: string, settings: S3Settings, error: unknown): VedetteError {
  if (error instanceof VedetteError) return error;
  if (error instanceof NotCreatedByVedetteError) return new VedetteError(action, { cause: error });
  const { reason, next } = diagnose(error, settings) ?? { reason: "" };
  return new StoreAccessError(reason === "" ? action : `${action}: ${reason}`, {
    cause: replaceUnknownErrorMessage(error),
    next,
    isRefusal: isRefusal(getErrorDetails(error)),
  });
}

/** Returns true if the server has rejected this request for a reason that may not apply to other objects. */
function isRefusal({ name, status }: S3ErrorDetails): boolean {
  const storeWide = [GENERIC_ERRORS, BAD_CREDENTIAL_ERRORS, WRONG_REGION_ERRORS, STORE_WIDE_ERRORS];
  return [400, 403, 405, 409].includes(status ?? 0) && !storeWide.some((pattern) => pattern.test(name));
}

/**
 * Returns true if an error or one of its causes is the server's verdict on the credentials, their permissions or the
 * bucket. A network failure, an overload and a server error are not.
 */
export function isS3Rejection(error: unknown): boolean {
  return listErrorChain(error).some((each) =>
    [301, 400, 401, 403, 404].includes(getErrorDetails(each).status ?? 0),
  );
}

/** Returns true if a reply to GET says that the object does not exist. A bare 404 may come from a proxy. */
export function isS3NoSuchKeyError(error: unknown): boolean {
  return ["NoSuchKey", "NoSuchVersion"].includes(getErrorDetails(error).name);
}

/** Returns true if a reply to HEAD says that the object does not exist. It has no body and so no error code. */
export function isS3NotFoundError(error: unknown): boolean {
  const { name, status } = getErrorDetails(error);
  return name === "NoSuchKey" || name === "NotFound" || (status === 404 && name !== "NoSuchBucket");
}

/**
 * Returns true if a conditional write failed because the object already exists or another write conflicts
 * with it.
 */
export function isS3ConflictError(error: unknown): boolean {
  const { name, status } = getErrorDetails(error);
  return status === 412 || name === "PreconditionFailed" || name === "ConditionalRequestConflict";
}

/** Returns true if the error is a network failure or timeout, so the server did not reply. */
function isNetworkError(error: unknown): boolean {
  const { name, code } = getErrorDetails(error);
  return UNREACHABLE_ERRORS.test(code) || UNREACHABLE_ERRORS.test(name);
}

/** Returns true if the server does not support the request or one of its headers. */
export function isS3UnsupportedError(error: unknown): boolean {
  const { name, status } = getErrorDetails(error);
  return status === 501 || name === "NotImplemented" || name === "MethodNotAllowed";
}

function diagnose(error: unknown, settings: S3Settings): Diagnosis | null {
  const details = getErrorDetails(error);
  return (
    diagnoseBucket(details, settings) ??
    diagnoseCredentials(details, settings) ??
    diagnoseServerError(details, settings) ??
    diagnoseNetwork(error, details, settings)
  );
}

function diagnoseBucket({ name, status, region }: S3ErrorDetails, { bucket }: S3Settings): Diagnosis | null {
  if (name === "NoSuchBucket")
    return {
      reason: `the bucket ${bucket} does not exist`,
      next: "create the bucket (Vedette does not create buckets), or check its name and the endpoint",
    };
  if (name === "NoSuchUpload")
    return {
      reason: "the multipart upload no longer exists: it was aborted, or the bucket was deleted",
      next: "check whether a lifecycle rule or another tool aborts incomplete uploads, then retry",
    };
  if (WRONG_REGION_ERRORS.test(name) || status === 301)
    return {
      reason: `the bucket ${bucket} is in ${region === null ? "another region" : `the region ${region}`}`,
      next: `set the bucket's region in the backup configuration${region === null ? "" : `, or set AWS_REGION=${region}`}`,
    };
  return null;
}

function diagnoseCredentials(
  { name, status }: S3ErrorDetails,
  { bucket, endpoint }: S3Settings,
): Diagnosis | null {
  if (NO_CREDENTIAL_ERRORS.test(name))
    return {
      reason: "no credentials found",
      next: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE with a profile in ~/.aws, or attach an IAM role to this host",
    };
  if (name === "RequestTimeTooSkewed")
    return {
      reason: "the clock of this host differs too much from the S3 server's clock",
      next: "synchronize the clock of this host",
    };
  const credentialAdvice = `check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the AWS profile: the credentials must be valid for ${formatServerName(endpoint)}`;
  if (BAD_CREDENTIAL_ERRORS.test(name))
    return { reason: "the credentials were rejected", next: credentialAdvice };
  if (status === 401 || (status === 403 && GENERIC_ERRORS.test(name)))
    return {
      reason: "the credentials were rejected",
      next: `${credentialAdvice}, and must allow ${REQUIRED_PERMISSIONS} on ${bucket}`,
    };
  return null;
}

/** Explains a rejection that has an S3 error code by quoting the server's own message. */
function diagnoseServerError(
  { name, message, status }: S3ErrorDetails,
  { bucket, endpoint }: S3Settings,
): Diagnosis | null {
  if (status === null || status < 400 || GENERIC_ERRORS.test(name)) return null;
  const reason = `${formatServerName(endpoint)} returned ${name}${message === "" || message === name ? "" : `: ${message}`}`;
  if (UNUSABLE_KMS_KEY_ERRORS.test(name))
    return {
      reason,
      next: "check that the KMS key exists and is enabled (aws kms describe-key), then retry",
    };
  if (name === "AccessDenied" && message.includes("kms:"))
    return {
      reason,
      next: `grant ${KMS_PERMISSIONS} on the bucket's KMS key to these credentials, and check that the key policy allows them`,
    };
  if (OBJECT_LOCK_PATTERN.test(message))
    return {
      reason,
      next: advise`retry after the object lock expires; to avoid this error, set ${setting("backup.keep")} to retain backups for longer than the lock period`,
    };
  if (name === "InvalidObjectState")
    return {
      reason,
      next: "restore the object from its archive storage class (aws s3api restore-object), then retry",
    };
  if (name !== "AccessDenied") return { reason };
  return {
    reason,
    next: `grant ${REQUIRED_PERMISSIONS} on ${bucket} to these credentials, which are otherwise valid; reading a hidden backup also needs s3:GetObjectVersion, and a bucket with a KMS key needs ${KMS_PERMISSIONS}`,
  };
}

function diagnoseNetwork(
  error: unknown,
  { code, status }: S3ErrorDetails,
  { endpoint }: S3Settings,
): Diagnosis | null {
  const server = formatServerName(endpoint);
  if (isNetworkError(error))
    return {
      reason: `${server} is not responding`,
      next: "check the endpoint and the network, then retry",
    };
  if (CERTIFICATE_ERRORS.test(code))
    return {
      reason: `the certificate of ${server} is not trusted`,
      next: "set NODE_EXTRA_CA_CERTS=/path/to/its-ca.pem to trust the server's CA",
    };
  return status === null ? null : { reason: `${server} returned HTTP status ${status}` };
}

function formatServerName(endpoint: string | null): string {
  if (endpoint === null) return "S3";
  // Show only the origin, because the URL may contain credentials.
  return URL.canParse(endpoint) ? new URL(endpoint).origin : "the endpoint";
}

function getErrorDetails(error: unknown): S3ErrorDetails {
  const metadata = getProperty(error, "$metadata");
  const headers = getProperty(getProperty(error, "$response"), "headers");
  const status = getProperty(metadata, "httpStatusCode");
  const region = getProperty(error, "Region") ?? getProperty(headers, "x-amz-bucket-region");
  return {
    name: error instanceof Error ? error.name : "",
    message:
      error instanceof Error && error.message !== "UnknownError"
        ? toSingleLine(error.message).slice(0, MAX_MESSAGE_LENGTH)
        : "",
    code: getErrorCode(error) ?? "",
    status: typeof status === "number" ? status : null,
    region: typeof region === "string" && region !== "" ? region : null,
  };
}

function getProperty(value: unknown, key: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, key) : undefined;
}

/**
 * Replaces the message "UnknownError", which the client uses for every response without a body, with the
 * error's name.
 */
function replaceUnknownErrorMessage(error: unknown): unknown {
  if (error instanceof Error && error.message === "UnknownError") error.message = error.name;
  return error;
}
