import { errorCode, oneLine, VedetteError } from "../../../../errors.ts";
import type { S3Settings } from "../../../../topology/s3-url.ts";

/** The details in an error of the S3 client, as far as it gives them. */
interface Said {
  /** S3's own code (`NoSuchBucket`) or the class of the client's error. */
  name: string;
  /** The server's own words; empty where it has sent none. */
  words: string;
  /** Of Node.js: `ECONNREFUSED`. */
  code: string;
  status: number | null;
  /** Where the bucket is, when it is not where it was looked for. */
  region: string | null;
}

interface Verdict {
  why: string;
  next?: string;
}

const REFUSED =
  /^(InvalidAccessKeyId|SignatureDoesNotMatch|InvalidToken|ExpiredToken|TokenRefreshRequired|AuthFailure)$/;
const ELSEWHERE =
  /^(PermanentRedirect|TemporaryRedirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException)$/;
/** The error names that the client gives to an answer without a body, as one to HEAD is, or to one that names no cause. */
const NAMELESS = /^(|Error|Unknown|UnknownError|Forbidden|Unauthorized|\d+)$/;
const LOCKED = /\b(lock(ed)?|retention|legal hold|worm|immutable)\b/i;
/** Of a server's own words: characters. */
const LONGEST = 300;
const NO_CREDENTIALS = /^(CredentialsProviderError|TokenProviderError)$/;
const SILENT =
  /^(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|EPIPE|TimeoutError|AbortError)$/;
const UNTRUSTED = /CERT|SELF_SIGNED|UNABLE_TO_/;
const PERMISSIONS =
  "s3:ListBucket, ListBucketMultipartUploads, GetObject, PutObject, DeleteObject and AbortMultipartUpload";

/** `error` of the S3 client as people should read it: `doing` is what we did, and to which place. */
export function s3Failure(doing: string, settings: S3Settings, error: unknown): VedetteError {
  if (error instanceof VedetteError) return error;
  const { why, next } = verdict(error, settings) ?? { why: "" };
  return new VedetteError(why === "" ? doing : `${doing}: ${why}`, { cause: named(error), next });
}

/** HEAD has no body, and so no code: its 404 is called NotFound. */
export function isMissing(error: unknown): boolean {
  const { name, status } = said(error);
  return name === "NoSuchKey" || name === "NotFound" || (status === 404 && name !== "NoSuchBucket");
}

export function isTaken(error: unknown): boolean {
  const { name, status } = said(error);
  return status === 412 || name === "PreconditionFailed" || name === "ConditionalRequestConflict";
}

/** Nobody answered at all. */
export function isSilent(error: unknown): boolean {
  const { name, code } = said(error);
  return SILENT.test(code) || SILENT.test(name);
}

/** The server does not know such a request, or one with such a header. */
export function isUnknownToServer(error: unknown): boolean {
  const { name, status } = said(error);
  return status === 501 || name === "NotImplemented" || name === "MethodNotAllowed";
}

function verdict(error: unknown, settings: S3Settings): Verdict | null {
  const heard = said(error);
  return (
    ofBucket(heard, settings) ??
    ofCredentials(heard, settings) ??
    ofServer(heard, settings) ??
    ofNetwork(error, heard, settings)
  );
}

function ofBucket({ name, status, region }: Said, { bucket }: S3Settings): Verdict | null {
  if (name === "NoSuchBucket")
    return {
      why: `there is no bucket ${bucket}`,
      next: "create it, or check its name and the endpoint; Vedette creates no buckets",
    };
  if (name === "NoSuchUpload")
    return {
      why: "the upload is gone: somebody has deleted the bucket, or has aborted what was not complete",
      next: "see whether a lifecycle rule or a program does that, then try again",
    };
  if (ELSEWHERE.test(name) || status === 301)
    return {
      why: `the bucket ${bucket} is in ${region === null ? "another region" : `the region ${region}`}`,
      next: `set that region for the backups${region === null ? "" : `, or AWS_REGION=${region}`}`,
    };
  return null;
}

function ofCredentials({ name, status }: Said, { bucket, endpoint }: S3Settings): Verdict | null {
  if (NO_CREDENTIALS.test(name))
    return {
      why: "no credentials found",
      next: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE with a profile in ~/.aws, or give this machine a role",
    };
  if (name === "RequestTimeTooSkewed")
    return { why: "the clocks of this machine and the server differ", next: "set the clock of this machine" };
  const keys = `check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile: they must be of ${serverName(endpoint)}`;
  if (REFUSED.test(name)) return { why: "the credentials were refused", next: keys };
  if (status === 401 || (status === 403 && NAMELESS.test(name)))
    return {
      why: "the credentials were refused",
      next: `${keys}, and may do ${PERMISSIONS} in ${bucket}`,
    };
  return null;
}

/** Refusals that the server gives a name: it knows better than we do what it means. */
function ofServer({ name, words, status }: Said, { bucket, endpoint }: S3Settings): Verdict | null {
  if (status === null || status < 400 || NAMELESS.test(name)) return null;
  const why = `${serverName(endpoint)} says ${name}${words === "" || words === name ? "" : `: ${words}`}`;
  if (LOCKED.test(words))
    return {
      why,
      next: "it goes once its lock has ended; backup.keep that keeps backups for longer than the lock asks for none before",
    };
  if (name === "InvalidObjectState")
    return {
      why,
      next: "the bucket has moved it to an archive class: have it restored there (aws s3api restore-object), then try again",
    };
  if (name !== "AccessDenied") return { why };
  return {
    why,
    next: `the credentials are known there, and need ${PERMISSIONS} in ${bucket}; reading a hidden backup also needs s3:GetObjectVersion`,
  };
}

function ofNetwork(error: unknown, { code, status }: Said, { endpoint }: S3Settings): Verdict | null {
  const server = serverName(endpoint);
  if (isSilent(error))
    return { why: `${server} does not answer`, next: "check the endpoint and the network, then try again" };
  if (UNTRUSTED.test(code))
    return {
      why: `the certificate of ${server} is not trusted`,
      next: "NODE_EXTRA_CA_CERTS=/path/to/its-ca.pem makes it known",
    };
  return status === null ? null : { why: `${server} answers with status ${status}` };
}

function serverName(endpoint: string | null): string {
  if (endpoint === null) return "S3";
  // Somebody may have put credentials into the URL.
  return URL.canParse(endpoint) ? new URL(endpoint).origin : "the endpoint";
}

function said(error: unknown): Said {
  const metadata = record(error, "$metadata");
  const headers = record(record(error, "$response"), "headers");
  const status = record(metadata, "httpStatusCode");
  const region = record(error, "Region") ?? record(headers, "x-amz-bucket-region");
  return {
    name: error instanceof Error ? error.name : "",
    words:
      error instanceof Error && error.message !== "UnknownError"
        ? oneLine(error.message).slice(0, LONGEST)
        : "",
    code: errorCode(error) ?? "",
    status: typeof status === "number" ? status : null,
    region: typeof region === "string" && region !== "" ? region : null,
  };
}

function record(value: unknown, key: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, key) : undefined;
}

/** Without a body to read, the client calls every error "UnknownError", which says nothing to anybody. */
function named(error: unknown): unknown {
  if (error instanceof Error && error.message === "UnknownError") error.message = error.name;
  return error;
}
