import { Document } from "yaml";
import type { RedisNode, Topology } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import { companions, COMPANION_HOST, type Companion } from "../topology/companions.ts";
import { alertRules, type AlertRule } from "./alert-rules.ts";
import { ALERTMANAGER_USER, TEST_ALERT_NAME } from "./alertmanager.ts";
import { recordingRules } from "./recording-rules.ts";
import { promDuration, scrapeEveryMs, scrapeTimeoutMs } from "./rule-spans.ts";

/** Where Prometheus finds what it asks: on this machine, or from inside a container. */
export interface Reach {
  /** host:port of a companion. */
  of: (companion: Companion) => string;
  /** The scrape targets of the steward, in Prometheus' own form. */
  steward: (monitoring: Monitoring) => Record<string, unknown>;
  /** The file with Alertmanager's password, relative to its configuration. */
  alertmanagerPassword: string;
}

export const ON_THIS_MACHINE: Reach = {
  of: ({ port }) => `${COMPANION_HOST}:${port}`,
  steward: ({ stewardPort }) => ({ static_configs: [{ targets: [`${COMPANION_HOST}:${stewardPort}`] }] }),
  alertmanagerPassword: "alertmanager-password",
};

const HEADER =
  " Rendered from the topology file: changes are made there. docs/monitoring.md tells what everything is.";

/**
 * prometheus.yml: one job for the Redis nodes, one for the Sentinels, one for the steward. `instance` is a node's name,
 * which is an address and never a role: who is master is in `redis_instance_info` and `redis:is_master`.
 */
export function renderPrometheus(topology: Topology, monitoring: Monitoring, reach: Reach): string {
  const scrape = promDuration(scrapeEveryMs(monitoring));
  const all = companions(topology);
  const ofNodes = (job: string, kind: "redis" | "sentinel", label: "replica" | "master_node") => ({
    job_name: job,
    static_configs: all
      .filter((each) => each.kind === "exporter" && each.of?.kind === kind)
      .map((each) => ({ targets: [reach.of(each)], labels: { instance: each.of?.id ?? each.id } })),
    relabel_configs: [cluster(topology)],
    metric_relabel_configs: topology.redis.nodes.map((node) => named(node, label)),
  });
  const alertmanager = all.filter(({ kind }) => kind === "alertmanager");
  return yaml({
    global: {
      scrape_interval: scrape,
      scrape_timeout: promDuration(scrapeTimeoutMs(monitoring)),
      evaluation_interval: scrape,
    },
    rule_files: ["rules.yml"],
    ...(alertmanager.length > 0 && {
      alerting: {
        alertmanagers: [
          {
            static_configs: [{ targets: alertmanager.map(reach.of) }],
            basic_auth: { username: ALERTMANAGER_USER, password_file: reach.alertmanagerPassword },
          },
        ],
      },
    }),
    scrape_configs: [
      ofNodes("redis", "redis", "replica"),
      ofNodes("redis-sentinel", "sentinel", "master_node"),
      {
        job_name: "vedette",
        ...reach.steward(monitoring),
        relabel_configs: [cluster(topology), { target_label: "instance", replacement: "steward" }],
      },
      {
        job_name: "prometheus",
        static_configs: [{ targets: [`localhost:${monitoring.prometheus?.port ?? 9090}`] }],
      },
    ],
  });
}

/** Of rules: those of docs/monitoring.md. */
export const ALERT_GROUP = "redis-alerts";

/** rules.yml: what is worked out, and what is told. */
export function renderRules(topology: Topology, monitoring: Monitoring): string {
  return yaml({
    groups: [
      {
        name: "redis-recording",
        rules: recordingRules(monitoring).map(({ record, expr }) => ({ record, expr })),
      },
      {
        name: ALERT_GROUP,
        rules: alertRules(topology, monitoring).map((rule) => asPrometheusHas(rule, monitoring)),
      },
      {
        name: "vedette-test",
        rules: [
          {
            alert: TEST_ALERT_NAME,
            expr: 'vedette_test_alert{job="vedette"} == 1',
            labels: { severity: "info" },
            annotations: {
              summary: "a test: alerts of {{ $labels.cluster }} reach you",
              description: "Somebody has typed `vedette alerts --test`. Nothing is wrong.",
            },
          },
        ],
      },
    ],
  });
}

export function asPrometheusHas(rule: AlertRule, { runbooks }: Monitoring) {
  return {
    alert: rule.alert,
    expr: rule.expr,
    ...(rule.for !== null && { for: rule.for }),
    labels: { severity: rule.severity },
    annotations: {
      summary: rule.summary,
      description: rule.description,
      runbook_url: `${runbooks.replace(/\/+$/, "")}/${rule.alert}.md`,
    },
  };
}

function cluster({ name }: Topology) {
  return { target_label: "cluster", replacement: name };
}

/** Addresses are what Redis tells; people know nodes by name. Roles are nowhere written down. */
function named({ id, host, port }: RedisNode, label: "replica" | "master_node") {
  const address = host.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`);
  const told =
    label === "replica"
      ? { source_labels: ["slave_ip", "slave_port"], regex: `${address};${port}` }
      : { source_labels: ["master_address"], regex: `\\[?${address}\\]?:${port}` };
  return { ...told, target_label: label, replacement: id };
}

function yaml(content: unknown): string {
  const doc = new Document(content);
  doc.commentBefore = HEADER;
  return doc.toString({ lineWidth: 0 });
}
