import { PASSWORD_SETTING_PATTERN } from "../../topology/owned-directives.ts";

/**
 * Takes secrets out of texts: those that are known, by their values, and what looks like one, wherever it stands and whosoever
 * it is. All patterns see bytes as latin1, so that a log in any encoding comes out as it went in.
 */

export const REDACTED = "[redacted]";

interface RedactionRule {
  /** For MANIFEST.json. */
  description: string;
  /** Finds all of a line, but for private keys. */
  pattern: RegExp;
  replacement: string;
}

/** Names that say that what follows is a secret: `auth_token`, `aws_secret_access_key`. */
const SECRET_NAME = `${PASSWORD_SETTING_PATTERN}|[\\w-]{0,60}(?:secret|secret_access_key|token|api_?key|REDISCLI_AUTH)`;

export const REDACTION_RULES: readonly RedactionRule[] = [
  {
    description: "age identities",
    pattern: /AGE-SECRET-KEY-[A-Z0-9-]+/gi,
    replacement: REDACTED,
  },
  {
    description: "user names and passwords in links",
    pattern: /(:\/\/)[^\s/@"'`<>?#]+@/gi,
    replacement: `$1${REDACTED}@`,
  },
  {
    description: "links of incoming webhooks",
    pattern:
      /https?:\/\/(?:hooks\.slack\.com|discord(?:app)?\.com\/api\/webhooks|[\w.-]+\.webhook\.office\.com)\/[^\s"'`<>]+/gi,
    replacement: REDACTED,
  },
  {
    description: "secrets in the query of a link",
    pattern:
      /([?&](?:[\w-]*(?:token|key|secret|password|signature)|sig|auth|X-Amz-(?:Signature|Credential|Security-Token))=)[^&\s"'`<>]+/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    description: "the Authorization header of a request",
    pattern: /\b((?:proxy-)?authorization["']?\s*[:=]\s*["']?(?:basic|bearer|digest|token)\s+)[^\s"',]+/gi,
    replacement: `$1${REDACTED}`,
  },
  { description: "access keys of AWS", pattern: /\b(?:AKIA|ASIA)[0-9A-Z]{16}\b/g, replacement: REDACTED },
  {
    description: "hashes of passwords in ACL rules",
    pattern: /([#!])[0-9a-f]{64}\b/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    description: "passwords in ACL rules",
    pattern: /[<>](?<=\buser\s+\S+\s(?:.*\s)?[<>])[^\s"']+/gi,
    replacement: `>${REDACTED}`,
  },
  {
    description: "passwords in configurations",
    pattern: new RegExp(
      `((?:^|>>> ['"]|CONFIG SET )[ \\t]*(?:sentinel[ \\t]+)?(?:${PASSWORD_SETTING_PATTERN}(?<!auth-pass)|auth-pass[ \\t]+\\S+)[ \\t]+)(?!""|''|\\[redacted\\])\\S.*?(?='?$)`,
      "gi",
    ),
    replacement: `$1${REDACTED}`,
  },
  {
    description: "values of keys and variables whose names say that they are secrets",
    pattern: new RegExp(
      `((?:^|[\\s{,;"'])["']?(?:${SECRET_NAME})["']?(?:=|:[ \\t]*))(?!\\d{1,9}(?![^\\s,;}])|null\\b|true\\b|false\\b|""|''|"?\\[redacted\\])(?:"(?:[^"\\\\]|\\\\.)*"|'[^']*'|[^\\s"',;{}[\\]]+)`,
      "gi",
    ),
    replacement: `$1"${REDACTED}"`,
  },
  // The rest of a key whose beginning was cut off, or that came in other packing.
  {
    description: "lines of private keys",
    pattern: /^([ \t"']*)[A-Za-z0-9+/]{64}([ \t"',]*)$/g,
    replacement: `$1${REDACTED}$2`,
  },
];

/** Over many lines, or on one, with `\n` in it; up to the end of the text when its own end was cut off. */
const PRIVATE_KEY_RULE: RedactionRule = {
  description: "private keys",
  pattern: /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|$)/g,
  replacement: REDACTED,
};

/** How often something was replaced. */
export interface RedactionCounts {
  /** Secrets that this cluster has. */
  known: number;
  /** Text that looks like a secret. */
  looks: number;
}

interface RedactionResult {
  bytes: Buffer;
  replaced: RedactionCounts;
}

/** @param secrets that are known: their values, each of one line */
export function createRedactor(secrets: readonly string[]): (content: string | Buffer) => RedactionResult {
  const secretsPattern = buildSecretsPattern(secrets);
  return (content) => {
    const replaced: RedactionCounts = { known: 0, looks: 0 };
    const applyRule = (
      text: string,
      { pattern, replacement }: Omit<RedactionRule, "description">,
      counter: keyof RedactionCounts,
    ) => {
      const matchCount = text.match(pattern)?.length ?? 0;
      replaced[counter] += matchCount;
      return matchCount === 0 ? text : text.replace(pattern, replacement);
    };
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    const withoutKnownSecrets = applyRule(
      bytes.toString("latin1"),
      { pattern: secretsPattern, replacement: REDACTED },
      "known",
    );
    const lines = applyRule(withoutKnownSecrets, PRIVATE_KEY_RULE, "looks").split("\n");
    const redactedLines = lines.map((line) =>
      REDACTION_RULES.reduce((text, rule) => applyRule(text, rule, "looks"), line),
    );
    return { bytes: Buffer.from(redactedLines.join("\n"), "latin1"), replaced };
  };
}

function buildSecretsPattern(secrets: readonly string[]): RegExp {
  const bytes = secrets.map((each) => Buffer.from(each).toString("latin1"));
  const distinct = [...new Set(bytes)].filter((each) => each !== "");
  // The longest first: one may be the beginning of another.
  const patterns = distinct.sort((a, b) => b.length - a.length).map(buildSecretPattern);
  return new RegExp(patterns.length === 0 ? "(?!)" : patterns.join("|"), "g");
}

function buildSecretPattern(value: string): string {
  const escaped = value.replaceAll(/[\\^$.*+?()[\]{}|/-]/g, String.raw`\$&`);
  return isShortSecret(value) ? `(?<![A-Za-z0-9_-])${escaped}(?![A-Za-z0-9_-])` : escaped;
}

/** Below this length a secret may be part of a common word: `redis` must not blank out every node's name. */
const MIN_SUBSTRING_MATCH_LENGTH = 8;

/** Whether a secret is replaced only where it stands by itself. */
export function isShortSecret(value: string): boolean {
  return value.length < MIN_SUBSTRING_MATCH_LENGTH;
}
