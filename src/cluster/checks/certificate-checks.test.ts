import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

const { topology, snapshot } = buildDefaultCluster();
const DAY_MS = 86_400_000;
const tls = { clients: "optional", providedFiles: null, dir: "/tls" } as const;
const secured: Topology = { ...topology, security: { ...topology.security, tls } };

function listExpiryFindings(days: number | null, config = secured, isExpired = false): string[] {
  const expiresAt = days === null ? null : snapshot.observedAt + days * DAY_MS;
  const nodes = snapshot.nodes.map((node, index) =>
    index === 1
      ? {
          ...node,
          certificateExpiresAt: expiresAt,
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

it("reports a single finding when all certificates have expired", () => {
  const cause = "certificate-expired" as const;
  const nodes = snapshot.nodes.map((each) => ({ ...each, state: "unreachable" as const, cause }));
  const sentinels = snapshot.sentinels.map((each) => ({ ...each, up: false, cause }));
  expect(evaluateFindings(secured, { ...snapshot, nodes, sentinels })).toMatchObject([
    { code: "CERTIFICATE_EXPIRES", severity: "error", node: null },
  ]);
});
