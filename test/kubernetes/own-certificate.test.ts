import { afterAll, beforeAll, expect, it } from "vitest";
import { issueCertificate, createCertificateAuthority } from "../../src/certificates/authority.ts";
import type { PemKeyPair } from "../../src/certificates/pem.ts";
import { CONTAINER_TLS_FILES } from "../../src/topology/container-view.ts";
import { listAllNodes } from "../../src/topology/model.ts";
import { retryUntilResolved, KubernetesCluster } from "../kit/kubernetes-cluster.ts";

/** A Secret as cert-manager keeps it: another one makes it, and puts the next certificate there. */

const cluster = new KubernetesCluster();
const STARTED_AT = Math.floor(Date.now() / 1000) * 1000;
const getValidityPeriod = (days: number) => ({
  notBefore: STARTED_AT - 60_000,
  notAfter: STARTED_AT + days * 86_400_000,
});
let ca: PemKeyPair;

/** Returns the certificate. */
async function createTestCertificate(days: number): Promise<string> {
  const hosts = ["localhost", "127.0.0.1", "cache-master", "cache-replicas", "cache-sentinel"];
  const { cert, key } = await issueCertificate(ca, { name: "cache", hosts, ...getValidityPeriod(days) });
  const stringData = { "ca.crt": ca.cert, "tls.crt": cert, "tls.key": key };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "ours" }, stringData };
  await cluster.apply(JSON.stringify(secret));
  return cert.trim();
}

/** Until when the certificates are valid that nodes show, each time once. */
async function listServedExpiries(): Promise<number[]> {
  const output = await cluster.vedette("certs", "show", "--json");
  const { certificates } = JSON.parse(output) as { certificates: { shownUntil: string | null }[] };
  return [...new Set(certificates.flatMap(({ shownUntil }) => shownUntil ?? []).map(Date.parse))];
}

beforeAll(async () => {
  await cluster.create();
  cluster.configure("redis: { replicas: 1 }\nsecurity: on\n", ", tlsSecret: ours");
  ca = await createCertificateAuthority({ name: "an issuer", ...getValidityPeriod(365) });
  await createTestCertificate(90);
  await cluster.vedette("up");
});
afterAll(() => cluster.destroy());

it("the steward has nodes show the next certificate of a Secret that another one keeps, under the same master", async () => {
  expect(await listServedExpiries()).toEqual([getValidityPeriod(90).notAfter]);
  const master = await cluster.getMaster();
  const renewed = await createTestCertificate(120);
  for (const { id } of listAllNodes(cluster.topology)) {
    const readMountedCert = () =>
      cluster.kubectl("exec", `cache-${id}`, "--", "cat", CONTAINER_TLS_FILES.cert);
    await retryUntilResolved(async () => expect(await readMountedCert()).toBe(renewed));
  }
  await cluster.kubectl("delete", "pod", "cache-steward-0"); // it looks when it begins, and then once an hour
  await retryUntilResolved(async () => {
    expect(await listServedExpiries()).toEqual([getValidityPeriod(120).notAfter]);
    expect(await cluster.getMaster()).toBe(master);
  });
});

it("behind other Services, as in the copy of a namespace, backups from before are another cluster's", async () => {
  await cluster.waitUntilHealthy();
  await cluster.vedette("backup");
  expect(await cluster.vedette("backup", "list")).not.toContain("OF ANOTHER CLUSTER");
  await cluster.vedette("down");
  await cluster.kubectl("delete", "services", "--all");
  await cluster.vedette("up");
  expect(await cluster.vedette("backup", "list")).toContain("OF ANOTHER CLUSTER");
});
