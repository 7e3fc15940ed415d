import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { ChainCertificate } from "../../certificates/certificate-expiry.ts";
import type { Topology } from "../../config/topology.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

const { topology, snapshot } = buildDefaultCluster();
const DAY_MS = 86_400_000;
const tls = { clients: "optional", providedFiles: null, dir: "/tls" } as const;
const secured: Topology = { ...topology, security: { ...topology.security, tls } };

function createCertificate(name: string, lifetimeDays: number, daysLeft: number): ChainCertificate {
  const notAfter = snapshot.observedAt + daysLeft * DAY_MS;
  return { name, fingerprint: name, notBefore: notAfter - lifetimeDays * DAY_MS, notAfter };
}

function listExpiryFindings(days: number | null, config = secured, isExpired = false): string[] {
  const nodes = snapshot.nodes.map((node, index) =>
    index === 1
      ? {
          ...node,
          certificateChain: days === null ? null : [createCertificate("node", 365, days)],
          ...(isExpired && { cause: "certificate-expired" as const }),
        }
      : node,
  );
  return evaluateFindings(config, { ...snapshot, nodes })
    .filter(({ code }) => code === "CERTIFICATE_EXPIRES")
    .map(
      ({ severity, node, message, action }) =>
        `${severity} ${node} ${/ (expires|has expired)/.exec(message)?.[1]}: ${action}`,
    );
}

it("warns 30 days before a certificate expires, and reports an error from 3 days before", () => {
  expect([listExpiryFindings(null), listExpiryFindings(31)]).toEqual([[], []]);
  expect(listExpiryFindings(29)).toEqual(["warning redis-slave-1 expires: vedette certs renew"]);
  expect(listExpiryFindings(2)).toEqual(["error redis-slave-1 expires: vedette certs renew"]);
  expect(listExpiryFindings(null, secured, true)).toEqual([
    "error redis-slave-1 has expired: vedette restart --all-at-once; this also renews the certificates that Vedette issued",
  ]);
  expect(listExpiryFindings(2, topology)).toEqual([]);
  const own = { ca: "/ca", cert: "/my.crt", key: "/key" };
  const withOwn = { ...secured, security: { ...secured.security, tls: { ...tls, providedFiles: own } } };
  expect(listExpiryFindings(2, withOwn)[0]).toContain("install a new certificate as /my.crt");
});

function findExpiry(...certificateChain: ChainCertificate[]) {
  const nodes = snapshot.nodes.map((node, index) => (index === 1 ? { ...node, certificateChain } : node));
  return evaluateFindings(secured, { ...snapshot, nodes }).find(({ code }) => code === "CERTIFICATE_EXPIRES");
}

it.each([
  [1, 1, undefined],
  [1, 1 / 3, undefined],
  [1, 2 / 24, "warning"],
  [1, 1 / 24, "error"],
  [90, 29, undefined],
  [90, 8, "warning"],
  [90, 2.9, "error"],
  [3650, 31, undefined],
])("rates a certificate of %d days with %d days left as %s", (lifetime, left, severity) => {
  expect(findExpiry(createCertificate("node", lifetime, left))?.severity).toBe(severity);
});

it("reports the issuer that expires soon, whatever the lifetime of the node's certificate", () => {
  const [daily, yearly] = [createCertificate("node", 1, 1), createCertificate("node", 365, 364)];
  expect(findExpiry(yearly, createCertificate("Issuing", 0.01, 0.01))).toMatchObject({
    severity: "error",
    message: expect.stringContaining("depends on the CA Issuing, which expires at"),
  });
  expect(
    findExpiry(daily, createCertificate("Issuing", 30, 20), createCertificate("Root", 3650, 25)),
  ).toMatchObject({
    severity: "warning",
    message: expect.stringContaining("the CA Root"),
  });
  // A renewal cannot extend a certificate beyond its CA.
  expect(findExpiry(createCertificate("node", 20, 1), createCertificate("CA", 3650, 1))?.action).toContain(
    "replace the CA",
  );
  expect(findExpiry(yearly, createCertificate("Issuing", 30, -1))?.message).toContain("has expired");
});

it("reports a single finding when all certificates have expired", () => {
  const cause = "certificate-expired" as const;
  const nodes = snapshot.nodes.map((each) => ({ ...each, state: "unreachable" as const, cause }));
  const sentinels = snapshot.sentinels.map((each) => ({ ...each, up: false, cause }));
  expect(evaluateFindings(secured, { ...snapshot, nodes, sentinels })).toMatchObject([
    { code: "CERTIFICATE_EXPIRES", severity: "error", node: null },
  ]);
});
