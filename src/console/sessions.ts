import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import type { Context as Request } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";
import { HOUR_MS } from "../base/units.ts";

/** An authenticated console session. */
export interface ConsoleSession {
  /** `operator` for an operator who logged in with the password, `viewer` for a read-only user of the share link. */
  role: "viewer" | "operator";
  /** The user name that is recorded in the history. */
  name: string;
  /** The expiry time (Unix time in ms). */
  expiresAt: number;
  /** The CSRF token in this session's forms. */
  csrfToken: string;
}

/**
 * Session lifetime by role. An operator's session lasts a working day. A read-only session lasts a month from
 * each browser start, because a wall display is unattended.
 */
const SESSION_TTL_MS = { operator: 12 * HOUR_MS, viewer: 31 * 24 * HOUR_MS };

/**
 * The maximum number of sessions per role. The limit is per role so that users of the share link cannot evict
 * operators.
 */
export const MAX_SESSIONS = 1_000;

/**
 * Stores sessions in memory; the cookie holds only a random ID. A session ends at logout, on expiry, when the
 * password changes, and when the process exits. While the console is down, any local user can bind its port and
 * receive the cookies of open tabs, so no cookie may be valid in the next process.
 */
export class SessionStore {
  private readonly cookieName: string;
  /** The sessions by ID, oldest first. */
  private readonly sessions = new Map<string, ConsoleSession & { password: string }>();

  /**
   * @param cluster the cluster name
   * @param port the port of this console
   * @param password returns the current console password
   * @param linkToken returns the current token of the share link
   * @param now returns the Unix time in ms
   */
  constructor(
    cluster: string,
    port: number,
    private readonly password: () => string,
    private readonly linkToken: () => string,
    private readonly now: () => number,
  ) {
    // Cookies are not scoped by port, and several consoles may run on localhost, even for clusters with the
    // same name. So the cookie name needs a unique suffix.
    const suffix = createHash("sha256").update(`cookie ${port} ${password()}`).digest("hex").slice(0, 8);
    this.cookieName = `vedette-${cluster}-${suffix}`;
  }

  /** Returns the request's session, or null if it has none or the session has ended. */
  find(request: Request): ConsoleSession | null {
    const session = this.sessions.get(this.readSessionId(request));
    if (session === undefined) return null;
    return session.expiresAt > this.now() && session.password === this.password() ? session : null;
  }

  /** Starts a session, which replaces the request's previous one, and sets its cookie. */
  start(request: Request, role: ConsoleSession["role"], name: string): void {
    this.sessions.delete(this.readSessionId(request));
    const sameRole = [...this.sessions].filter(([, session]) => session.role === role);
    for (const [oldId] of sameRole.slice(0, 1 - MAX_SESSIONS)) this.sessions.delete(oldId);
    const id = generateToken();
    const expiresAt = this.now() + SESSION_TTL_MS[role];
    this.sessions.set(id, { role, name, expiresAt, csrfToken: generateToken(), password: this.password() });
    setCookie(request, this.cookieName, id, {
      httpOnly: true,
      sameSite: "Strict",
      secure: new URL(request.req.url).protocol === "https:",
      maxAge: SESSION_TTL_MS[role] / 1_000,
    });
  }

  /** Ends the request's session and deletes its cookie. */
  end(request: Request): void {
    this.sessions.delete(this.readSessionId(request));
    deleteCookie(request, this.cookieName);
  }

  isPassword(candidate: unknown): boolean {
    return typeof candidate === "string" && isSameSecret(candidate, this.password());
  }

  /** Returns true if the value is the token of the read-only share link. */
  isShareToken(candidate: string): boolean {
    return isSameSecret(candidate, this.linkToken());
  }

  isCsrfToken(session: ConsoleSession, candidate: unknown): boolean {
    return typeof candidate === "string" && isSameSecret(candidate, session.csrfToken);
  }

  private readSessionId(request: Request): string {
    return getCookie(request, this.cookieName) ?? "";
  }
}

function generateToken(): string {
  return randomBytes(32).toString("base64url");
}

/**
 * Compares two secrets in constant time. A slow hash would add no protection, because the password is stored
 * in plaintext so that it can be printed.
 */
function isSameSecret(one: string, other: string): boolean {
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(one), digest(other));
}
