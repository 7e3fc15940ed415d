import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { issueCertificateChain } from "../../test/kit/issued-chain.ts";
import { hasOpenssl } from "../../test/kit/tls-cluster.ts";
import { createCertificateAuthority } from "./authority.ts";
import { findTrustAnchor, findChainProblem } from "./chain.ts";
import { parseCertificateInfo } from "./pem.ts";

const { root, issuing, own: leaf } = await issueCertificateChain();
const otherChain = await issueCertificateChain();
const now = Date.now();
const otherCa = await createCertificateAuthority({
  name: "Another Root",
  notBefore: now,
  notAfter: now + 86_400_000,
});
const fullChain = { ...leaf, cert: leaf.cert + issuing };

/** Good and bad ones, each with what is said of it. */
const CASES = [
  ["the issuing one behind the own", root, fullChain.cert, null],
  ["the issuing one beside the root", issuing + root, leaf.cert, null],
  ["another authority beside the right one", otherCa.cert + root, fullChain.cert, null],
  ["the root in all places", root, fullChain.cert + root, null],
  ["no root", issuing, leaf.cert, /Issuing was signed by Example Root.*neither.*must be there/],
  ["no root, and the issuing one twice", issuing, fullChain.cert, /no node would believe another/],
  ["no issuing one", root, leaf.cert, /signed by Example Issuing.*behind the nodes' own/],
  ["a root that is shown and not trusted", issuing, fullChain.cert + root, /lacks Example Root/],
  ["another root of the same name", otherChain.root, fullChain.cert, /signed by Example Root/],
  [
    "the issuing one first",
    root,
    issuing + leaf.cert,
    /begins with .* Example Issuing.*own certificate first/,
  ],
] as const;

it.each(CASES)("judges as nodes do: %s", async (_, ca, cert, expected) => {
  const problem = await findChainProblem(ca, { ...leaf, cert }, now, true);
  if (expected === null) expect(problem).toBeNull();
  else expect(`${problem?.reason}; ${problem?.next}`).toMatch(expected);
});

it.skipIf(!hasOpenssl()).each(CASES.slice(0, -1))("and as openssl verify: %s", (_, ca, cert, expected) => {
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
});

it("names the one on the way that has run out, and a key of another one", async () => {
  const expiredChain = await issueCertificateChain({ intermediateExpiresAt: now - 1_000 });
  const problem = await findChainProblem(
    expiredChain.root,
    { ...expiredChain.own, cert: expiredChain.own.cert + expiredChain.issuing },
    now,
    true,
  );
  expect(problem?.reason).toMatch(/Example Issuing has signed.*has run out/);
  const keyProblem = await findChainProblem(root, { ...fullChain, key: otherChain.own.key }, now, true);
  expect(keyProblem?.reason).toMatch(/not the key/);
  await expect(findChainProblem("no certificate", fullChain, now, true)).rejects.toThrow();
});

it("takes one for serverAuth alone where nobody asks clients for theirs", async () => {
  const server = await issueCertificateChain({ usages: ["server"] });
  const pair = { ...server.own, cert: server.own.cert + server.issuing };
  expect(await findChainProblem(server.root, pair, now, false)).toBeNull();
  const problem = await findChainProblem(server.root, pair, now, true);
  expect(`${problem?.reason}; ${problem?.next}`).toMatch(
    /not be used for clientAuth.*clientCertificates: off/,
  );
  const client = await issueCertificateChain({ usages: ["client"] });
  expect((await findChainProblem(client.root, client.own, now, false))?.reason).toMatch(/serverAuth/);
});

it("finds the authority that counts among several", () => {
  const getName = (pem: string) => parseCertificateInfo(pem).name;
  expect(getName(findTrustAnchor(otherCa.cert + issuing + root, leaf.cert))).toBe("Example Root");
  expect(getName(findTrustAnchor(otherCa.cert, leaf.cert))).toBe("Another Root");
});
