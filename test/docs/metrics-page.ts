import { loadTopology } from "../../src/config/load-topology.ts";
import { SupervisorMetrics } from "../../src/features/monitoring/supervisor-metrics.ts";
import { DASHBOARD_DEFINITIONS } from "../../src/render/monitoring/dashboards/dashboard-catalog.ts";
import { buildRecordingRules } from "../../src/render/monitoring/recording-rules.ts";
import { buildDefaultCluster } from "../support/fixtures/cluster-builder.ts";
import { formatCode, formatSentence, joinBlocks, renderTable } from "./markdown-builders.ts";

const INTRODUCTION = `# Metrics

Prometheus scrapes the supervisor and one [redis_exporter](https://github.com/oliver006/redis_exporter) for each node
and Sentinel. This page lists the supervisor's metrics, the recording rules and the Grafana panels. The exporter's
documentation describes the \`redis_*\` metrics. See also [Alerts](alerts.md) and
[Monitoring](../guides/monitoring.md).`;

/** Renders the metrics reference from the supervisor's registry, the recording rules and the dashboards. */
export async function renderMetricsPage(): Promise<string> {
  return joinBlocks(
    INTRODUCTION,
    "## Supervisor metrics",
    "The supervisor serves these metrics over [HTTP](http-api.md). The backup and certificate metrics are absent until the cluster has a backup, a backup schedule or TLS.",
    await renderSupervisorMetrics(),
    "## Recording rules",
    "Alerts and dashboards use these series, and so can your own queries.",
    renderRecordingRules(),
    "## Dashboard panels",
    ...DASHBOARD_DEFINITIONS.map(({ title, description, panels }) => {
      const rows = panels.map((panel) => [panel.title, formatSentence(panel.description)]);
      return joinBlocks(
        `### ${title}`,
        formatSentence(description),
        renderTable(["Panel", "Description"], rows),
      );
    }),
  );
}

async function renderSupervisorMetrics(): Promise<string> {
  const { registry } = createAllSupervisorMetrics();
  const rows = (await registry.getMetricsAsJSON()).map(({ name, type, help }) => {
    // prom-client stores the label names on the metric, but its types omit them.
    const { labelNames = [] } = registry.getSingleMetric(name) as { labelNames?: string[] };
    return [formatCode(name), String(type), labelNames.map(formatCode).join(", "), formatSentence(help)];
  });
  return renderTable(["Metric", "Type", "Labels", "Description"], rows);
}

/** Returns the supervisor's metrics, including those that it registers only with their first value. */
function createAllSupervisorMetrics(): SupervisorMetrics {
  const metrics = new SupervisorMetrics("0.0.0", "local");
  metrics.recordBackup({ time: 0, bytes: 0 });
  metrics.recordBackupPeriod(0);
  const { snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes.map((node) => ({ ...node, certificateChain: [] }));
  metrics.recordSnapshot({ ...snapshot, nodes }, []);
  return metrics;
}

function renderRecordingRules(): string {
  const { monitoring } = loadTopology(null, "/srv/app").topology;
  if (monitoring === null) throw new Error("monitoring is on by default");
  return renderTable(
    ["Series", "Description"],
    buildRecordingRules(monitoring).map(({ record, help }) => [formatCode(record), formatSentence(help)]),
  );
}
