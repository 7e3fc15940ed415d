import { bech32 } from "@scure/base";

/** Checks age keys without the age library, which is slow to load and quotes an invalid key in its errors. */

/** The length in bytes of each kind of key that the library supports, by its Bech32 prefix. */
const KEY_BYTES = new Map([
  ["age", 32],
  ["age1pq", 1216],
  ["age1tag", 33],
  ["age1tagpq", 1249],
  ["age-secret-key-", 32],
  ["age-secret-key-pq-", 32],
]);

/** Returns true if only some of the recipients are post-quantum ones. age refuses to encrypt for such a list. */
export function hasMixedRecipients(recipients: readonly string[]): boolean {
  return new Set(recipients.map((each) => /^age1(?:tag)?pq1/.test(each))).size > 1;
}

/** Returns true for a recipient or an identity with a supported type, the right length and a correct checksum. */
export function isValidAgeKey(text: string): boolean {
  const decoded = bech32.decodeUnsafe(text, false);
  if (!decoded) return false;
  const bytes = bech32.fromWordsUnsafe(decoded.words);
  return bytes ? bytes.length === KEY_BYTES.get(decoded.prefix) : false;
}
