import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import type { ActiveAlert } from "./prometheus-api.ts";
import { buildAlertRules } from "../../render/monitoring/alert-rules.ts";
import { getRunbookUrl } from "../../render/monitoring/prometheus-config.ts";
import type { AlertName } from "../../config/settings/alert-defaults.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { createColors, NO_COLORS } from "../../terminal/colors.ts";
import { renderAlerts, renderAlertDeliveries } from "./alerts-command.ts";

const getGoldenPath = (name: string) => new URL(`../../../test/golden/${name}.txt`, import.meta.url).pathname;
const NOW = Date.parse("2026-11-27T09:00:00Z");

/** Creates an alert from the real alert rule's text, with its labels substituted as Prometheus would. */
function createAlert(
  name: AlertName,
  state: ActiveAlert["state"],
  node: string,
  seconds: number,
): ActiveAlert {
  const { topology } = parseTopology("", "/x/vedette.yaml", "the defaults");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const rule = buildAlertRules(topology, topology.monitoring).find((each) => each.alert === name);
  if (rule === undefined) throw new Error(`no alert rule named ${name}`);
  const summary = rule.summary
    .replace("{{ $labels.cluster }}", topology.name)
    .replace("{{ $labels.instance }}", node);
  return {
    name,
    state,
    labels: { severity: rule.severity, cluster: topology.name, ...(node !== "" && { instance: node }) },
    annotations: {
      summary,
      description: rule.description,
      runbook_url: getRunbookUrl(topology.monitoring, name),
    },
    activeAt: NOW - seconds * 1000,
  };
}

describe("vedette alerts", () => {
  const alerts = [
    createAlert("RedisNoMaster", "firing", "", 95),
    createAlert("RedisNodeDown", "firing", "redis-slave-1", 70),
    createAlert("RedisNodeRestarted", "firing", "redis-slave-2", 5),
    createAlert("RedisPersistenceFailing", "pending", "redis-slave-3", 12),
  ];

  it("shows each alert with its runbook, with the same text in color", async () => {
    const output = renderAlerts(alerts, NOW, NO_COLORS);
    await expect(`${output}\n`).toMatchFileSnapshot(getGoldenPath("alerts"));
    expect(stripVTControlCharacters(renderAlerts(alerts, NOW, createColors(true)))).toBe(output);
  });

  it("shows which receivers got a test alert and why the others did not", () => {
    const createDelivery = (
      id: "webhook[0]" | "email[0]",
      state: "delivered" | "open",
      reason: string | null,
    ) => ({ id, kind: "webhook", name: id, state, reason }) as const;
    const [delivered, timedOut] = [
      createDelivery("webhook[0]", "delivered", null),
      createDelivery("email[0]", "open", null),
    ];
    expect(renderAlertDeliveries([delivered], NO_COLORS)).toBe("delivered      webhook[0]");
    expect(
      renderAlertDeliveries(
        [delivered, timedOut, createDelivery("email[0]", "open", "refused")],
        NO_COLORS,
      ).split("\n"),
    ).toEqual([
      "delivered      webhook[0]",
      "not delivered  email[0]: timed out; run `vedette logs redis-alertmanager` for details",
      "not delivered  email[0]: refused",
      "fix monitoring.alertmanager in vedette.yaml, run `vedette up`, and try again",
    ]);
  });

  it("prints a message when no alert is firing", () => {
    expect(renderAlerts([], NOW, NO_COLORS)).toBe("no alerts are firing");
  });
});
