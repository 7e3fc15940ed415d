import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateHybridIdentity, identityToRecipient } from "age-encryption";
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { generateIdentity } from "../../../test/support/recovery/age-keys.ts";
import { createSilentIo } from "../../../test/support/cli.ts";
import { createCertificateAuthority, issueCertificate } from "../../certificates/certificate-authority.ts";
import { loadTopology } from "../../config/load-topology.ts";
import { readPassword } from "../../runtimes/control-plane/secrets/password-source.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { runValidateCommand } from "./validate-command.ts";

type Files = Record<string, string | Buffer>;

const dir = mkdtempSync(join(tmpdir(), "vedette-user-files-"));
afterAll(() => rmSync(dir, { recursive: true }));

// Without Redis on PATH, `validate` starts no server.
for (const name of ["sh", "cat"]) symlinkSync(`/bin/${name}`, join(dir, name));
beforeEach(() => void vi.stubEnv("PATH", dir));
afterEach(() => vi.unstubAllEnvs());

/** Writes the files and a configuration, and returns the path of the configuration. */
function writeProject(yaml: string, files: Files): string {
  for (const [name, content] of Object.entries({ ...files, "vedette.yaml": yaml }))
    writeFileSync(join(dir, name), content, { mode: 0o600 });
  return join(dir, "vedette.yaml");
}

/** Returns the output of a failed `validate`, or "" if it passes. */
async function validate(yaml: string, files: Files): Promise<string> {
  const lines: string[] = [];
  const io = { ...createSilentIo(), out: (line: string) => void lines.push(line) };
  const options = { file: writeProject(yaml, files) };
  return (await runValidateCommand({ io, options, args: [], passthroughArgs: [] })) === 0
    ? ""
    : lines.join("\n");
}

const toUtf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, "utf16le");

describe.each(["passwordFile: pw", "passwordCommand: cat pw"])("a password from %s", (source) => {
  const yaml = `security: { ${source} }`;

  it.each(["s3cret\r\n", "s3cret\r"])("ends before the line end of %j", (pw) => {
    expect(readPassword(loadTopology(writeProject(yaml, { pw }), dir).topology)).toBe("s3cret");
  });

  it.each([
    ["byte order mark", "\uFEFFs3cret\n"],
    ["UTF-16", toUtf16("s3cret\r\n")],
    ["Latin-1", Buffer.from("s3creté\n", "latin1")],
  ])("is refused with the cause %s", async (cause, pw) => {
    const output = await validate(yaml, { pw });
    expect(output).toContain(cause);
    expect(output).not.toContain("s3cret");
  });
});

it.each([
  "monitoring: { alertmanager: { slack: { channel: '#ops', urlFile: secret } } }",
  "monitoring: { grafana: { passwordFile: secret } }",
])("refuses a file that the service would misread: %s", async (yaml) => {
  const url = "https://example.com/hook\r\n";
  expect(await validate(yaml, { secret: url })).toBe("");
  expect(await validate(yaml, { secret: `\uFEFF${url}` })).toContain("byte order mark");
  expect(await validate(yaml, { secret: toUtf16(url) })).toContain("UTF-16");
});

it("reports only the refusal for a secret key in place of its file", async () => {
  const key = await generateIdentity();
  const output = await validate(
    `security: { tls: on, certificates: { ca: ~/ca, cert: ~/cert, key: ${key} } }`,
    {},
  );
  expect(output.match(/security\.certificates\./g)).toHaveLength(3);
  expect(output).not.toContain(key.slice(16, 26));
});

it("accepts post-quantum recipients, but not together with others", async () => {
  const [hybrid, classic] = await Promise.all(
    [generateHybridIdentity, generateIdentity].map(async (generate) => identityToRecipient(await generate())),
  );
  const load = (recipients: string) => () =>
    loadTopology(writeProject(`backup: { recipients: [${recipients}] }`, {}), dir);
  expect(load(`${hybrid}`)).not.toThrow();
  expect(load(`${hybrid}, ${classic}`)).toThrow("keep only one kind");
});

describe("an identity file", () => {
  const yaml = "backup: { identityFile: id }";

  it("may have a BOM, CR line ends and a post-quantum key", async () => {
    const keys = [await generateIdentity(), await generateHybridIdentity()];
    const file = writeProject(yaml, { id: `\uFEFF# created today\r${keys.join("\r")}\r` });
    expect(readAgeIdentities(loadTopology(file, dir).topology)).toEqual(keys);
  });

  it.each([
    ["UTF-16", toUtf16],
    ["line 1 is truncated", (key: string) => key.slice(0, -4)],
    ["no age identity", () => "# only a comment\n"],
  ])("is refused with the cause %s", async (cause, save) => {
    const key = await generateIdentity();
    const output = await validate(yaml, { id: save(key) });
    expect(output).toMatch(new RegExp(`backup.identityFile: .*/id: .*${cause}`));
    expect(output).not.toContain(key.slice(16, 26));
  });
});

describe("supplied certificates", async () => {
  const yaml = "security: { tls: on, certificates: { ca: ca, cert: cert, key: key } }";
  const validity = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 90 * 86_400_000 };
  const authority = await createCertificateAuthority({ name: "CA", ...validity });
  const pair = await issueCertificate(authority, { name: "node", hosts: ["127.0.0.1"], ...validity });
  const files = { ca: authority.cert, ...pair };
  const key = createPrivateKey(pair.key);
  const encryption = { format: "pem", cipher: "aes-256-cbc", passphrase: "x" } as const;

  it("may have a BOM and CRLF line ends", async () => {
    const saved = Object.entries(files).map(([name, text]) => [
      name,
      `\uFEFF${text.replaceAll("\n", "\r\n")}`,
    ]);
    expect(await validate(yaml, Object.fromEntries(saved) as Files)).toBe("");
  });

  it.each([
    ["key", "passphrase", key.export({ type: "pkcs8", ...encryption })],
    ["key", "passphrase", key.export({ type: "sec1", ...encryption })],
    ["key", "DER", key.export({ type: "pkcs8", format: "der" })],
    ["key", "no PEM private key", pair.cert],
    ["key", "truncated", pair.key.slice(0, 100)],
    ["key", "UTF-16", toUtf16(pair.key)],
    ["ca", "DER", new X509Certificate(authority.cert).raw],
    ["ca", "no PEM certificate", ""],
    ["ca", "CR line ends", authority.cert.replaceAll("\n", "\r")],
    ["cert", "truncated", pair.cert.slice(0, 200)],
  ])("names the %s file and the cause %s", async (part, cause, content) => {
    expect(await validate(yaml, { ...files, [part]: content })).toMatch(
      new RegExp(`^\\S+ security.certificates.${part}: ${dir}/${part}: [^;]*${cause}`),
    );
  });
});
