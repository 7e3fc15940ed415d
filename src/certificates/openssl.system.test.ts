import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { CHAIN_CASES } from "../../test/support/tls/certificate-chain-cases.ts";
import { createCertificateAuthority, issueCertificate } from "./certificate-authority.ts";

/** Runs `openssl verify` on the files `ca` and `cert`, and returns its output. Throws if it rejects the certificate. */
function verify(ca: string, cert: string, ...flags: string[]): string {
  const cwd = mkdtempSync(join(tmpdir(), "vedette-openssl-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "ca"), ca);
  writeFileSync(join(cwd, "cert"), cert);
  const args = ["verify", "-CAfile", "ca", ...flags, "cert"];
  return execFileSync("openssl", args, { cwd, stdio: "pipe", encoding: "utf8" });
}

it("issues certificates that pass strict OpenSSL verification", async () => {
  const validity = { notBefore: Date.now(), notAfter: Date.now() + 86_400_000 };
  const ca = await createCertificateAuthority({ name: "my cluster CA", ...validity });
  const hosts = ["127.0.0.1", "10.0.0.5", "::1", "localhost", "redis-master"];
  const { cert } = await issueCertificate(ca, { name: "node", hosts, ...validity });
  expect(verify(ca.cert, cert, "-x509_strict")).toContain("OK");
});

it.each(CHAIN_CASES.slice(0, -1))("agrees with openssl verify: %s", (_, ca, cert, expected) => {
  const verifyChain = () => verify(ca, cert, "-untrusted", "cert");
  if (expected === null) expect(verifyChain()).toContain("OK");
  else expect(verifyChain).toThrow("verification failed");
});
