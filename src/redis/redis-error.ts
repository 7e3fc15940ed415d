import { toSingleLine, VedetteError, getErrorCode, type ErrorCode } from "../base/errors.ts";

/** The category of a failed request to a node or Sentinel. */
export type RedisErrorKind =
  /** The connection was refused: no process listens at the address. */
  | "refused"
  /** No reply arrived before the timeout. The server is hung, or packets are dropped. */
  | "timeout"
  /** The server requires a password or rejected the given one. */
  | "auth"
  /** The server is still loading its data set. */
  | "loading"
  /**
   * The server's certificate is untrusted, the server rejected the client certificate, or it does not use
   * TLS.
   */
  | "tls"
  /** A process of an untrusted local user listens at the address. No password was sent. */
  | "foreign-listener"
  /** The connection closed before the reply arrived. */
  | "closed"
  /** Any other error reply. `RedisError.reply` holds its first word, such as `NOGOODSLAVE`. */
  | "reply"
  | "other";

const CODE_BY_KIND: Partial<Record<RedisErrorKind, ErrorCode>> = {
  refused: "UNREACHABLE",
  closed: "UNREACHABLE",
  timeout: "TIMEOUT",
};

/** The errors of OpenSSL for a certificate that no trusted root CA has signed. The alerts are the server's verdict on the client. */
const OTHER_ROOT_CA_CODES: ReadonlySet<string | null> = new Set([
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "CERT_SIGNATURE_FAILURE",
  "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA",
  "ERR_SSL_TLSV1_ALERT_DECRYPT_ERROR",
]);

/**
 * A failed request to one node or Sentinel, with a message such as `SENTINEL CKQUORUM 127.0.0.1:26379: timed
 * out after 500 ms`.
 */
export class RedisError extends VedetteError {
  override readonly name = "RedisError";
  readonly kind: RedisErrorKind;
  /** The first word of the error reply, such as `NOAUTH` or `READONLY`. Null if the server sent no reply. */
  readonly reply: string | null;
  /** Set for the failures that only the text from the server or an error of OpenSSL identifies. */
  readonly detail: "max-clients" | "certificate-expired" | "other-root-ca" | null;

  constructor(kind: RedisErrorKind, action: string, reason: string, cause?: unknown) {
    super(`${action}: ${toSingleLine(reason)}`, { cause, code: CODE_BY_KIND[kind] });
    this.kind = kind;
    this.reply =
      kind === "auth" || kind === "loading" || kind === "reply" ? (reason.split(" ")[0] ?? null) : null;
    this.detail = OTHER_ROOT_CA_CODES.has(getErrorCode(cause)) ? "other-root-ca" : parseErrorDetail(reason);
  }
}

function parseErrorDetail(text: string): RedisError["detail"] {
  if (text.includes("max number of clients")) return "max-clients";
  return text.includes("certificate has expired") ? "certificate-expired" : null;
}

/** An error reply with more characters than this is shortened to its first sentence. */
const MAX_ERROR_REPLY_LENGTH = 300;

/**
 * Extracts an error reply that the server sent before any command, which ioredis reports as a command queue
 * error. Returns null for any other error.
 */
export function extractUnsolicitedError(error: unknown): Error | null {
  const match =
    error instanceof Error ? /Command queue state error.* Last error: (.+)$/s.exec(error.message) : null;
  return match?.[1] === undefined ? null : Object.assign(new Error(match[1]), { name: "ReplyError" });
}

/** Matches the error codes of failed OpenSSL certificate verifications and aborted TLS handshakes. */
const TLS_ERROR_CODE = /^(?:CERT_|SELF_SIGNED_|DEPTH_ZERO_|UNABLE_TO_|ERR_TLS_|ERR_SSL_|EPROTO$)/;

/** Maps a socket, TLS or ioredis error to a `RedisErrorKind`. */
export function classifyRedisError(error: unknown): RedisErrorKind {
  const code = getErrorCode(error);
  if (code === "ECONNREFUSED") return "refused";
  if (code === "ETIMEDOUT") return "timeout";
  if (code === "ECONNRESET" || code === "EPIPE") return "closed";
  if (code !== null && TLS_ERROR_CODE.test(code)) return "tls";
  if (code !== null || !(error instanceof Error)) return "other";
  if (/^(NOAUTH|WRONGPASS)\b|^ERR invalid password/.test(error.message)) return "auth";
  if (/^LOADING\b/.test(error.message)) return "loading";
  return error.name === "ReplyError" ? "reply" : "other";
}

/** Returns a short description of a failed Redis request, for use in a `RedisError` message. */
export function describeRedisFailure(kind: RedisErrorKind, error: unknown, timeoutMs: number): string {
  if (kind === "refused") return "connection refused";
  if (kind === "timeout") return `timed out after ${timeoutMs} ms`;
  const text = error instanceof Error ? error.message : String(error);
  // The protected mode error is a full page of text.
  return text.length > MAX_ERROR_REPLY_LENGTH
    ? text.slice(0, text.indexOf(". ") + 1 || MAX_ERROR_REPLY_LENGTH)
    : text;
}
