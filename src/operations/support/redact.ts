import { PASSWORD_NAME } from "../../topology/owned-directives.ts";

/**
 * Takes secrets out of texts: those that are known, by their values, and what looks like one, wherever it stands and whosoever
 * it is. All patterns see bytes as latin1, so that a log in any encoding comes out as it went in.
 */

export const REDACTED = "[redacted]";

interface Rule {
  /** For MANIFEST.json. */
  what: string;
  /** Finds all of a line, but for private keys. */
  pattern: RegExp;
  replacement: string;
}

/** Names that say that what follows is a secret: `auth_token`, `aws_secret_access_key`. */
const SECRET_NAME = `${PASSWORD_NAME}|[\\w-]{0,60}(?:secret|secret_access_key|token|api_?key|REDISCLI_AUTH)`;

export const RULES: readonly Rule[] = [
  {
    what: "age identities",
    pattern: /AGE-SECRET-KEY-[A-Z0-9-]+/gi,
    replacement: REDACTED,
  },
  {
    what: "user names and passwords in links",
    pattern: /(:\/\/)[^\s/@"'`<>?#]+@/gi,
    replacement: `$1${REDACTED}@`,
  },
  {
    what: "links of incoming webhooks",
    pattern:
      /https?:\/\/(?:hooks\.slack\.com|discord(?:app)?\.com\/api\/webhooks|[\w.-]+\.webhook\.office\.com)\/[^\s"'`<>]+/gi,
    replacement: REDACTED,
  },
  {
    what: "secrets in the query of a link",
    pattern:
      /([?&](?:[\w-]*(?:token|key|secret|password|signature)|sig|auth|X-Amz-(?:Signature|Credential|Security-Token))=)[^&\s"'`<>]+/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    what: "the Authorization header of a request",
    pattern: /\b((?:proxy-)?authorization["']?\s*[:=]\s*["']?(?:basic|bearer|digest|token)\s+)[^\s"',]+/gi,
    replacement: `$1${REDACTED}`,
  },
  { what: "access keys of AWS", pattern: /\b(?:AKIA|ASIA)[0-9A-Z]{16}\b/g, replacement: REDACTED },
  {
    what: "hashes of passwords in ACL rules",
    pattern: /([#!])[0-9a-f]{64}\b/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    what: "passwords in ACL rules",
    pattern: /[<>](?<=\buser\s+\S+\s(?:.*\s)?[<>])[^\s"']+/gi,
    replacement: `>${REDACTED}`,
  },
  {
    what: "passwords in configurations",
    pattern: new RegExp(
      `((?:^|>>> ['"]|CONFIG SET )[ \\t]*(?:sentinel[ \\t]+)?(?:${PASSWORD_NAME}(?<!auth-pass)|auth-pass[ \\t]+\\S+)[ \\t]+)(?!""|''|\\[redacted\\])\\S.*?(?='?$)`,
      "gi",
    ),
    replacement: `$1${REDACTED}`,
  },
  {
    what: "values of keys and variables whose names say that they are secrets",
    pattern: new RegExp(
      `((?:^|[\\s{,;"'])["']?(?:${SECRET_NAME})["']?(?:=|:[ \\t]*))(?!\\d{1,9}(?![^\\s,;}])|null\\b|true\\b|false\\b|""|''|"?\\[redacted\\])(?:"(?:[^"\\\\]|\\\\.)*"|'[^']*'|[^\\s"',;{}[\\]]+)`,
      "gi",
    ),
    replacement: `$1"${REDACTED}"`,
  },
  // The rest of a key whose beginning was cut off, or that came in other packing.
  {
    what: "lines of private keys",
    pattern: /^([ \t"']*)[A-Za-z0-9+/]{64}([ \t"',]*)$/g,
    replacement: `$1${REDACTED}$2`,
  },
];

/** Over many lines, or on one, with `\n` in it; up to the end of the text when its own end was cut off. */
const PRIVATE_KEY: Rule = {
  what: "private keys",
  pattern: /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|$)/g,
  replacement: REDACTED,
};

/** How often something was replaced. */
export interface Replaced {
  /** Secrets that this cluster has. */
  known: number;
  /** Text that looks like a secret. */
  looks: number;
}

interface Redacted {
  bytes: Buffer;
  replaced: Replaced;
}

/** @param secrets that are known: their values, each of one line */
export function redactor(secrets: readonly string[]): (content: string | Buffer) => Redacted {
  const values = valuesPattern(secrets);
  return (content) => {
    const replaced: Replaced = { known: 0, looks: 0 };
    const without = (text: string, { pattern, replacement }: Omit<Rule, "what">, of: keyof Replaced) => {
      const found = text.match(pattern)?.length ?? 0;
      replaced[of] += found;
      return found === 0 ? text : text.replace(pattern, replacement);
    };
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    const unknown = without(bytes.toString("latin1"), { pattern: values, replacement: REDACTED }, "known");
    const lines = without(unknown, PRIVATE_KEY, "looks").split("\n");
    const clean = lines.map((line) => RULES.reduce((text, rule) => without(text, rule, "looks"), line));
    return { bytes: Buffer.from(clean.join("\n"), "latin1"), replaced };
  };
}

function valuesPattern(secrets: readonly string[]): RegExp {
  const bytes = secrets.map((each) => Buffer.from(each).toString("latin1"));
  const known = [...new Set(bytes)].filter((each) => each !== "");
  // The longest first: one may be the beginning of another.
  const patterns = known.sort((a, b) => b.length - a.length).map(valuePattern);
  return new RegExp(patterns.length === 0 ? "(?!)" : patterns.join("|"), "g");
}

function valuePattern(value: string): string {
  const exact = value.replaceAll(/[\\^$.*+?()[\]{}|/-]/g, String.raw`\$&`);
  return isShort(value) ? `(?<![A-Za-z0-9_-])${exact}(?![A-Za-z0-9_-])` : exact;
}

/** Below this length a secret may be part of a common word: `redis` must not blank out every node's name. */
const SHORT = 8;

/** Whether a secret is replaced only where it stands by itself. */
export function isShort(value: string): boolean {
  return value.length < SHORT;
}
