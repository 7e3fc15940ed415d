import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { ConfigMap } from "kubernetes-types/core/v1.d.ts";
import { CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { ALERT_NAMES, ALERT_DEFAULTS, type AlertName } from "../../config/settings/alert-defaults.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { ALERT_TEMPLATES, REPLICATION_ALERTS } from "../monitoring/alert-rules.ts";
import { renderDashboards } from "../monitoring/dashboards/dashboard-json.ts";
import { ALERT_GROUP, getRunbookUrl, toPrometheusAlertRule } from "../monitoring/prometheus-config.ts";
import { formatPromDuration, createPromqlRangeWindows } from "../monitoring/rule-timing.ts";
import { EXPORTER_SIDECAR_NAME } from "./kubernetes-monitoring.ts";
import { buildKubernetesObjects, BUNDLE_CONFIG_MAP_COUNT } from "./kubernetes-objects.ts";
import { METRICS_PORT_NAME, type KubernetesObject } from "./object-helpers.ts";
import { BOOTSTRAP_DEADLINE_FILE, TOPOLOGY_FILE } from "./pod-paths.ts";
import { TLS_VOLUME_NAME } from "./pod-template.ts";

/**
 * Generates the Helm chart's templates from the objects that `vedette up` creates, with Helm expressions in
 * place of topology values. This avoids maintaining a second description of the objects.
 *
 * The templates read their values from `$v`, which `chart/templates/_values.tpl` defines.
 */

/** Returns a Helm expression for a value that is not a string, such as a number. */
const toJsonExpression = (expression: string) => `{{ toJson ${expression} }}` as never;

/** A placeholder key that is replaced by all entries of a mapping from the chart's values. */
const MERGE_KEY = "...";

/** Returns a topology whose configurable values are Helm expressions that read from `$v`. */
function toTemplateTopology(topology: Topology): Topology {
  const { redis, sentinel, images, kubernetes, security } = topology;
  const secret = { name: "{{ $v.tlsSecret }}", from: "user" } as const;
  return {
    ...topology,
    security: { ...security, tls: { clients: "off", providedFiles: CONTAINER_TLS_FILES, dir: "", secret } },
    name: "{{ $v.name }}",
    redis: {
      nodes: [{ ...redis.nodes[0], id: "redis-{{ $redis }}", port: toJsonExpression("$v.redis.port") }],
    },
    sentinel: {
      ...sentinel,
      nodes: [
        { ...sentinel.nodes[0], id: "sentinel-{{ $sentinel }}", port: toJsonExpression("$v.sentinel.port") },
      ],
    },
    images: { ...images, redis: "{{ $v.image }}", exporter: "{{ $v.exporterImage }}" },
    kubernetes: {
      ...kubernetes,
      image: "{{ $v.nodeImage }}",
      storage: "{{ $v.storage }}",
      supervisorStorage: "{{ $v.supervisorStorage }}",
      storageClass: "{{ $v.storageClass }}",
      usersSecret: "{{ $v.usersSecret }}",
      environmentSecret: "{{ $v.environmentSecret }}",
      networkPolicy: true,
      resources: toJsonExpression("$v.resources"),
      labels: { [MERGE_KEY]: "$v.labels" },
      pods: { [MERGE_KEY]: "$v.pods" } as never,
    },
  };
}

/**
 * Maps text patterns to the Helm `if` or `range` block that must enclose the matching object or entry.
 * `named X` matches any entry with the name X.
 */
const BLOCK_RULES: [RegExp, string][] = [
  [/\$v\.storageClass/, "if $v.storageClass"],
  [/\$v\.environmentSecret/, "if $v.environmentSecret"],
  [/^named tls$|^-tls-/, "if $v.tlsSecret"],
  [/^named (?:exporter|metrics)$|-dashboard-/, "if $v.metrics"],
  [/^(?:PodMonitor|PrometheusRule) /, "if $v.operator"],
  [/^AlertmanagerConfig /, "if $v.alertmanagerConfig"],
  [/\$redis\b/, "range $redis := until (int $v.redis.count)"],
  [/\$sentinel\b/, "range $sentinel := until (int $v.sentinel.count)"],
  [/-vedette-\d+$/, "if not $v.vedetteImage"],
  [/-ingress$/, "if $v.networkPolicy"],
];

/**
 * Renders the Helm chart's generated templates and dashboards, as a map from chart-relative path to content.
 */
export function renderHelmChartFiles(topology: Topology): Map<string, string> {
  const parts = Array.from({ length: BUNDLE_CONFIG_MAP_COUNT }, () => "");
  const bundle = { parts, id: "", scripts: [] };
  const files = new Map<string, string>();
  for (const object of buildKubernetesObjects(
    toTemplateTopology(topology),
    toJsonExpression("$v.file"),
    bundle,
    "{{ $v.budgets }}",
  )) {
    if (/-vedette-\d+$/.test(object.metadata.name ?? "")) continue; // Too large to store in a Helm release.
    const name = `templates/${object.kind.toLowerCase()}.yaml`;
    files.set(name, (files.get(name) ?? TEMPLATE_HEADER) + renderObjectTemplate(object, topology));
  }
  for (const { file, json } of renderDashboards())
    files.set(`${CHART_DASHBOARDS_DIR}/${file}`, `${JSON.stringify(JSON.parse(json))}\n`);
  return files;
}

const CHART_DASHBOARDS_DIR = "dashboards";

const TEMPLATE_HEADER = `{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
`;

function renderObjectTemplate(object: KubernetesObject, topology: Topology): string {
  const condition = findBlockCondition(`${object.kind} ${object.metadata.name}`);
  const text = [
    "---",
    ...renderEntries(toTemplateObject(object, topology), "", condition === undefined ? [] : [condition]),
  ]
    .join("\n")
    .replaceAll(/\n *\{\{- end \}\}\n *\{\{- if not \$v\.vedetteImage \}\}/g, "") // Merge adjacent blocks that have the same condition.
    .replace('managed-by: "vedette"', 'managed-by: "{{ $.Release.Service }}"');
  return condition === undefined ? `${text}\n` : `{{- ${condition} }}\n${text}\n{{- end }}\n`;
}

function findBlockCondition(text: string): string | undefined {
  return BLOCK_RULES.find(([marker]) => marker.test(text))?.[1];
}

/** Returns a Kubernetes object with Helm expressions in place of the values that the renderer computed. */
function toTemplateObject(object: KubernetesObject, { monitoring }: Topology): object {
  if (object.kind === "PrometheusRule" && monitoring !== null) return withAlerts(object, monitoring);
  if (object.kind === "StatefulSet" || object.kind === "Deployment") return toTemplateWorkload(object);
  if (/\$(?:redis|sentinel)\b/.test(object.metadata.name ?? "")) return withKeepPolicy(object);
  const { data } = object as ConfigMap;
  if (data?.[TOPOLOGY_FILE] !== undefined) {
    const bootstrapMarker = new HelmConditionalBlock(
      'with include "vedette.bootstrap" $ | trim',
      "{{ . }}\n",
    );
    return { ...withKeepPolicy(object), data: { ...data, [BOOTSTRAP_DEADLINE_FILE]: bootstrapMarker } };
  }
  if (!/-dashboard-/.test(object.metadata.name ?? "") || data === undefined) return object;
  const files = Object.keys(data).map((file) => [
    file,
    toJsonExpression(`(trim ($.Files.Get "${CHART_DASHBOARDS_DIR}/${file}"))`) as string,
  ]);
  return { ...object, data: Object.fromEntries(files) as object };
}

/**
 * Annotates an object so that Helm keeps it on uninstall, like the volumes. The nodes' Services are kept
 * because certificates contain their addresses. The configuration's ConfigMap is kept so that the next
 * release can be checked against it.
 */
function withKeepPolicy(object: KubernetesObject): object {
  return { ...object, metadata: { ...object.metadata, annotations: { "helm.sh/resource-policy": "keep" } } };
}

function withAlerts(object: KubernetesObject, monitoring: MonitoringSettings): object {
  const { spec, ...others } = object as PrometheusRule;
  const alerts = buildHelmChartAlertRules(monitoring);
  const groups = spec.groups.map((group) => {
    if (group.name === ALERT_GROUP)
      return { ...group, rules: [...group.rules.filter((rule) => "record" in rule), ...alerts] };
    return {
      ...group,
      rules: group.rules.map((rule) => ("alert" in rule ? toChartAlertRule(rule, monitoring) : rule)),
    };
  });
  return { ...others, spec: { groups } };
}

type PrometheusAlertRule = ReturnType<typeof toPrometheusAlertRule>;

interface PrometheusRule extends KubernetesObject {
  spec: { groups: { name: string; rules: (PrometheusAlertRule | { record: string })[] }[] };
}

/** Escapes the Prometheus templates in an alert rule, and reads its runbook's base URL from the chart's values. */
function toChartAlertRule(
  { labels, annotations, ...rule }: PrometheusAlertRule,
  monitoring: MonitoringSettings,
) {
  const escapeTemplate = (text: string) => text.replaceAll("{{", "{{`{{`}}");
  const escapeValues = (values: Record<string, string>) =>
    Object.fromEntries(Object.entries(values).map(([key, text]) => [key, escapeTemplate(text)]));
  const customUrl = getRunbookUrl({ ...monitoring, runbooks: "{{ . }}" }, rule.alert);
  return {
    ...rule,
    labels: escapeValues(labels),
    annotations: {
      ...escapeValues(annotations),
      runbook_url: `{{ with $v.runbooks }}${customUrl}{{ else }}${escapeTemplate(annotations.runbook_url)}{{ end }}`,
    },
  };
}

/**
 * Returns a workload whose replica count, pod annotations and termination grace period are read from the
 * chart's values.
 */
function toTemplateWorkload(object: KubernetesObject): object {
  const { spec, ...workload } = object as StatefulSet;
  const component = workload.metadata?.labels?.["app.kubernetes.io/component"] ?? "";
  const hasNodes = component === "redis" || component === "sentinel";
  const metadata = spec?.template.metadata;
  const annotations = Object.keys(metadata?.annotations ?? {}).map((key) => [
    key,
    `{{ $v.${key.split("/")[1]} }}`,
  ]);
  const pod = spec?.template.spec;
  return {
    ...workload,
    spec: {
      ...spec,
      ...(hasNodes && { replicas: toJsonExpression(`$v.${component}.count`) }),
      template: {
        metadata: { ...metadata, annotations: Object.fromEntries(annotations) as unknown },
        spec: {
          ...pod,
          ...(component === "redis" && {
            terminationGracePeriodSeconds: toJsonExpression("$v.secondsToEnd"),
          }),
        },
      },
    },
  };
}

/**
 * Renders a mapping or list as YAML template lines. If an entry's only content is a conditional value, the
 * entire entry is wrapped in that condition.
 *
 * @param activeConditions the conditions of the enclosing blocks
 */
function renderEntries(value: object, indent: string, activeConditions: readonly string[]): string[] {
  return Object.entries(value).flatMap(([key, child]: [string, unknown]) => {
    if (child === undefined) return [];
    if (key === MERGE_KEY && typeof child === "string")
      return [`{{- with ${child} }}`, `{{- toYaml . | nindent ${indent.length} }}`, "{{- end }}"].map(
        (line) => indent + line,
      );
    const content = child instanceof HelmConditionalBlock ? child.content : child;
    const condition =
      child instanceof HelmConditionalBlock
        ? child.condition
        : findBlockCondition(getConditionMarker(content));
    const head = Array.isArray(value) ? "-" : `${key}:`;
    // A `range` block repeats an item of a list, not the list itself.
    const isList = Array.isArray(content) && condition?.startsWith("range") === true;
    if (condition === undefined || isList || activeConditions.includes(condition))
      return renderEntry(head, content, indent, activeConditions);
    const lines = renderEntry(head, content, indent, [...activeConditions, condition]);
    return [`${indent}{{- ${condition} }}`, ...lines, `${indent}{{- end }}`];
  });
}

function renderEntry(
  head: string,
  child: unknown,
  indent: string,
  activeConditions: readonly string[],
): string[] {
  if (isLeaf(child)) return [`${indent}${head} ${renderLeaf(child)}`];
  const childLines = renderEntries(child, `${indent}  `, activeConditions);
  return head === "-"
    ? [`${indent}- ${childLines[0]?.trimStart()}`, ...childLines.slice(1)]
    : [`${indent}${head}`, ...childLines];
}

function isLeaf(value: unknown): value is string | number | boolean | null | undefined {
  return typeof value !== "object" || value === null || Object.keys(value).length === 0;
}

/** Renders a scalar or empty value. Strings are quoted so that any substituted value stays a string. */
function renderLeaf(value: unknown): string {
  if (typeof value === "string" && value.startsWith("{{ toJson ")) return value;
  return JSON.stringify(value);
}

function getConditionMarker(value: unknown): string {
  if (typeof value === "string") return value;
  const children: unknown[] = typeof value === "object" && value !== null ? Object.values(value) : [];
  if ([TLS_VOLUME_NAME, EXPORTER_SIDECAR_NAME, METRICS_PORT_NAME].includes(String(children[0])))
    return `named ${String(children[0])}`;
  if (isMetricsIngressRule(value)) return `named ${METRICS_PORT_NAME}`;
  return children.length === 1 ? getConditionMarker(children[0]) : "";
}

/**
 * Returns true for the NetworkPolicy rule that opens the metrics ports. It is the only ingress rule without a
 * source restriction.
 */
function isMetricsIngressRule(value: unknown): boolean {
  return typeof value === "object" && value !== null && Object.keys(value).join() === "ports";
}

/**
 * Content that a Helm template renders only within a block. `condition` is the block's opening action without
 * braces, such as `if …` or `with …`.
 */
class HelmConditionalBlock {
  constructor(
    readonly condition: string,
    readonly content: unknown,
  ) {}
}

/**
 * Wraps text as a Helm expression. Use backquotes for strings in it, because the expression ends up inside a
 * quoted YAML string.
 */
const toHelmExpression = (text: string) => `{{ ${text} }}` as never;

/**
 * Returns the Helm chart's alert rules, which read their settings from the chart's values instead of a
 * topology.
 */
function buildHelmChartAlertRules(monitoring: MonitoringSettings): HelmConditionalBlock[] {
  return ALERT_NAMES.flatMap((alert) => {
    // This alert has a second variant for a cache, which does not need backups.
    const variants = alert === "VedetteBackupOld" ? [true, false] : [true];
    return variants.map((retainsKeys) => {
      const conditions = [
        `not (has "${alert}" $v.disabledAlerts)`,
        ...(REPLICATION_ALERTS.has(alert) ? ["gt (int $v.redis.count) 1"] : []),
        ...(variants.length === 1 ? [] : [retainsKeys ? "$v.keepsKeys" : "not $v.keepsKeys"]),
      ];
      const joined = conditions.map((each) => `(${each})`).join(" ");
      return new HelmConditionalBlock(
        `if ${conditions.length > 1 ? `and ${joined}` : joined}`,
        buildChartRule(monitoring, alert, retainsKeys),
      );
    });
  });
}

function buildChartRule(monitoring: MonitoringSettings, alert: AlertName, retainsKeys: boolean) {
  const { expr, ...template } = ALERT_TEMPLATES[alert];
  const { severity, forMs, threshold } = ALERT_DEFAULTS[alert];
  const buildValueLookup = (key: string, fallback: string) =>
    `dig \`${alert}\` \`${key}\` ${fallback} $v.alerts`;
  const params = {
    ...createPromqlRangeWindows(monitoring),
    threshold: toHelmExpression(`toJson (${buildValueLookup("threshold", String(threshold ?? 0))})`),
    thresholdDuration: `{{ with ${buildValueLookup("threshold", "0")} }}{{ int64 . }}s{{ else }}${formatPromDuration((threshold ?? 0) * 1000)}{{ end }}`,
    replicas: toHelmExpression("max 1 (sub (int $v.redis.count) 1)"),
    majority: toHelmExpression("$v.majority"),
    retainsKeys,
  };
  const alertRule = { alert, expr: expr(params), severity, for: null, ...template };
  const forLookup = buildValueLookup("for", forMs === 0 ? "``" : `\`${formatPromDuration(forMs)}\``);
  const rule = toPrometheusAlertRule(alertRule, getRunbookUrl(monitoring, alert));
  const { alert: name, expr: text, ...others } = toChartAlertRule(rule, monitoring);
  return {
    alert: name,
    expr: text,
    for: new HelmConditionalBlock(`with ${forLookup}`, toHelmExpression(".")),
    ...others,
  };
}
