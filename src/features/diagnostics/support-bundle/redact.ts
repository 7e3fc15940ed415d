import { PASSWORD_SETTING_PATTERN } from "../../../config/reserved-directives.ts";

/**
 * Redacts secrets from text: the cluster's known secrets by value, and anything else that resembles a secret
 * by pattern.
 */

export const REDACTED = "[redacted]";

interface RedactionRule {
  /** Describes the rule in `MANIFEST.json`. */
  description: string;
  /** A global pattern that is applied to each line. Only the private key pattern spans lines. */
  pattern: RegExp;
  replacement: string;
}

/** Matches key names that indicate a secret value, such as `auth_token` or `aws_secret_access_key`. */
const SECRET_NAME = `${PASSWORD_SETTING_PATTERN}|[\\w-]{0,60}(?:secret|secret_access_key|token|api_?key|REDISCLI_AUTH)`;

export const REDACTION_RULES: readonly RedactionRule[] = [
  {
    description: "age identities",
    pattern: /AGE-SECRET-KEY-[A-Z0-9-]+/gi,
    replacement: REDACTED,
  },
  {
    description: "user names and passwords in URLs",
    pattern: /(:\/\/)[^\s/@"'`<>?#]+@/gi,
    replacement: `$1${REDACTED}@`,
  },
  {
    description: "incoming webhook URLs",
    pattern:
      /https?:\/\/(?:hooks\.slack\.com|discord(?:app)?\.com\/api\/webhooks|[\w.-]+\.webhook\.office\.com)\/[^\s"'`<>]+/gi,
    replacement: REDACTED,
  },
  {
    description: "secrets in URL query strings",
    pattern:
      /([?&](?:[\w-]*(?:token|key|secret|password|signature)|sig|auth|X-Amz-(?:Signature|Credential|Security-Token))=)[^&\s"'`<>]+/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    description: "HTTP Authorization headers",
    pattern: /\b((?:proxy-)?authorization["']?\s*[:=]\s*["']?(?:basic|bearer|digest|token)\s+)[^\s"',]+/gi,
    replacement: `$1${REDACTED}`,
  },
  { description: "AWS access keys", pattern: /\b(?:AKIA|ASIA)[0-9A-Z]{16}\b/g, replacement: REDACTED },
  {
    description: "password hashes in ACL rules",
    pattern: /([#!])[0-9a-f]{64}\b/gi,
    replacement: `$1${REDACTED}`,
  },
  {
    description: "passwords in ACL rules",
    pattern: /[<>](?<=\buser\s+\S+\s(?:.*\s)?[<>])[^\s"']+/gi,
    replacement: `>${REDACTED}`,
  },
  {
    description: "passwords in configuration files",
    pattern: new RegExp(
      `((?:^|>>> ['"]|CONFIG SET )[ \\t]*(?:sentinel[ \\t]+)?(?:${PASSWORD_SETTING_PATTERN}(?<!auth-pass)|auth-pass[ \\t]+\\S+)[ \\t]+)(?!""|''|\\[redacted\\])\\S.*?(?='?$)`,
      "gi",
    ),
    replacement: `$1${REDACTED}`,
  },
  {
    description: "values of keys and variables whose names indicate a secret",
    pattern: new RegExp(
      `((?:^|[\\s{,;"'])["']?(?:${SECRET_NAME})["']?(?:=|:[ \\t]*))(?!\\d{1,9}(?![^\\s,;}])|null\\b|true\\b|false\\b|""|''|"?\\[redacted\\])(?:"(?:[^"\\\\]|\\\\.)*"|'[^']*'|[^\\s"',;{}[\\]]+)`,
      "gi",
    ),
    replacement: `$1"${REDACTED}"`,
  },
  // Matches the remaining lines of a private key whose header was truncated or that is embedded in another
  // format.
  {
    description: "lines of private keys",
    pattern: /^([ \t"']*)[A-Za-z0-9+/]{64}([ \t"',]*)$/g,
    replacement: `$1${REDACTED}$2`,
  },
];

/**
 * Matches a PEM private key on several lines, or on one line with escaped `\n`. If the footer is missing,
 * matches up to the end of the text.
 */
const PRIVATE_KEY_RULE: RedactionRule = {
  description: "private keys",
  pattern: /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|$)/g,
  replacement: REDACTED,
};

/** The number of redactions in a text, by method. */
export interface RedactionCounts {
  /** Matches of the cluster's known secrets. */
  byValue: number;
  /** Matches of patterns for secrets. */
  byPattern: number;
}

interface RedactionResult {
  bytes: Buffer;
  replaced: RedactionCounts;
}

/**
 * Returns a function that redacts known secrets by value, and any other text that resembles a secret by
 * pattern.
 *
 * Content is matched as latin1, so the remaining bytes of a log are preserved in any encoding.
 * @param secrets the known secret values, each a single line
 */
export function createRedactor(secrets: readonly string[]): (content: string | Buffer) => RedactionResult {
  const secretsPattern = buildSecretsPattern(secrets);
  return (content) => {
    const replaced: RedactionCounts = { byValue: 0, byPattern: 0 };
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
      "byValue",
    );
    const lines = applyRule(withoutKnownSecrets, PRIVATE_KEY_RULE, "byPattern").split("\n");
    const redactedLines = lines.map((line) =>
      REDACTION_RULES.reduce((text, rule) => applyRule(text, rule, "byPattern"), line),
    );
    return { bytes: Buffer.from(redactedLines.join("\n"), "latin1"), replaced };
  };
}

function buildSecretsPattern(secrets: readonly string[]): RegExp {
  const bytes = secrets.map((each) => Buffer.from(each).toString("latin1"));
  const distinct = [...new Set(bytes)].filter((each) => each !== "");
  // Match the longest secret first, because one secret may be a prefix of another.
  const patterns = distinct.sort((a, b) => b.length - a.length).map(buildSecretPattern);
  return new RegExp(patterns.length === 0 ? "(?!)" : patterns.join("|"), "g");
}

function buildSecretPattern(value: string): string {
  const escaped = value.replaceAll(/[\\^$.*+?()[\]{}|/-]/g, String.raw`\$&`);
  return isShortSecret(value) ? `(?<![A-Za-z0-9_-])${escaped}(?![A-Za-z0-9_-])` : escaped;
}

/**
 * A secret shorter than this may be part of a common word: the password `redis` must not redact every node
 * name.
 */
const MIN_SUBSTRING_MATCH_LENGTH = 8;

/** Returns true if a secret is so short that it is redacted only where it appears as a separate word. */
export function isShortSecret(value: string): boolean {
  return value.length < MIN_SUBSTRING_MATCH_LENGTH;
}
