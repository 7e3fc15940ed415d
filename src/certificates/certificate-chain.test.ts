import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { renderAdvice } from "../base/remedy.ts";
import { issueCertificateChain } from "../../test/support/certificate-chain.ts";
import { hasOpenssl } from "../../test/support/external-tls-cluster.ts";
import { createCertificateAuthority } from "./certificate-authority.ts";
import { findTrustAnchor, findCertificateChainProblem } from "./certificate-chain.ts";
import { parseCertificateInfo } from "./pem.ts";

const { root, intermediate, leaf } = await issueCertificateChain();
const otherChain = await issueCertificateChain();
const now = Date.now();
const otherCa = await createCertificateAuthority({
  name: "Another Root",
  notBefore: now,
  notAfter: now + 86_400_000,
});
const fullChain = { ...leaf, cert: leaf.cert + intermediate };

/** Valid and invalid chains: label, CA file, certificate file, and the expected problem (null if valid). */
const CASES = [
  ["intermediate CA after the leaf", root, fullChain.cert, null],
  ["intermediate CA in the CA file", intermediate + root, leaf.cert, null],
  ["unrelated CA in the CA file", otherCa.cert + root, fullChain.cert, null],
  ["root CA in both files", root, fullChain.cert + root, null],
  [
    "missing root CA",
    intermediate,
    leaf.cert,
    /Issuing was signed by Example Root.*neither.*must contain the self-signed root CA/,
  ],
  [
    "missing root CA, intermediate CA in both files",
    intermediate,
    fullChain.cert,
    /the nodes would not trust each other/,
  ],
  ["missing intermediate CA", root, leaf.cert, /signed by Example Issuing.*after the node certificate/],
  ["root CA presented but not trusted", intermediate, fullChain.cert + root, /does not contain Example Root/],
  ["different root CA with the same name", otherChain.root, fullChain.cert, /signed by Example Root/],
  [
    "intermediate CA before the leaf",
    root,
    intermediate + leaf.cert,
    /first certificate in the file is Example Issuing.*node certificate first/,
  ],
] as const;

it.each(CASES)("accepts or rejects a chain as nodes would: %s", async (_, ca, cert, expected) => {
  const problem = await findCertificateChainProblem(ca, { ...leaf, cert }, now, true);
  if (expected === null) expect(problem).toBeNull();
  else expect(`${problem?.reason}; ${renderAdvice(problem?.next ?? "")}`).toMatch(expected);
});

it.skipIf(!hasOpenssl()).each(CASES.slice(0, -1))(
  "agrees with openssl verify: %s",
  (_, ca, cert, expected) => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-chain-"));
    writeFileSync(join(dir, "ca"), ca);
    writeFileSync(join(dir, "cert"), cert);
    const verify = () =>
      execFileSync("openssl", ["verify", "-CAfile", "ca", "-untrusted", "cert", "cert"], {
        cwd: dir,
        stdio: "pipe",
      });
    if (expected === null) expect(String(verify())).toContain("OK");
    else expect(verify).toThrow();
    rmSync(dir, { recursive: true });
  },
);

it("reports an expired intermediate CA, a mismatched key and invalid PEM", async () => {
  const expiredChain = await issueCertificateChain({ intermediateExpiresAt: now - 1_000 });
  const problem = await findCertificateChainProblem(
    expiredChain.root,
    { ...expiredChain.leaf, cert: expiredChain.leaf.cert + expiredChain.intermediate },
    now,
    true,
  );
  expect(problem?.reason).toMatch(/Example Issuing, an issuer of.*certificate expired/);
  const keyProblem = await findCertificateChainProblem(
    root,
    { ...fullChain, key: otherChain.leaf.key },
    now,
    true,
  );
  expect(keyProblem?.reason).toMatch(/private key does not match the certificate/);
  await expect(findCertificateChainProblem("no certificate", fullChain, now, true)).rejects.toThrow();
});

it("accepts a serverAuth-only certificate only if client certificates are not requested", async () => {
  const server = await issueCertificateChain({ usages: ["server"] });
  const pair = { ...server.leaf, cert: server.leaf.cert + server.intermediate };
  expect(await findCertificateChainProblem(server.root, pair, now, false)).toBeNull();
  const problem = await findCertificateChainProblem(server.root, pair, now, true);
  expect(`${problem?.reason}; ${renderAdvice(problem?.next ?? "")}`).toMatch(
    /does not allow clientAuth.*clientCertificates: off/,
  );
  const client = await issueCertificateChain({ usages: ["client"] });
  expect((await findCertificateChainProblem(client.root, client.leaf, now, false))?.reason).toMatch(
    /serverAuth/,
  );
});

it("finds the trust anchor in a file with several CAs", () => {
  const getName = (pem: string) => parseCertificateInfo(pem).name;
  expect(getName(findTrustAnchor(otherCa.cert + intermediate + root, leaf.cert))).toBe("Example Root");
  expect(getName(findTrustAnchor(otherCa.cert, leaf.cert))).toBe("Another Root");
});
