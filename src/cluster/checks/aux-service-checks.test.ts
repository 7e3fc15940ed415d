import { describe, expect, it } from "vitest";
import {
  createAuxServiceStatus as seen,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { buildHealthChecks } from "../../features/diagnostics/status/health-checks.ts";
import type { AuxServiceStatus } from "../snapshot.ts";
import { parseTopology } from "../../config/load-topology.ts";
import type { AlertDeliveryFailures } from "../status/maintenance-status.ts";

const createStopped = (overrides: Partial<AuxServiceStatus> = {}) =>
  seen({ state: "stopped", pid: null, ...overrides });

function evaluateServices(...auxServices: AuxServiceStatus[]) {
  const { topology, snapshot, availability } = buildDefaultCluster();
  const withServices = { ...snapshot, auxServices };
  const all = evaluateFindings(topology, withServices);
  const found = all.filter(({ code }) => code.startsWith("AUX_SERVICE"));
  const check = buildHealthChecks(topology, withServices, all, availability).find(
    (each) => each.check === "monitoring",
  );
  return { found, check };
}

describe("auxiliary service checks", () => {
  it("reports nothing while the services are running", () => {
    expect(evaluateServices(seen())).toMatchObject({ found: [], check: { ok: true } });
    expect(evaluateServices()).toEqual({ found: [], check: undefined });
  });

  it("reports a stopped or crash-looping service only if it should be running", () => {
    expect(evaluateServices(createStopped({ reason: "exit code 1" }))).toMatchObject({
      found: [
        { code: "AUX_SERVICE_DOWN", severity: "warning", message: expect.stringContaining("exit code 1") },
      ],
      check: { ok: false },
    });
    const crashLoop = {
      reason: "it exited 6 times within 60 s: opening storage failed",
      nextRetryAt: FIXTURE_NOW + 20_000,
    };
    expect(evaluateServices(createStopped({ isInBackoff: true, crashLoop })).found).toMatchObject([
      {
        message: `redis-prometheus is in a crash loop: ${crashLoop.reason}; the supervisor will restart it in 20s`,
        action: expect.stringContaining("vedette logs"),
      },
    ]);
    expect(evaluateServices(seen({ crashLoop: { ...crashLoop, nextRetryAt: null } })).found).toMatchObject([
      { message: expect.stringContaining("is running again after a crash loop") },
    ]);
    expect(evaluateServices(createStopped({ shouldRun: false })).found).toEqual([]);
  });

  it("reports one finding for services with the same port conflict and names the settings to change", () => {
    const portConflict = "cluster shop in /srv uses the same ports";
    const all = [1, 2, 3, 4].map((i) =>
      createStopped({ node: `redis-exporter-${i}`, kind: "exporter", portConflict }),
    );
    const { found, check } = evaluateServices(...all, createStopped({ portConflict }));
    expect(found).toMatchObject([
      {
        code: "AUX_SERVICE_PORT_CONFLICT",
        severity: "warning",
        node: null,
        message: `4 exporters and redis-prometheus cannot run: ${portConflict}`,
        action: expect.stringContaining("monitoring.exporters.port and monitoring.prometheus.port"),
      },
    ]);
    expect(check?.ok).toBe(false);
    expect(evaluateServices(createStopped({ portConflict, shouldRun: false })).found).toEqual([]);
  });

  it("reports only info when just the console has a port conflict", () => {
    const portConflict = "port 6500 is already in use by node (pid 7)";
    expect(
      evaluateServices(createStopped({ node: "redis-console", kind: "console", portConflict })).found,
    ).toMatchObject([
      {
        severity: "info",
        action: "set console.port to a free port and run vedette up, or set console: off",
      },
    ]);
  });

  it("reports a proxy that still listens on its previous address", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const proxied = {
      ...topology,
      proxy: {
        bind: ["127.0.0.1"],
        writePort: 7001,
        readPort: 7002,
        virtualIp: null,
        checkIntervalMs: 500,
      },
    };
    const getFindingsForUrl = (url: string) =>
      evaluateFindings(proxied, {
        ...snapshot,
        auxServices: [seen({ node: "redis-proxy", kind: "proxy", url })],
      });
    expect(getFindingsForUrl("redis://127.0.0.1:6400")).toContainEqual(
      expect.objectContaining({ code: "PROXY_DOWN", severity: "error", node: "redis-proxy" }),
    );
    expect(getFindingsForUrl("redis://127.0.0.1:7001").map(({ code }) => code)).not.toContain("PROXY_DOWN");
  });

  it("reports when the supervisor's metrics port is taken", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const supervisor = { ...snapshot.supervisor, metricsError: "its port is already in use" };
    const codes = evaluateFindings(topology, { ...snapshot, supervisor }).map(({ code }) => code);
    expect(codes).toContain("AUX_SERVICE_PORT_CONFLICT");
    expect(evaluateFindings(topology, snapshot).map(({ code }) => code)).not.toContain(
      "AUX_SERVICE_PORT_CONFLICT",
    );
  });

  it.each([
    [true, "AUX_SERVICE_DOWN", "monitoring.metricsBind"],
    [false, "AUX_SERVICE_PORT_CONFLICT", "monitoring.supervisor.port"],
  ])("reports a listen error (missing address: %s) as %s and names %s", (isMetricsBindMissing, code, key) => {
    const { topology, snapshot } = buildDefaultCluster();
    const monitoring = { ...topology.monitoring!, metricsBind: "10.9.9.9" };
    const supervisor = { ...snapshot.supervisor, metricsError: "cannot serve metrics", isMetricsBindMissing };
    const findings = evaluateFindings({ ...topology, monitoring }, { ...snapshot, supervisor });
    expect(findings.filter((each) => each.code.startsWith("AUX_"))).toMatchObject([
      { code, action: expect.stringContaining(key) },
    ]);
  });

  it("reports one informational finding for all services whose binary is not installed", () => {
    const exporters = Array.from({ length: 7 }, (_, i) =>
      createStopped({
        node: `redis-exporter-${i}`,
        kind: "exporter",
        shouldRun: false,
        unavailableReason: "the binary is not installed",
      }),
    );
    const { found, check } = evaluateServices(...exporters);
    expect(found).toMatchObject([{ code: "AUX_SERVICE_MISSING", severity: "info", node: null }]);
    expect(found[0]?.message).toContain("7 exporters");
    expect(check?.ok).toBe(true);
  });
});

