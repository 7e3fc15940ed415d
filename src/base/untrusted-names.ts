/**
 * Key names and client names are chosen by applications. They can be binary, huge or secret, such as a session token.
 * `escapeName` makes a name safe for an operator's screen, and `toNamePattern` for alerts, metrics, logs and findings.
 */

const MAX_DISPLAYED_BYTES = 100;
const MAX_SEGMENTS = 8;
const MAX_PATTERN_LENGTH = 80;

/**
 * Returns a name as printable ASCII, with the escapes that `redis-cli` accepts in double quotes. A name of more than
 * 100 bytes is shortened, and ends with `...`.
 */
export function escapeName(name: string | Buffer): string {
  const bytes = typeof name === "string" ? Buffer.from(name.slice(0, MAX_DISPLAYED_BYTES + 1)) : name;
  const escaped = bytes
    .toString("latin1", 0, MAX_DISPLAYED_BYTES)
    .replace(/[^ -~]|["\\]/g, (char) =>
      char === '"' || char === "\\" ? `\\${char}` : `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`,
    );
  return bytes.length > MAX_DISPLAYED_BYTES ? `${escaped}...` : escaped;
}

/** The part of a camel case word after its first: `Cache`, `By`, or an acronym that no other acronym follows. */
const HUMP = "(?:[A-Z][a-z]{2,19}|By|To|Of|Id|[A-Z]{2,5}(?=[A-Z][a-z]{2}|[^A-Za-z]|$))";
const TERMS_WITH_DIGITS = String.raw`v\d|s3|ec2|oauth2|[bp]2[bcp]|[ikl]\d\d?[ns]`;
/** Matches a lowercase, uppercase or camel case word, or a common term such as `v2`. A run of hexadecimal digits is not one. */
const WORD = String.raw`(?![a-f]{8}|[A-F]{8})(?:(?:[A-Za-z][a-z]{0,19}|[A-Z]{2,16})${HUMP}{0,4}(?:V\d)?|${TERMS_WITH_DIGITS})`;
const PUNCTUATION = "[-_.{} #=]";
/** Matches the words at the start of a segment, with the punctuation around them. */
const LEADING_WORDS = new RegExp(`^${PUNCTUATION}*(?:${WORD}(?:${PUNCTUATION}+|$))*`);
/** Matches the word in `user123` or `tenant42_orders`. */
const NUMBERED_WORD = /^(?![a-f]+\d)[a-z]{3,16}(?=\d+(?:$|[-_.]))/;

/**
 * Splits a name after each `:`, `/` and `|`, and replaces everything that does not look like a word with `*`. For
 * example, `cart:8412:items` becomes `["cart:", "*:", "items"]`, and `job-77` becomes `["job-*"]`.
 *
 * Apart from `*`, the segments contain no character that is special in a glob pattern, a shell's quotes or HTML.
 */
export function splitNamePattern(name: string): string[] {
  const segments: string[] = [];
  let [start, length] = [0, 0];
  for (let end = 0; end <= name.length; end++) {
    const separator = name.charAt(end);
    if (separator !== ":" && separator !== "/" && separator !== "|" && separator !== "") continue;
    const masked = maskSegment(name.slice(start, end));
    length += masked.length + 1;
    const isLast = segments.length === MAX_SEGMENTS || length > MAX_PATTERN_LENGTH;
    const segment = isLast ? "*" : masked + separator;
    const previous = segments.at(-1);
    // A token in Base64 or a path has any number of separators, which must not split its keys into groups.
    if ((isLast || masked === "*") && previous?.at(-2) === "*")
      segments[segments.length - 1] = previous.slice(0, -2) + segment;
    else segments.push(segment);
    if (isLast) break;
    start = end + 1;
  }
  return segments;
}

function maskSegment(segment: string): string {
  if (/@|%40/.test(segment)) return "*"; // an email address
  const [, hashTag, rest = ""] = /^\{([^{}]+)\}([^{}]*)$/.exec(segment) ?? [];
  if (hashTag !== undefined) return `{${maskSegment(hashTag)}}${maskSegment(rest)}`;
  const words = LEADING_WORDS.exec(segment)?.[0] ?? "";
  if (words.length === segment.length) return segment;
  const fixed = words + (NUMBERED_WORD.exec(segment.slice(words.length))?.[0] ?? "");
  return `${/[A-Za-z]/.test(fixed) ? fixed : ""}*`;
}

/** Returns the fixed parts of a name, such as `cart:*:items` for `cart:8412:items`, or `worker-*` for `worker-17`. */
export function toNamePattern(name: string): string {
  return splitNamePattern(name.slice(0, 4 * MAX_PATTERN_LENGTH)).join("");
}
