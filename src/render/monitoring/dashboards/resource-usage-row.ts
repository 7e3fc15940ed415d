import {
  createPanelQuery,
  createTablePanel,
  createTimeSeriesPanel,
  type DashboardRow,
} from "./dashboard-model.ts";
import {
  buildRateExpr,
  REDIS_PROMQL_SELECTOR,
  restrictPromqlToMaster,
  SUPERVISOR_PROMQL_SELECTOR,
  withPlaceholderRowIfEmpty,
} from "./dashboard-queries.ts";

const selectLead = (metric: string, labels: string) =>
  `max by (${labels}) (${metric}${SUPERVISOR_PROMQL_SELECTOR})`;

/** The panels that match `vedette top`. */
export const RESOURCE_USAGE_ROW: DashboardRow = {
  title: "What uses the master",
  panels: [
    createTimeSeriesPanel({
      title: "Largest groups of keys",
      description:
        "The size of each group at the last key census. For a group that keeps growing, run `vedette top`, which shows its share without a TTL.",
      unit: "bytes",
      noDataText: "No keys, or no key census",
      queries: [
        createPanelQuery(
          selectLead("vedette_key_group_bytes", "pattern, database, type"),
          "{{pattern}} ({{type}}, db {{database}})",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Parts of the memory",
      description:
        "These add up to the master's used memory. The unexplained part includes every change of the keys since the last census; run `vedette top --census` to count them now.",
      unit: "bytes",
      queries: [createPanelQuery(selectLead("vedette_memory_part_bytes", "part"), "{{part}}")],
    }),
    createTimeSeriesPanel({
      title: "Main thread",
      description:
        "How busy the master's main thread is, and the share of its top commands. Near 100%, all clients wait; run `vedette top` to see the likely clients.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [
        createPanelQuery(selectLead("vedette_master_busy_ratio", "cluster"), "busy"),
        createPanelQuery(
          `topk(5, sum by (cmd) (${restrictPromqlToMaster(buildRateExpr("redis_commands_duration_seconds_total", REDIS_PROMQL_SELECTOR))}))`,
          "{{cmd}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Latency",
      description:
        "The round-trip time of the supervisor's `PING` to the master, which includes the wait behind other commands. If it stays high, run `vedette top`.",
      unit: "s",
      width: 8,
      queries: [createPanelQuery(selectLead("vedette_master_latency_seconds", "cluster"), "PING")],
    }),
    createTablePanel({
      title: "Likely causes",
      description:
        "The command and the client behind a busy main thread, high latency or too many connections. Run `vedette status` to see what to do.",
      width: 8,
      height: 8,
      columns: { condition: "Condition", command: "Command", client: "Client" },
      queries: [
        createPanelQuery(
          withPlaceholderRowIfEmpty(
            `vedette_master_condition${SUPERVISOR_PROMQL_SELECTOR}`,
            "condition",
            `vedette_master_busy_ratio${SUPERVISOR_PROMQL_SELECTOR}`,
          ),
        ),
      ],
    }),
  ],
};