function listDeliveryFindings(alertmanager: string, receivers: AlertDeliveryFailures["receivers"]): string[] {
  const text = `monitoring: { alertmanager: ${alertmanager} }`;
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  return evaluateFindings(topology, {
    ...buildDefaultCluster().snapshot,
    alertDeliveryFailures: { receivers },
  })
    .filter(({ code }) => code === "ALERTS_UNDELIVERED")
    .map(({ severity, message }) => `${severity}: ${message}`);
}

const MAIL = 'email: { to: ops@example.com, from: r@example.com, smarthost: "mail.example.com:587" }';
const WEBHOOK = "webhook: https://hooks.example.com/secret";

it("reports undelivered alerts with the reason and without the webhook URL", () => {
  const failure = { id: "webhook[0]", reason: "lookup hooks.example.com: no such host" };
  expect(listDeliveryFindings(`{ ${WEBHOOK} }`, [failure])).toEqual([
    `warning: alerts cannot be delivered to any receiver: the webhook at hooks.example.com: ${failure.reason}`,
  ]);
  expect(listDeliveryFindings(`{ ${WEBHOOK}, ${MAIL} }`, [failure])).toEqual([
    `warning: alerts cannot be delivered to some receivers: the webhook at hooks.example.com: ${failure.reason}`,
  ]);
});

it("ignores delivery failures of receivers that are no longer configured", () => {
  expect(listDeliveryFindings(`{ ${MAIL} }`, [{ id: "webhook[0]", reason: null }])).toEqual([]);
  expect(listDeliveryFindings("off", [{ id: "webhook[0]", reason: null }])).toEqual([]);
});

it.each(["alertmanager", "prometheus", "exporter"] as const)(
  "fails the health check if a receiver is configured and %s is not installed",
  (kind) => {
    const text = `monitoring: { alertmanager: { ${WEBHOOK} } }`;
    const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
    const missing = createStopped({ kind, shouldRun: false, unavailableReason: "it is not installed" });
    const snapshot = { ...buildDefaultCluster().snapshot, auxServices: [missing] };
    const findings = evaluateFindings(topology, snapshot);
    expect(findings).toContainEqual(
      expect.objectContaining({ code: "AUX_SERVICE_MISSING", severity: "warning" }),
    );
    expect(
      buildHealthChecks(topology, snapshot, findings, buildDefaultCluster().availability),
    ).toContainEqual(expect.objectContaining({ check: "monitoring", ok: false }));
  },
);

describe("the virtual IP check", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const { proxy } = parseTopology(
    "hosts: [a, b, c]\nproxy: { virtualIp: 10.0.0.100 }",
    "/srv/vedette.yaml",
    "vedette.yaml",
  ).topology;

  it.each<[(boolean | null)[], string[]]>([
    [[true, false, false], []],
    [[null, true, false], []],
    [[false, false, false], ["error VIRTUAL_IP_MISSING"]],
    [[null, false, false], ["warning VIRTUAL_IP_MISSING"]],
    [[true, true, false], ["warning VIRTUAL_IP_CONFLICT"]],
  ])("reports hosts that have the address as %j (null is unreachable) with %j", (states, expected) => {
    const auxServices = states.map((hasVirtualIp, index) =>
      seen({
        node: `redis-proxy-${index}`,
        kind: "proxy",
        ...(hasVirtualIp === null ? { state: "unknown", pid: null } : { hasVirtualIp }),
      }),
    );
    const findings = evaluateFindings({ ...topology, proxy }, { ...snapshot, auxServices });
    expect(
      findings
        .filter(({ code }) => code.startsWith("VIRTUAL_IP"))
        .map(({ severity, code }) => `${severity} ${code}`),
    ).toEqual(expected);
  });
});
