import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import type { KeyFigures } from "../../operations/monitoring/key-figures.ts";
import type { FiringAlert } from "../../operations/monitoring/prometheus.ts";
import { alertRules } from "../../render/alert-rules.ts";
import type { AlertName } from "../../topology/alerts.ts";
import { parseTopology } from "../../topology/load.ts";
import { leaving, coloursFor, PLAIN } from "./colours.ts";
import { printAlerts, printDeliveries } from "./alerts.ts";
import { printKeyFigures } from "./key-figures.ts";

const golden = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;
const NOW = Date.parse("2026-11-27T09:00:00Z");

/** With the words of the rule, its labels filled in as Prometheus does. */
function alert(name: AlertName, state: FiringAlert["state"], node: string, seconds: number): FiringAlert {
  const { topology } = parseTopology("", "/x/vedette.yaml", "the defaults");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const rule = alertRules(topology, topology.monitoring).find((each) => each.alert === name);
  if (rule === undefined) throw new Error(`there is no ${name}`);
  const summary = rule.summary
    .replace("{{ $labels.cluster }}", topology.name)
    .replace("{{ $labels.instance }}", node);
  return {
    name,
    state,
    labels: { severity: rule.severity, cluster: topology.name },
    annotations: {
      summary,
      description: rule.description,
      runbook_url: `docs/runbooks/${name}.md`,
    },
    activeAt: NOW - seconds * 1000,
  };
}

describe("vedette alerts", () => {
  const alerts = [
    alert("RedisNoMaster", "firing", "", 95),
    alert("RedisNodeDown", "firing", "redis-slave-1", 70),
    alert("RedisNodeRestarted", "firing", "redis-slave-2", 5),
    alert("RedisPersistenceFailing", "pending", "redis-slave-3", 12),
  ];

  it("reads well, with what to do", async () => {
    const screen = printAlerts(alerts, NOW, PLAIN);
    await expect(`${screen}\n`).toMatchFileSnapshot(golden("alerts"));
    expect(stripVTControlCharacters(printAlerts(alerts, NOW, coloursFor(true)))).toBe(screen);
  });

  it("tells whom a test reached, and why not the others", () => {
    const to = (id: "webhook[0]" | "email[0]", state: "delivered" | "open", why: string | null) =>
      ({ id, kind: "webhook", name: id, state, why }) as const;
    const [there, late] = [to("webhook[0]", "delivered", null), to("email[0]", "open", null)];
    expect(printDeliveries([there], PLAIN)).toBe("delivered      webhook[0]");
    expect(printDeliveries([there, late, to("email[0]", "open", "refused")], PLAIN).split("\n")).toEqual([
      "delivered      webhook[0]",
      "not delivered  email[0]: no answer in time; vedette logs redis-alertmanager may tell more",
      "not delivered  email[0]: refused",
      "correct monitoring.alertmanager in vedette.yaml, type vedette up, and try again",
    ]);
  });

  it("says that nothing fires", () => {
    expect(printAlerts([], NOW, PLAIN)).toBe("no alert fires");
  });
});

describe("vedette metrics", () => {
  const node = (name: string, role: "master" | "replica" | null, lagBytes: number | null) => ({
    node: name,
    role,
    commandsPerSecond: role === null ? null : 1234.5,
    hitRatio: role === "master" ? 0.987 : null,
    inBytesPerSecond: role === null ? null : 52_300,
    outBytesPerSecond: role === null ? null : 1_250_000,
    memoryBytes: role === null ? null : 3_670_016,
    maxMemoryBytes: role === "master" ? 4_194_304 : 0,
    lagBytes,
    clients: role === null ? null : 12,
  });
  const figures: KeyFigures = {
    source: "prometheus",
    overSeconds: 60,
    whole: { commandsPerSecond: 2469, hitRatio: 0.987, masters: 1, replicas: 1, quorum: true },
    nodes: [
      node("redis-master", "master", null),
      node("redis-slave-1", "replica", 140),
      node("redis-slave-2", null, null),
    ],
  };

  it("reads well", async () => {
    const screen = printKeyFigures(figures, PLAIN);
    await expect(`${screen}\n`).toMatchFileSnapshot(golden("metrics"));
    expect(stripVTControlCharacters(printKeyFigures(figures, coloursFor(true)))).toBe(screen);
  });

  it("shows two masters and a lost quorum, and says where its figures come from", () => {
    const whole = { ...figures.whole, masters: 2, quorum: false, replicas: null };
    const screen = leaving(printKeyFigures({ ...figures, source: "nodes", whole }, coloursFor(true)));
    expect(screen).toContain("\u001B[31m2 of them\u001B[39m");
    expect(screen).toContain("\u001B[31mcannot agree on a failover\u001B[39m");
    expect(screen).toContain("Straight from the nodes");
  });
});
