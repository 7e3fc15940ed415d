import { createCertificateAuthority } from "../../../src/certificates/certificate-authority.ts";
import { issueCertificateChain } from "./certificate-chain.ts";

export const { root, intermediate, leaf } = await issueCertificateChain();
export const otherChain = await issueCertificateChain();
export const now = Date.now();
export const otherCa = await createCertificateAuthority({
  name: "Another Root",
  notBefore: now,
  notAfter: now + 86_400_000,
});
export const fullChain = { ...leaf, cert: leaf.cert + intermediate };

/** Valid and invalid chains: label, CA file, certificate file, and the expected problem (null if valid). */
export const CHAIN_CASES = [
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
