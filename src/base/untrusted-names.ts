/**
 * Key names and client names are chosen by applications. They can be binary, huge or secret, such as a session token.
 * `escapeName` makes a name safe for an operator's screen, and `toNamePattern` for alerts, metrics, logs and findings.
 */

/** The longest name that JSON output has in full, in bytes. */
export const MAX_COMPLETE_NAME_BYTES = 64 * 1024;
const MAX_DISPLAYED_LENGTH = 500;

/**
 * Returns a name as printable ASCII, with the escapes that `redis-cli` accepts in double quotes. A name of more than
 * `maxBytes` has `...` in place of its middle, because similar names usually differ at one end.
 */
export function escapeName(name: string | Buffer, maxBytes = 100): string {
  const bytes = typeof name === "string" ? Buffer.from(name) : name;
  const half = Math.floor(maxBytes / 2);
  const text =
    bytes.length > maxBytes
      ? `${bytes.toString("latin1", 0, half)}...${bytes.toString("latin1", bytes.length - half)}`
      : bytes.toString("latin1");
  return text.replace(/[^ -~]|["\\]/g, (char) =>
    char === '"' || char === "\\" ? `\\${char}` : `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}

/** Escapes a key's name, and keeps it complete so that it can be copied. */
export const escapeKeyName = (name: Buffer): string => escapeName(name, MAX_COMPLETE_NAME_BYTES);

/** Cuts the middle out of an escaped name that would fill a screen. */
export function shortenName(escaped: string): string {
  if (escaped.length <= MAX_DISPLAYED_LENGTH) return escaped;
  return `${escaped.slice(0, MAX_DISPLAYED_LENGTH / 2)}...${escaped.slice(-MAX_DISPLAYED_LENGTH / 2)}`;
}

/** Of a longer name, only this many characters from the start and the end affect its pattern. */
export const PATTERN_SOURCE = { head: 188, tail: 64, filler: "0x0" } as const;
const MAX_LABELS = 16;
const MAX_PATTERN_LENGTH = 120;

/** The part of a camel case word after its first: `Cache`, `By`, or an acronym that no other acronym follows. */
const HUMP = "(?:[A-Z][a-z]{2,19}|By|To|Of|Id|[A-Z]{2,5}(?=[A-Z][a-z]{2}|$))";
const TERMS_WITH_DIGITS = String.raw`v\d|s3|ec2|oauth2|[bp]2[bcp]|[ikl]\d\d?[ns]`;
/** Matches a lowercase, uppercase or camel case word, or a common term such as `v2`. A run of hexadecimal digits is not one. */
const ASCII_WORD = new RegExp(
  String.raw`^(?![a-f]{8}|[A-F]{8})(?:(?:[A-Za-z][a-z]{0,19}|[A-Z]{2,16})${HUMP}{0,6}(?:V\d)?|${TERMS_WITH_DIGITS})$`,
);
/** Random bytes can be valid UTF-8, but hardly ever several letters of it in a row. */
const OTHER_WORD = /^(?=.*\P{ASCII})(?:[\p{L}\p{M}]{4,20}|[^\p{ASCII}\p{N}]{2,3})$/u;
/** Matches the word in `user123`. */
const NUMBERED_WORD = /^(?![a-f]+\d)[a-z]{3,16}(?=\d+$)/;
/** Matches a name that starts with a short prefix such as `ga4:`, `e2e:` or `feed1:`, which has no word to keep otherwise. */
const SHORT_PREFIX = /^(?:[a-z]{1,2}|[a-f]{3,4})\d{1,2}[a-z]?:/;
/** Short runs of letters occur in every random token, and Kubernetes ends a pod's name with five consonants. */
const ACCIDENTAL_WORD = /^(?:[A-Za-z]{1,2}|[^aeiouy\P{Ll}\P{ASCII}]{5,})$/u;

/** Values whose parts would pass for words: UUIDs, MAC addresses and URL escapes. */
const COMPOUND_ID =
  /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\b(?:[\da-f]{2}[:-]){5}[\da-f]{2}\b|%[\da-f]{2}/gi;
/** This includes the `otp_` of `otp_jane@example.com`, which cannot be told from a first name. */
const EMAIL_ADDRESS =
  /[\p{L}\d.+_'%-]*(?:@|%40)[\p{L}\d-]+(?:(?:\.[\p{L}\d-]+)*\.(?:[a-z]{2,3}|info)\b|(?=\.))/gu;
/** Captures the end of a long name's head, which may be an address whose domain has been cut off. */
const CUT_ADDRESS = /(?<=([\p{L}\d.+_'%@-]{0,64}))/uy;

/** A token, the separators after it, and any bytes that are neither. No separator is special in a glob pattern or HTML. */
const PIECE = /([\p{L}\p{M}\p{N}]*)([-:/|_.{}() #=@,;~+!^]*)([^-:/|_.{}() #=@,;~+!^\p{L}\p{M}\p{N}]*)/uy;
const BASE64_SEPARATORS = /^[-_+/]+$/;

/**
 * Splits a name into labels, each of which is a word or `*`, with the separators after it. Everything that does not look
 * like a word is variable: `cart:8412:items` becomes `["cart:", "*:", "items"]`. The joined labels are a glob pattern
 * that matches the name, and a pattern without `*` is the name itself.
 */
export function splitNamePattern(name: string): string[] {
  const text = maskCompoundIds(cutMiddle(name));
  const labels: string[] = [];
  let length = 0;
  let isAfterBytes = false;
  for (PIECE.lastIndex = 0; PIECE.lastIndex < text.length;) {
    const [, token = "", separators = "", bytes = ""] = PIECE.exec(text) ?? [];
    const previous = labels.at(-1) ?? "";
    const isNearRandom =
      isAfterBytes ||
      (bytes !== "" && (separators === "" || isWildcard(previous))) ||
      (isWildcard(previous) && BASE64_SEPARATORS.test(previous.slice(1)));
    const isWord = isWordLike(token)
      ? !(isNearRandom && ACCIDENTAL_WORD.test(token))
      : labels.length === 0 && SHORT_PREFIX.test(text);
    const word = isWord ? token : token === "" ? "" : (NUMBERED_WORD.exec(token)?.[0] ?? "");
    length += word.length + separators.length;
    if (length > MAX_PATTERN_LENGTH || labels.length >= MAX_LABELS) {
      pushWildcard(labels, "");
      break;
    }
    if (isWord || (token === "" && !isAfterBytes)) labels.push(token + separators);
    else {
      if (word !== "") labels.push(word);
      pushWildcard(labels, separators);
    }
    isAfterBytes = bytes !== "";
    if (isAfterBytes) pushWildcard(labels, "");
  }
  // Base64 pads a token with `=`, and random bytes can end with any separator.
  const last = labels.at(-1) ?? "";
  if (last.length > 1 && isWildcard(last)) labels[labels.length - 1] = `*${/[:})]*$/.exec(last)?.[0] ?? ""}`;
  return labels;
}

const isWildcard = (label: string): boolean => label.startsWith("*");
const isWordLike = (token: string): boolean => ASCII_WORD.test(token) || OTHER_WORD.test(token);

/** Puts the filler in place of a long name's middle. The census may have done so already. */
function cutMiddle(name: string): string {
  const { head, tail, filler } = PATTERN_SOURCE;
  if (name.length < head + filler.length + tail) return name;
  CUT_ADDRESS.lastIndex = head;
  const [, address = ""] = CUT_ADDRESS.exec(name) ?? [];
  return name.slice(0, head - address.length) + filler + name.slice(-tail);
}

function maskCompoundIds(name: string): string {
  return (/@|%40/.test(name) ? name.replace(EMAIL_ADDRESS, "\0") : name).replace(COMPOUND_ID, "\0");
}

/** A token can contain, begin with or end with separators, which must not split its keys into groups. */
function pushWildcard(labels: string[], separators: string): void {
  const previous = labels.pop() ?? "";
  const kept = isWildcard(previous) ? "" : (/^(?:.*[:{(]|[\p{L}\p{M}\p{N}]+.?)/u.exec(previous)?.[0] ?? "");
  if (kept !== "") labels.push(kept);
  labels.push(toWildcardLabel(separators));
}

/** Returns the label that stands for all words with the separators of the given label, such as `*:` for `alice:`. */
export function toWildcardLabel(label: string): string {
  return `*${/[:})]*[^*\p{L}\p{M}\p{N}]$/u.exec(label)?.[0] ?? ""}`;
}

/** Joins labels into a pattern, with one wildcard for several in a row. */
export function joinLabels(labels: readonly string[]): string {
  return labels
    .filter((label, index) => !(isWildcard(label) && isWildcard(labels[index + 1] ?? "")))
    .join("");
}

/** Returns the patterns that have a wildcard for one of a pattern's words, and keep another word. */
export function listWiderPatterns(pattern: string): string[] {
  const words = [...pattern.matchAll(/[\p{L}\p{M}\p{N}]+\*?/gu)];
  if (words.length < 2) return [];
  return words.map(({ index, 0: word }) =>
    `${pattern.slice(0, index)}*${pattern.slice(index + word.length)}`.replace("**", "*"),
  );
}

/** Returns true if a pattern matches a name, or all names of another pattern. */
export function matchesPattern(pattern: string, name: string): boolean {
  const [first = "", ...rest] = pattern.split("*");
  const last = rest.pop();
  if (last === undefined) return name === pattern;
  let end = first.length;
  for (const part of rest) {
    const index = name.indexOf(part, end);
    if (index === -1) return false;
    end = index + part.length;
  }
  return name.startsWith(first) && name.endsWith(last) && end <= name.length - last.length;
}

/** Returns the fixed parts of a name, such as `cart:*:items` for `cart:8412:items`, or `worker-*` for `worker-17`. */
export function toNamePattern(name: string): string {
  return splitNamePattern(name).join("");
}
