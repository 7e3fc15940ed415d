import { readFileSync } from "node:fs";
import { parser } from "@prometheus-io/lezer-promql";
import { describe, expect, it } from "vitest";
import { buildAlertRules } from "../src/render/monitoring/alert-rules.ts";
import { DASHBOARD_DEFINITIONS } from "../src/render/monitoring/dashboards/dashboard-catalog.ts";
import { buildRecordingRules } from "../src/render/monitoring/recording-rules.ts";
import { SupervisorMetrics } from "../src/features/monitoring/supervisor-metrics.ts";
import { ALERT_DEFAULTS } from "../src/config/settings/alert-defaults.ts";
import { loadTopology } from "../src/config/load-topology.ts";
import { formatMarkdown } from "./markdown.ts";

const FILE = "docs/guides/monitoring.md";
const { topology } = loadTopology(null, "/srv/app");
const { monitoring } = topology;
if (monitoring === null) throw new Error("monitoring is on by default");

const formatInlineCode = (text: string) => `\`${text.replaceAll("|", String.raw`\|`)}\``;
const renderTable = (titles: readonly string[], rows: readonly (readonly string[])[]) =>
  [titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");

const SECTIONS: Record<string, () => Promise<string>> = {
  recording: async () =>
    renderTable(
      ["series", "description"],
      buildRecordingRules(monitoring).map(({ record, help }) => [formatInlineCode(record), help]),
    ),
  alerts: async () =>
    buildAlertRules(topology, monitoring)
      .map((rule) => {
        const { threshold } = ALERT_DEFAULTS[rule.alert];
        const limit = threshold === null ? "" : `, threshold ${threshold}`;
        const delay = rule.for === null ? "immediately" : `after ${rule.for}`;
        const runbookLink = `[Runbook](runbooks/${rule.alert}.md)`;
        return `### ${rule.alert}\n\n_${rule.severity}_, ${delay}${limit}. ${rule.description} ${runbookLink}.\n\n\`\`\`promql\n${rule.expr}\n\`\`\``;
      })
      .join("\n\n"),
  supervisor: async () => {
    const metrics = new SupervisorMetrics("0.0.0", "local");
    metrics.recordBackup({ time: 0, bytes: 0 });
    metrics.recordBackupPeriod(0);
    const entries = await metrics.registry.getMetricsAsJSON();
    return renderTable(
      ["metric", "type", "description"],
      entries.map(({ name, type, help }) => [formatInlineCode(name), String(type), help]),
    );
  },
  panels: async () =>
    DASHBOARD_DEFINITIONS.map(
      ({ title, panels }) =>
        `### ${title}\n\n${renderTable(
          ["panel", "description"],
          panels.map((panel) => [panel.title, panel.description]),
        )}`,
    ).join("\n\n"),
};

describe("docs/guides/monitoring.md", () => {
  const text = readFileSync(FILE, "utf8");

  it("documents every recording rule, alert, metric and panel", async () => {
    let filled = text;
    for (const [name, section] of Object.entries(SECTIONS)) {
      const sectionPattern = new RegExp(`<!-- ${name} -->[\\s\\S]*?<!-- end -->`);
      expect(filled).toMatch(sectionPattern);
      const content = await section();
      filled = filled.replace(sectionPattern, () => `<!-- ${name} -->\n\n${content}\n\n<!-- end -->`);
    }
    await expect(await formatMarkdown(filled)).toMatchFileSnapshot(`../${FILE}`);
  });

  it("contains only valid PromQL queries", () => {
    const blocks = [...text.matchAll(/```promql\n([\s\S]*?)```/g)].map(([, block = ""]) => block);
    expect(blocks.length).toBeGreaterThan(0);
    for (const query of blocks.flatMap((block) => block.split("\n\n"))) {
      let hasError = false;
      parser.parse(query).iterate({ enter: ({ type }) => void (hasError ||= type.isError) });
      expect([query, hasError]).toEqual([query, false]);
    }
  });
});
