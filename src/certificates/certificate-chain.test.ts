import { expect, it } from "vitest";
import { renderAdvice } from "../base/remedy.ts";
import {
  CHAIN_CASES,
  fullChain,
  intermediate,
  leaf,
  now,
  otherCa,
  otherChain,
  root,
} from "../../test/support/tls/certificate-chain-cases.ts";
import { issueCertificateChain } from "../../test/support/tls/certificate-chain.ts";
import {
  describeCertificateChain,
  parseCertificates,
  findTrustAnchor,
  findCertificateChainProblem,
} from "./certificate-chain.ts";
import { getChainExpiry } from "./certificate-expiry.ts";
import { parseCertificateInfo } from "./pem.ts";

it.each(CHAIN_CASES)("accepts or rejects a chain as nodes would: %s", async (_, ca, cert, expected) => {
  const problem = await findCertificateChainProblem(ca, { ...leaf, cert }, now, true);
  if (expected === null) expect(problem).toBeNull();
  else expect(`${problem?.reason}; ${renderAdvice(problem?.next ?? "")}`).toMatch(expected);
});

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

it("takes the earliest expiry from the issuers in either file, and ignores unrelated certificates", async () => {
  const expiresAt = Math.floor(now / 1000) * 1000 + 2 * 86_400_000;
  const chain = await issueCertificateChain({ intermediateExpiresAt: expiresAt });
  const getExpiry = (cert: string, ca: string) =>
    getChainExpiry(describeCertificateChain(parseCertificates(cert), parseCertificates(ca)));
  expect(getExpiry(chain.leaf.cert + chain.intermediate, otherCa.cert + chain.root)).toBe(expiresAt);
  expect(getExpiry(chain.leaf.cert + otherCa.cert, chain.root + chain.intermediate)).toBe(expiresAt);
});
