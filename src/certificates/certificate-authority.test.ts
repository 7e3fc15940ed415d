import { createServer, connect } from "node:tls";
import { once } from "node:events";
import { expect, it } from "vitest";
import { issueCertificate, createCertificateAuthority } from "./certificate-authority.ts";
import { parseCertificateInfo, canActAsServer, findKeyPairProblem } from "./pem.ts";

const DAY_MS = 86_400_000;
const now = Math.floor(Date.now() / 1000) * 1000;
const validity = { notBefore: now, notAfter: now + 365 * DAY_MS };
const hosts = ["127.0.0.1", "10.0.0.5", "::1", "localhost", "redis-master"];
const ca = await createCertificateAuthority({
  name: "my cluster CA",
  ...validity,
  notAfter: now + 3650 * DAY_MS,
});
const pair = await issueCertificate(ca, { name: "node", hosts, ...validity });

it("issues a backdated certificate that covers every requested host", () => {
  expect(parseCertificateInfo(pair.cert)).toEqual({
    name: "node",
    hosts: ["127.0.0.1", "10.0.0.5", "0:0:0:0:0:0:0:1", "localhost", "redis-master"],
    notBefore: now - DAY_MS,
    notAfter: validity.notAfter,
    issuer: "my cluster CA",
  });
  expect(findKeyPairProblem(ca.cert, pair, now)).toBeNull();
});

it("limits a certificate's validity to that of the CA", async () => {
  const shortLivedCa = await createCertificateAuthority({
    name: "short",
    notBefore: now,
    notAfter: now + DAY_MS,
  });
  const issued = await issueCertificate(shortLivedCa, { name: "x", hosts: [], ...validity });
  expect(parseCertificateInfo(issued.cert).notAfter).toBe(now + DAY_MS);
});

it("reports a wrong CA, a wrong key, an invalid date and malformed PEM", async () => {
  const otherCa = await createCertificateAuthority({ name: "other", ...validity });
  const otherPair = await issueCertificate(otherCa, { name: "node", hosts, ...validity });
  expect(findKeyPairProblem(otherCa.cert, pair, now)).toMatch(/not signed by other/);
  expect(findKeyPairProblem(ca.cert, { ...pair, key: otherPair.key }, now)).toMatch(
    /private key does not match the certificate/,
  );
  expect(findKeyPairProblem(ca.cert, pair, validity.notAfter)).toMatch(/certificate expired/);
  expect(findKeyPairProblem(ca.cert, pair, now - 2 * DAY_MS)).toMatch(/not valid before/);
  expect(() => parseCertificateInfo("half a certificate")).toThrow();
});

it("issues client certificates that a server cannot use", async () => {
  const client = await issueCertificate(ca, { name: "client", hosts: [], ...validity });
  expect([canActAsServer(pair.cert), canActAsServer(client.cert)]).toEqual([true, false]);
  expect(findKeyPairProblem(ca.cert, client, now)).toMatch(/does not allow serverAuth/);
  expect(findKeyPairProblem(ca.cert, client, now, true)).toBeNull();
  const server = createServer({ ...client }, (socket) => socket.end()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  // Skip host name verification, as Redis, Sentinel and redis-cli do.
  const connection = connect({
    host: "127.0.0.1",
    port,
    ca: ca.cert,
    checkServerIdentity: () => undefined,
  });
  await expect(once(connection, "secureConnect")).rejects.toThrow(/purpose/);
  server.close();
});

it("issues certificates that work for mutual TLS in Node.js", async () => {
  const server = createServer(
    { ...pair, ca: ca.cert, requestCert: true, rejectUnauthorized: true },
    (socket) => socket.end("hello"),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  const client = connect({ host: "127.0.0.1", port, ca: ca.cert, ...pair });
  const [text] = (await once(client.setEncoding("utf8"), "data")) as [string];
  expect([text, client.authorized]).toEqual(["hello", true]);
  client.destroy();
  server.close();
});
