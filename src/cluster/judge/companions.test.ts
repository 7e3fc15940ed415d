import { describe, expect, it } from "vitest";
import { companionSeen as seen, NOW, seedCluster } from "../../../test/kit/cluster.ts";
import { findings } from "../findings.ts";
import { healthChecks } from "../health.ts";
import type { CompanionSeen } from "../snapshot.ts";
import { parseTopology } from "../../topology/load.ts";
import type { UndeliveredSeen } from "../upkeep-seen.ts";

const gone = (more: Partial<CompanionSeen> = {}) => seen({ state: "stopped", pid: null, ...more });

function judged(...companions: CompanionSeen[]) {
  const { topology, snapshot } = seedCluster();
  const watched = { ...snapshot, companions };
  const all = findings(topology, watched);
  const found = all.filter(({ code }) => code.startsWith("COMPANION"));
  const check = healthChecks(topology, watched, all).find((each) => each.check === "monitoring");
  return { found, check };
}

describe("what watches the cluster", () => {
  it("is no finding while it runs", () => {
    expect(judged(seen())).toMatchObject({ found: [], check: { ok: true } });
    expect(judged()).toEqual({ found: [], check: undefined });
  });

  it("is missed when it is meant to be up, and only then", () => {
    expect(judged(gone({ reason: "exit code 1" }))).toMatchObject({
      found: [
        { code: "COMPANION_DOWN", severity: "warning", message: expect.stringContaining("exit code 1") },
      ],
      check: { ok: false },
    });
    const failing = { why: "it ended 6 times within 60 s: opening storage failed", nextTryAt: NOW + 20_000 };
    expect(judged(gone({ gaveUp: true, failing })).found).toMatchObject([
      {
        message: `redis-prometheus does not stay up: ${failing.why}; the steward tries again in 20s`,
        action: expect.stringContaining("vedette logs"),
      },
    ]);
    expect(judged(seen({ failing: { ...failing, nextTryAt: null } })).found).toMatchObject([
      { message: expect.stringContaining("runs again, and did not stay up before") },
    ]);
    expect(judged(gone({ wanted: false })).found).toEqual([]);
  });

  it("is told once for all whose ports somebody else has, with the keys that give them others", () => {
    const blocked = "cluster shop in /srv has the same ports";
    const all = [1, 2, 3, 4].map((i) => gone({ node: `redis-exporter-${i}`, kind: "exporter", blocked }));
    const { found, check } = judged(...all, gone({ blocked }));
    expect(found).toMatchObject([
      {
        code: "COMPANION_BLOCKED",
        severity: "warning",
        node: null,
        message: `4 exporters and redis-prometheus cannot run: ${blocked}`,
        action: expect.stringContaining("monitoring.exporters.port and monitoring.prometheus.port"),
      },
    ]);
    expect(check?.ok).toBe(false);
    expect(judged(gone({ blocked, wanted: false })).found).toEqual([]);
  });

  it("is no more than a note where it is the console alone", () => {
    const blocked = "port 6500 is taken by node (pid 7)";
    expect(judged(gone({ node: "redis-console", kind: "console", blocked })).found).toMatchObject([
      {
        severity: "info",
        action: "set console.port to another and type vedette up, or set console: off",
      },
    ]);
  });

  it("is told of where it still is, while the topology has it elsewhere", () => {
    const { topology, snapshot } = seedCluster();
    const proxied = {
      ...topology,
      proxy: { bind: ["127.0.0.1"], writePort: 7001, readPort: 7002, statsPort: null, checkMs: 500 },
    };
    const at = (url: string) =>
      findings(proxied, { ...snapshot, companions: [seen({ node: "redis-proxy", kind: "proxy", url })] });
    expect(at("redis://127.0.0.1:6400")).toContainEqual(
      expect.objectContaining({ code: "PROXY_DOWN", severity: "error", node: "redis-proxy" }),
    );
    expect(at("redis://127.0.0.1:7001").map(({ code }) => code)).not.toContain("PROXY_DOWN");
  });

  it("does not take another steward's figures for ours without a word", () => {
    const { topology, snapshot } = seedCluster();
    const steward = { ...snapshot.steward, unserved: "its port is taken" };
    const codes = findings(topology, { ...snapshot, steward }).map(({ code }) => code);
    expect(codes).toContain("COMPANION_BLOCKED");
    expect(findings(topology, snapshot).map(({ code }) => code)).not.toContain("COMPANION_BLOCKED");
  });

  it("is advice, once for all, when the program is not here", () => {
    const exporters = Array.from({ length: 7 }, (_, i) =>
      gone({ node: `redis-exporter-${i}`, kind: "exporter", wanted: false, missing: "there is none" }),
    );
    const { found, check } = judged(...exporters);
    expect(found).toMatchObject([{ code: "COMPANION_MISSING", severity: "info", node: null }]);
    expect(found[0]?.message).toContain("7 exporters");
    expect(check?.ok).toBe(true);
  });
});

function told(alertmanager: string, ways: UndeliveredSeen["ways"]): string[] {
  const text = `monitoring: { alertmanager: ${alertmanager} }`;
  const { topology } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml");
  return findings(topology, { ...seedCluster().snapshot, undelivered: { ways } })
    .filter(({ code }) => code === "ALERTS_UNDELIVERED")
    .map(({ severity, message }) => `${severity}: ${message}`);
}

const MAIL = 'email: { to: ops@example.com, from: r@example.com, smarthost: "mail.example.com:587" }';
const WEBHOOK = "webhook: https://hooks.example.com/secret";

it("alerts that reach nobody are told with the reason, and without the link", () => {
  const away = { id: "webhook[0]", why: "lookup hooks.example.com: no such host" };
  expect(told(`{ ${WEBHOOK} }`, [away])).toEqual([
    `warning: alerts reach nobody: the webhook at hooks.example.com: ${away.why}`,
  ]);
  expect(told(`{ ${WEBHOOK}, ${MAIL} }`, [away])).toEqual([
    `warning: alerts do not reach all who are to get them: the webhook at hooks.example.com: ${away.why}`,
  ]);
});

it("a way that the topology has no more is no matter", () => {
  expect(told(`{ ${MAIL} }`, [{ id: "webhook[0]", why: null }])).toEqual([]);
  expect(told("off", [{ id: "webhook[0]", why: null }])).toEqual([]);
});
