import type { AlertTemplate } from "./alert-template.ts";
import { buildAnnotationQuery } from "./annotation-query.ts";

/** The values of the `condition` label of `vedette_master_condition`. */
type ActivityCondition = "busy" | "latency" | "clients";

/**
 * Returns a Prometheus template that names the cause of a condition, or is empty if the supervisor knows none. It is a
 * query, because a change in a label of the alert would restart its `for` duration.
 *
 * @param node the template expression that names the node
 */
export function buildCulpritTemplate(
  condition: ActivityCondition,
  node: "$labels.node" | "$labels.instance" | "$node",
): string {
  const query = buildAnnotationQuery("vedette_master_condition", { node, condition: `"${condition}"` });
  return (
    `{{ with ${query} }}` +
    '{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}' +
    '{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}' +
    `{{ with . | first | label "client" }}; ${condition === "clients" ? "the largest" : "the likely"} client is {{ . }}{{ end }}` +
    "{{ end }}"
  );
}

/** A Prometheus template that names the largest client of a full Sentinel, in an alert that is about no single node. */
export const FULL_SENTINEL_CLIENT_TEMPLATE =
  `{{ if not $labels.node }}{{ with ${buildAnnotationQuery("vedette_node_full")} }}` +
  '{{ with . | first | label "client" }}; the largest client is {{ . }}{{ end }}{{ end }}{{ end }}';

const selectCondition = (condition: ActivityCondition) => () =>
  `group by (cluster, node) (vedette_master_condition{job="vedette", condition="${condition}"})`;

/** The alerts about an overloaded master. The supervisor decides, so that they agree with `vedette status`. */
export const ACTIVITY_ALERTS = {
  RedisMainThreadBusy: {
    expr: selectCondition("busy"),
    summary: `the main thread of {{ $labels.node }} in {{ $labels.cluster }} stays busy${buildCulpritTemplate("busy", "$labels.node")}`,
    description:
      "The master runs one command at a time and has almost no capacity left, so all clients wait. A failover does not help. Run `vedette status` to see the cause and how to find its client.",
  },
  RedisLatencyHigh: {
    expr: selectCondition("latency"),
    summary: `requests to {{ $labels.node }} in {{ $labels.cluster }} are slow${buildCulpritTemplate("latency", "$labels.node")}`,
    description:
      "Requests wait behind other work on the master's main thread. Run `vedette status` to see the cause and how to find its client.",
  },
} satisfies Record<string, AlertTemplate>;
