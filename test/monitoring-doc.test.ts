import { readFileSync } from "node:fs";
import { parser } from "@prometheus-io/lezer-promql";
import { describe, expect, it } from "vitest";
import { alertRules } from "../src/render/alert-rules.ts";
import { BOARDS } from "../src/render/dashboards/catalog.ts";
import { recordingRules } from "../src/render/recording-rules.ts";
import { StewardMetrics } from "../src/steward/metrics.ts";
import { ALERTS } from "../src/topology/alerts.ts";
import { loadTopology } from "../src/topology/load.ts";
import { formatted } from "./markdown.ts";

const FILE = "docs/monitoring.md";
const { topology } = loadTopology(null, "/srv/app");
const { monitoring } = topology;
if (monitoring === null) throw new Error("monitoring is on by default");

const code = (text: string) => `\`${text.replaceAll("|", String.raw`\|`)}\``;
const table = (titles: readonly string[], rows: readonly (readonly string[])[]) =>
  [titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");

const SECTIONS: Record<string, () => Promise<string>> = {
  recording: async () =>
    table(
      ["series", "what it is"],
      recordingRules(monitoring).map(({ record, help }) => [code(record), help]),
    ),
  alerts: async () =>
    alertRules(topology, monitoring)
      .map((rule) => {
        const { threshold } = ALERTS[rule.alert];
        const limit = threshold === null ? "" : `, threshold ${threshold}`;
        const hold = rule.for === null ? "at once" : `after ${rule.for}`;
        const more = `[Runbook](runbooks/${rule.alert}.md)`;
        return `### ${rule.alert}\n\n_${rule.severity}_, ${hold}${limit}. ${rule.description} ${more}.\n\n\`\`\`promql\n${rule.expr}\n\`\`\``;
      })
      .join("\n\n"),
  steward: async () => {
    const metrics = new StewardMetrics("0.0.0", "local");
    metrics.noteBackup({ time: 0, bytes: 0 });
    metrics.notePeriod(0);
    const all = await metrics.registry.getMetricsAsJSON();
    return table(
      ["metric", "type", "what it is"],
      all.map(({ name, type, help }) => [code(name), String(type), help]),
    );
  },
  panels: async () =>
    BOARDS.map(
      ({ title, panels }) =>
        `### ${title}\n\n${table(
          ["panel", "what it means"],
          panels.map((panel) => [panel.title, panel.description]),
        )}`,
    ).join("\n\n"),
};

describe("docs/monitoring.md", () => {
  const text = readFileSync(FILE, "utf8");

  it("tells of every series, alert, figure and panel that there is", async () => {
    let filled = text;
    for (const [name, section] of Object.entries(SECTIONS)) {
      const place = new RegExp(`<!-- ${name} -->[\\s\\S]*?<!-- end -->`);
      expect(filled).toMatch(place);
      const content = await section();
      filled = filled.replace(place, () => `<!-- ${name} -->\n\n${content}\n\n<!-- end -->`);
    }
    await expect(await formatted(filled)).toMatchFileSnapshot(`../${FILE}`);
  });

  it("has queries that Prometheus would take", () => {
    const blocks = [...text.matchAll(/```promql\n([\s\S]*?)```/g)].map(([, block = ""]) => block);
    expect(blocks.length).toBeGreaterThan(0);
    for (const query of blocks.flatMap((block) => block.split("\n\n"))) {
      let broken = false;
      parser.parse(query).iterate({ enter: ({ type }) => void (broken ||= type.isError) });
      expect([query, broken]).toEqual([query, false]);
    }
  });
});
