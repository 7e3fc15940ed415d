import { describe, expect, it } from "vitest";
import { listSecretEncodings } from "./known-secrets.ts";
import { isShortSecret, REDACTED, createRedactor } from "./redact.ts";

const SECRET = "9f8e7d6c5b4a39281706f5e4d3c2b1a0";
const HASH = "5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8";
const KEY = [
  "-----BEGIN EC PRIVATE KEY-----",
  "MHcCAQEEIBKw0ZqV8sEwq0g1pM9O2Z0lUu9oH5wq6Yk3nE5o3r2boAoGCCqGSM49",
  "AwEHoUQDQgAEw3zq==",
  "-----END EC PRIVATE KEY-----",
];

const redact = (text: string, secrets: readonly string[] = []) =>
  createRedactor(secrets)(text).bytes.toString();

describe("redaction by value", () => {
  it("replaces a secret in any position and any encoding", () => {
    const secret = "pa&ss/wo+rd=1";
    for (const encoded of listSecretEncodings(secret))
      expect(redact(`a ${encoded} b${encoded}c`, listSecretEncodings(secret)), encoded).toBe(
        `a ${REDACTED} b${REDACTED}c`,
      );
  });

  it("replaces the entire secret when another secret is its prefix", () => {
    expect(redact(`x ${SECRET}-longer y`, [SECRET, `${SECRET}-longer`])).toBe(`x ${REDACTED} y`);
  });

  it("replaces a short secret only as a separate word, so names are preserved", () => {
    expect(isShortSecret("redis")).toBe(true);
    expect(redact('redis-master redis_exporter "redis" redis, x=redis', ["redis"])).toBe(
      `redis-master redis_exporter "${REDACTED}" ${REDACTED}, x=${REDACTED}`,
    );
  });

  it("replaces secrets that contain regex metacharacters or non-ASCII characters", () => {
    for (const secret of ["a.b*c(d)[e]$^|", "pässwörter", "密码密码密码"])
      expect(redact(`x${secret}y axbbc`, [secret])).toBe(`x${REDACTED}y axbbc`);
  });

  it("preserves binary content", () => {
    const bytes = Buffer.from([0xff, 0xfe, 0x00, 0x0a, 0x80, 0x0d, 0x0a, 0xc3]);
    expect(createRedactor([SECRET])(bytes).bytes).toEqual(bytes);
  });

  it("counts the redactions by value and by pattern", () => {
    const text = `${SECRET} ${SECRET}\nrequirepass x\n${KEY.join("\n")}\n`;
    expect(createRedactor([SECRET])(text).replaced).toEqual({ byValue: 2, byPattern: 2 });
  });
});

describe("redaction by pattern", () => {
  it.each([
    ["requirepass hunter2", `requirepass ${REDACTED}`],
    ['masterauth "two words"', `masterauth ${REDACTED}`],
    ["sentinel auth-pass mymaster hunter2", `sentinel auth-pass mymaster ${REDACTED}`],
    ["sentinel sentinel-pass hunter2", `sentinel sentinel-pass ${REDACTED}`],
    [">>> 'requirepass hunter2'", `>>> 'requirepass ${REDACTED}'`],
    ["tls-key-file-pass hunter2", `tls-key-file-pass ${REDACTED}`],
    [`user app on #${HASH} ~* +@all`, `user app on #${REDACTED} ~* +@all`],
    ["user app on >one >two ~* <three", `user app on >${REDACTED} >${REDACTED} ~* >${REDACTED}`],
    ["redis://app:hunter2@10.0.0.1:6379/0", `redis://${REDACTED}@10.0.0.1:6379/0`],
    ["see https://token@example.com/x", `see https://${REDACTED}@example.com/x`],
    ["post https://hooks.slack.com/services/T0/B0/xyz now", `post ${REDACTED} now`],
    ["GET /hook?id=7&token=abc&x=1", `GET /hook?id=7&token=${REDACTED}&x=1`],
    ["Authorization: Bearer abc.def", `Authorization: Bearer ${REDACTED}`],
    ["key AKIAIOSFODNN7EXAMPLE used", `key ${REDACTED} used`],
    [`AGE-SECRET-KEY-1${"Q".repeat(58)}`, REDACTED],
    ["REDIS_PASSWORD=hunter2 x", `REDIS_PASSWORD="${REDACTED}" x`],
    ['  "masterauth": "two words",', `  "masterauth": "${REDACTED}",`],
    ['{"api_key":"abc","a":1}', `{"api_key":"${REDACTED}","a":1}`],
    [`cert: "${KEY.join(String.raw`\n`)}", next`, `cert: "${REDACTED}", next`],
    [`  "${"Ab3+".repeat(16)}",`, `  "${REDACTED}",`],
  ])("redacts %s", (line, expected) => expect(redact(line)).toBe(expected));

  it("redacts a multi-line private key up to its footer or the end of the text", () => {
    expect(redact(["before", ...KEY, "after", ""].join("\n"))).toBe(`before\n${REDACTED}\nafter\n`);
    expect(redact(["before", ...KEY.slice(0, -1), ""].join("\n"))).toBe(`before\n${REDACTED}`);
  });

  it.each([
    "# The password of every node: see security.passwordFile",
    '"passwordFile": "/srv/app/secret",',
    'requirepass ""',
    '"masterauth": "",',
    '"password": null,',
    '  "token": 12,',
    "image: redis@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
    "sentinel myid 6e7fc2bd13f6d5da461e640450c2714f6d487971",
    "mail ops@example.com",
    "user default off ~* &* +@all",
    "tls-key-file /srv/app/tls/redis-master.key",
    "-----BEGIN CERTIFICATE-----",
  ])("does not redact %s", (line) => expect(redact(line)).toBe(line));
});
