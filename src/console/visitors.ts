import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import type { Context as Request } from "hono";
import { deleteCookie, getSignedCookie, setSignedCookie } from "hono/cookie";
import * as z from "zod";
import { HOUR_MS } from "../topology/units.ts";
import { jsonOrNull } from "../runtimes/file-reads.ts";

/** A visitor who has shown that he may be here. */
export interface Visitor {
  /** `act`: with the password; `look`: by the link. */
  may: "look" | "act";
  /** As the history is to call him. */
  name: string;
  /** Wall clock ms. */
  until: number;
}

/** A working day; and for a screen on a wall, which nobody logs in again, a month from each start of its browser. */
const LASTS_MS = { act: 12 * HOUR_MS, look: 31 * 24 * HOUR_MS };

const Cookie = z.tuple([z.enum(["look", "act"]), z.string(), z.number()]);

/**
 * Sessions are signed cookies that scripts cannot read. All that is signed is signed with what is made of the password: a new one ends
 * every session and every link, and there is no second secret to keep.
 */
export class Visitors {
  private readonly cookie: string;

  /**
   * @param cluster its name
   * @param password as it is now
   * @param now wall clock ms
   */
  constructor(
    cluster: string,
    private readonly password: () => string,
    private readonly now: () => number,
  ) {
    // A browser's cookies know no ports, and consoles of several clusters may be at localhost, of one name, too.
    const own = createHash("sha256").update(`cookie ${password()}`).digest("hex").slice(0, 8);
    this.cookie = `vedette-${cluster}-${own}`;
  }

  /** Null for somebody unknown, and for one whose time is over. */
  async of(request: Request): Promise<Visitor | null> {
    const value = await getSignedCookie(request, this.key("session"), this.cookie);
    const [may, name, until] = read(value) ?? ["look", "", 0];
    return until > this.now() ? { may, name, until } : null;
  }

  async letIn(request: Request, may: Visitor["may"], name: string): Promise<void> {
    const value = JSON.stringify([may, name, this.now() + LASTS_MS[may]] satisfies z.infer<typeof Cookie>);
    await setSignedCookie(request, this.cookie, value, this.key("session"), {
      httpOnly: true,
      sameSite: "Strict",
      secure: new URL(request.req.url).protocol === "https:",
      maxAge: LASTS_MS[may] / 1_000,
    });
  }

  sendAway(request: Request): void {
    deleteCookie(request, this.cookie);
  }

  isPassword(given: unknown): boolean {
    return typeof given === "string" && isSame(given, this.password());
  }

  /** The end of the link with which one may look. */
  isLink(given: string): boolean {
    return isSame(given, lookingToken(this.password()));
  }

  /** Stands in the forms that this visitor is shown: another site's page does not know it. */
  formToken({ name, until }: Visitor): string {
    return signed(this.password(), `form ${until} ${name}`);
  }

  isFormToken(visitor: Visitor, given: unknown): boolean {
    return typeof given === "string" && isSame(given, this.formToken(visitor));
  }

  private key(purpose: string): string {
    return signed(this.password(), purpose);
  }
}

/** The token in the link with which one may look, and nothing else, until there is a new password. */
export function lookingToken(password: string): string {
  return signed(password, "look");
}

function signed(password: string, text: string): string {
  return createHmac("sha256", password).update(text).digest("base64url");
}

/** In the same time wherever they differ. A slow hash would protect nothing: the file has the password itself, to be printed. */
function isSame(one: string, other: string): boolean {
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(one), digest(other));
}

function read(value: string | false | undefined): z.infer<typeof Cookie> | null {
  return typeof value === "string" ? (Cookie.safeParse(jsonOrNull(value)).data ?? null) : null;
}
