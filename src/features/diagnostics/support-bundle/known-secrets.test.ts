import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createUniformPasswords } from "../../../../test/support/fixtures/security-fixtures.ts";
import { createCertificateAuthority } from "../../../certificates/certificate-authority.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { collectSecretsToRedact, parseSecrets } from "./known-secrets.ts";
import { createResolvedTopologyFile } from "./collect-config.ts";
import { findPasswordsInConfig } from "./collect-nodes.ts";
import { createRedactor } from "./redact.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-known-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function writeTestFile(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text);
}

function parseTestTopology(text: string) {
  return parseTopology(text, join(dir, "vedette.yaml"), "vedette.yaml").topology;
}

const EMPTY_SECRETS = { passwords: null, alternatePasswords: {}, tls: null };

it("collects secrets from the state directory, configured files and the environment", async () => {
  const { key } = await createCertificateAuthority({
    name: "x",
    notBefore: Date.now(),
    notAfter: Date.now() + 1e6,
  });
  const body = key.split("\n").filter((line) => line.length >= 16 && !line.startsWith("-----"));
  writeTestFile(".vedette/mymaster/secrets/operator", "of-the-operator\n");
  writeTestFile(".vedette/mymaster/secrets/app.previous", "of-the-app-before\n");
  writeTestFile(".vedette/mymaster/tls/ca.key", key);
  writeTestFile(".vedette/mymaster/tls/ca.crt", "no secret at all\n");
  writeTestFile(".vedette/mymaster/grafana/admin-password", "of-grafana\n");
  writeTestFile("mail", "of-the-mail-server\n");
  writeTestFile("slack", "https://hooks.example.com/of-slack\n");
  writeTestFile("identity", "# public key: age1abc\nAGE-SECRET-KEY-1ABCDEF\n");
  writeTestFile(
    "aws",
    "[default]\naws_access_key_id = of-aws-id\naws_secret_access_key=of-aws\nregion = eu\n",
  );
  const known = collectSecretsToRedact(
    parseTestTopology(`
security: { auth: acl, passwordEnv: APP_PASSWORD }
backup: { s3: { url: "s3://bucket" }, identityFile: identity }
monitoring:
  alertmanager:
    webhook: https://example.com/of-the-webhook
    email: { to: a@b, from: a@b, smarthost: "m:25", passwordFile: mail }
    slack: { channel: "#r", urlFile: slack }
`),
    {
      ...EMPTY_SECRETS,
      passwords: createUniformPasswords("in-use-now"),
      alternatePasswords: { application: "in-use-too" },
    },
    { APP_PASSWORD: "of-the-environment", AWS_SHARED_CREDENTIALS_FILE: join(dir, "aws") },
  );
  expect(known.values.toSorted()).toEqual(
    [
      ...body,
      "AGE-SECRET-KEY-1ABCDEF",
      "https://example.com/of-the-webhook",
      "https://hooks.example.com/of-slack",
      "in-use-now",
      "in-use-too",
      "of-aws",
      "of-aws-id",
      "of-grafana",
      "of-the-app-before",
      "of-the-environment",
      "of-the-mail-server",
      "of-the-operator",
    ].toSorted(),
  );
  expect(known.unreadable).toEqual([]);
  expect(known.encodedValues).toContain(createHash("sha256").update("of-grafana").digest("hex"));
  expect(JSON.stringify(known.kinds)).not.toMatch(/of-|in-use/);
});

it("reports secret files that cannot be read", () => {
  mkdirSync(join(dir, "identity")); // A directory, because root can read any file.
  const known = collectSecretsToRedact(
    parseTestTopology("backup: { identityFile: identity }\n"),
    EMPTY_SECRETS,
    {},
  );
  expect(known.unreadable).toEqual([
    { path: join(dir, "identity"), reason: expect.stringContaining("EISDIR") },
  ]);
});

it("finds no secrets in an empty state directory", () => {
  const { values, unreadable } = collectSecretsToRedact(
    { ...buildDefaultCluster().topology, stateDir: dir },
    EMPTY_SECRETS,
    {},
  );
  expect([values, unreadable]).toEqual([[], []]);
});

it("finds passwords in rewritten configuration files, and also redacts them by pattern", () => {
  const conf = [
    "requirepass old-one",
    '# requirepass "comment"',
    'masterauth "with \\"space\\" "',
    "tls-key-file-pass of-a-key",
    "tls-client-key-file-pass of-another",
    "search-oss-global-password of-a-module",
    "user app on >of-app #0123 ~* <not-any-more",
    "sentinel auth-pass mymaster of-auth",
    "sentinel sentinel-pass of-sentinel",
    'requirepass ""',
  ].join("\n");
  const passwords = findPasswordsInConfig(conf);
  expect(passwords).toEqual([
    "old-one",
    'with "space" ',
    "of-a-key",
    "of-another",
    "of-a-module",
    "of-app",
    "not-any-more",
    "of-auth",
    "of-sentinel",
  ]);
  const redacted = createRedactor([])(conf).bytes.toString();
  expect(passwords.filter((secret) => redacted.includes(secret))).toEqual([]);
});

it("extracts the non-empty lines of a plain file and the body of a PEM key", () => {
  expect(parseSecrets("a\r\n\nb\n", "lines")).toEqual(["a", "b"]);
  const pem =
    "-----BEGIN PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nabcdefghijklmnop\nab==\n-----END PRIVATE KEY-----\n";
  expect(parseSecrets(pem, "pem")).toEqual(["abcdefghijklmnop"]);
});

it("keeps the additional users' passwords and password commands out of a bundle", () => {
  writeTestFile("pw", "from-the-file\n");
  const users =
    "{ a: { rules: +get, passwordFile: pw }, b: { rules: +get, passwordEnv: PW }, c: { rules: +get, passwordCommand: echo from-the-command } }";
  const resolved = parseTopology(
    `security: { auth: acl, users: ${users} }`,
    join(dir, "vedette.yaml"),
    "vedette.yaml",
  );
  const secrets = { ...EMPTY_SECRETS, additionalPasswords: [{ user: "c", password: "from-the-command" }] };
  const known = collectSecretsToRedact(resolved.topology, secrets, { PW: "from-the-variable" });
  expect([...known.values].toSorted()).toEqual(["from-the-command", "from-the-file", "from-the-variable"]);
  expect(createResolvedTopologyFile(resolved).content).not.toContain("from-the-command");
});
