import { afterAll, beforeAll, expect, it } from "vitest";
import {
  issueCertificate,
  createCertificateAuthority,
} from "../../src/certificates/certificate-authority.ts";
import type { PemKeyPair } from "../../src/certificates/pem.ts";
import { CONTAINER_TLS_FILES } from "../../src/config/container-view.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { retryUntilResolved, KubernetesCluster } from "../support/kubernetes-cluster.ts";

/** Tests a TLS Secret that an external tool such as cert-manager creates and renews. */

const cluster = new KubernetesCluster();
const STARTED_AT = Math.floor(Date.now() / 1000) * 1000;
const getValidityPeriod = (days: number) => ({
  notBefore: STARTED_AT - 60_000,
  notAfter: STARTED_AT + days * 86_400_000,
});
let ca: PemKeyPair;

/** Issues a certificate that is valid for `days` days, stores it in the TLS Secret, and returns it as PEM. */
async function createTestCertificate(days: number): Promise<string> {
  const hosts = ["localhost", "127.0.0.1", "cache-master", "cache-replicas", "cache-sentinel"];
  const { cert, key } = await issueCertificate(ca, { name: "cache", hosts, ...getValidityPeriod(days) });
  const stringData = { "ca.crt": ca.cert, "tls.crt": cert, "tls.key": key };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "my-tls" }, stringData };
  await cluster.apply(JSON.stringify(secret));
  return cert.trim();
}

/** Returns the distinct expiry times (ms since the epoch) of the certificates that the nodes present. */
async function listServedExpiries(): Promise<number[]> {
  const output = await cluster.vedette("certs", "show", "--json");
  const { certificates } = JSON.parse(output) as { certificates: { servedUntil: string | null }[] };
  return [...new Set(certificates.flatMap(({ servedUntil }) => servedUntil ?? []).map(Date.parse))];
}

beforeAll(async () => {
  await cluster.create();
  cluster.configure("redis: { replicas: 1 }\nsecurity: on\n", ", tlsSecret: my-tls");
  ca = await createCertificateAuthority({ name: "an issuer", ...getValidityPeriod(365) });
  await createTestCertificate(90);
  await cluster.vedette("up");
});
afterAll(() => cluster.destroy());

it("reloads a renewed certificate from an externally managed Secret without changing the master", async () => {
  expect(await listServedExpiries()).toEqual([getValidityPeriod(90).notAfter]);
  const master = await cluster.getMaster();
  const renewed = await createTestCertificate(120);
  for (const { id } of listAllNodes(cluster.topology)) {
    const readMountedCert = () =>
      cluster.kubectl("exec", `cache-${id}`, "--", "cat", CONTAINER_TLS_FILES.cert);
    await retryUntilResolved(async () => expect(await readMountedCert()).toBe(renewed));
  }
  await cluster.kubectl("delete", "pod", "cache-supervisor-0"); // the supervisor checks at startup, then hourly
  await retryUntilResolved(async () => {
    expect(await listServedExpiries()).toEqual([getValidityPeriod(120).notAfter]);
    expect(await cluster.getMaster()).toBe(master);
  });
});

it("attributes earlier backups to another cluster after the Services are recreated, as in a copied namespace", async () => {
  await cluster.waitUntilHealthy();
  await cluster.vedette("backup");
  expect(await cluster.vedette("backup", "list")).not.toContain("OTHER CLUSTER");
  await cluster.vedette("down");
  await cluster.kubectl("delete", "services", "--all");
  await cluster.vedette("up");
  expect(await cluster.vedette("backup", "list")).toContain("OTHER CLUSTER");
});
