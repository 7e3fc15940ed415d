import { afterAll, beforeAll, expect, it } from "vitest";
import { issue, makeAuthority } from "../../src/certificates/authority.ts";
import type { Pem } from "../../src/certificates/pem.ts";
import { TLS_INSIDE } from "../../src/topology/container-view.ts";
import { allNodes } from "../../src/topology/model.ts";
import { inTheEnd, KubernetesCluster } from "../kit/kubernetes-cluster.ts";

/** A Secret as cert-manager keeps it: another one makes it, and puts the next certificate there. */

const cluster = new KubernetesCluster();
const BEGUN = Math.floor(Date.now() / 1000) * 1000;
const lasting = (days: number) => ({ from: BEGUN - 60_000, until: BEGUN + days * 86_400_000 });
let authority: Pem;

/** Returns the certificate. */
async function certify(days: number): Promise<string> {
  const hosts = ["localhost", "127.0.0.1", "cache-master", "cache-replicas", "cache-sentinel"];
  const { cert, key } = await issue(authority, { name: "cache", hosts, ...lasting(days) });
  const stringData = { "ca.crt": authority.cert, "tls.crt": cert, "tls.key": key };
  const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "ours" }, stringData };
  await cluster.apply(JSON.stringify(secret));
  return cert.trim();
}

/** Until when the certificates are valid that nodes show, each time once. */
async function shown(): Promise<number[]> {
  const said = await cluster.vedette("certs", "show", "--json");
  const { certificates } = JSON.parse(said) as { certificates: { shownUntil: string | null }[] };
  return [...new Set(certificates.flatMap(({ shownUntil }) => shownUntil ?? []).map(Date.parse))];
}

beforeAll(async () => {
  await cluster.create();
  cluster.configure("redis: { replicas: 1 }\nsecurity: on\n", ", tlsSecret: ours");
  authority = await makeAuthority({ name: "an issuer", ...lasting(365) });
  await certify(90);
  await cluster.vedette("up");
});
afterAll(() => cluster.destroy());

it("the steward has nodes show the next certificate of a Secret that another one keeps, under the same master", async () => {
  expect(await shown()).toEqual([lasting(90).until]);
  const master = await cluster.master();
  const next = await certify(120);
  for (const { id } of allNodes(cluster.topology)) {
    const there = () => cluster.kubectl("exec", `cache-${id}`, "--", "cat", TLS_INSIDE.cert);
    await inTheEnd(async () => expect(await there()).toBe(next));
  }
  await cluster.kubectl("delete", "pod", "cache-steward-0"); // it looks when it begins, and then once an hour
  await inTheEnd(async () => {
    expect(await shown()).toEqual([lasting(120).until]);
    expect(await cluster.master()).toBe(master);
  });
});

it("behind other Services, as in the copy of a namespace, backups from before are another cluster's", async () => {
  await cluster.whole();
  await cluster.vedette("backup");
  expect(await cluster.vedette("backup", "list")).not.toContain("OF ANOTHER CLUSTER");
  await cluster.vedette("down");
  await cluster.kubectl("delete", "services", "--all");
  await cluster.vedette("up");
  expect(await cluster.vedette("backup", "list")).toContain("OF ANOTHER CLUSTER");
});
