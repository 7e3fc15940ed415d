import { toSingleLine, VedetteError, getErrorCode } from "../errors.ts";

/** Why a node did not give what we asked for. */
export type RedisErrorKind =
  /** Nothing listens there. */
  | "refused"
  /** No answer within the deadline: hung, or packets are dropped. */
  | "timeout"
  /** It wants a password, or rejects ours. */
  | "auth"
  /** It still reads its data set. */
  | "loading"
  /** It shows a certificate that we do not trust, wants another than ours, or speaks no TLS. */
  | "tls"
  /** Somebody else of this machine listens there: he was told no password. */
  | "stranger"
  /** The connection ended before the answer came. */
  | "closed"
  /** Any other error reply: `reply` has its first word, `NOGOODSLAVE`. */
  | "reply"
  | "other";

/** A failed conversation with one node: `SENTINEL CKQUORUM 127.0.0.1:26379: timed out after 500 ms`. */
export class RedisError extends VedetteError {
  override readonly name = "RedisError";
  readonly kind: RedisErrorKind;
  /** The error reply's first word (`NOAUTH`, `READONLY`, …), null when no reply came. */
  readonly reply: string | null;

  constructor(kind: RedisErrorKind, action: string, reason: string, cause?: unknown) {
    super(`${action}: ${toSingleLine(reason)}`, { cause });
    this.kind = kind;
    this.reply =
      kind === "auth" || kind === "loading" || kind === "reply" ? (reason.split(" ")[0] ?? null) : null;
  }
}

/** Of an error reply before only its first sentence is told: characters. */
const MAX_ERROR_REPLY_LENGTH = 300;

/** The error that a server sends before it was asked anything, which ioredis takes for a mistake of its own. */
export function extractUnsolicitedError(error: unknown): Error | null {
  const match =
    error instanceof Error ? /Command queue state error.* Last error: (.+)$/s.exec(error.message) : null;
  return match?.[1] === undefined ? null : Object.assign(new Error(match[1]), { name: "ReplyError" });
}

/** Codes of OpenSSL's verification, and of handshakes that one side has given up. */
const TLS_ERROR_CODE = /^(?:CERT_|SELF_SIGNED_|DEPTH_ZERO_|UNABLE_TO_|ERR_TLS_|ERR_SSL_|EPROTO$)/;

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

export function describeRedisFailure(kind: RedisErrorKind, error: unknown, timeoutMs: number): string {
  if (kind === "refused") return "connection refused";
  if (kind === "timeout") return `timed out after ${timeoutMs} ms`;
  const text = error instanceof Error ? error.message : String(error);
  // Protected mode explains itself on a whole page.
  return text.length > MAX_ERROR_REPLY_LENGTH
    ? text.slice(0, text.indexOf(". ") + 1 || MAX_ERROR_REPLY_LENGTH)
    : text;
}
