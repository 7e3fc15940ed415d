import { createHash, timingSafeEqual } from "node:crypto";

/**
 * Compares two secrets in constant time. A slow hash would add no protection, because the password is stored
 * in plaintext so that it can be printed.
 */
export function isSameSecret(one: string, other: string): boolean {
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(one), digest(other));
}
