import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { ConfigMap } from "kubernetes-types/core/v1.d.ts";
import { TLS_INSIDE } from "../../topology/container-view.ts";
import type { Topology } from "../../topology/model.ts";
import type { Monitoring } from "../../topology/monitoring.ts";
import { ALERT_GROUP } from "../prometheus.ts";
import { dashboards } from "../dashboards/build.ts";
import { chartAlerts, Under } from "./chart-rules.ts";
import { kubernetesObjects, PROGRAM_PARTS } from "./manifest.ts";
import { EXPORTER } from "./monitoring.ts";
import { FIGURES, type KubernetesObject } from "./objects.ts";
import { NEWBORN_FILE, TOPOLOGY_FILE } from "./places.ts";
import { TLS } from "./pod.ts";

/**
 * The templates of the Helm chart: what `vedette up` makes, with Helm's expressions in place of what a topology says. So nobody keeps a
 * second description of the objects in step.
 *
 * Helm knows the values as `$v`, which chart/templates/_values.tpl makes.
 */

/** A value that is not text in the objects, such as a number. */
const code = (expression: string) => `{{ toJson ${expression} }}` as never;

/** Stands for all keys of a mapping. */
const ALL = "...";

/** A topology that says `$v` everywhere. */
function inValues(topology: Topology): Topology {
  const { redis, sentinel, docker, kubernetes, security } = topology;
  const secret = { name: "{{ $v.tlsSecret }}", from: "user" } as const;
  return {
    ...topology,
    security: { ...security, tls: { clients: "off", own: TLS_INSIDE, dir: "", secret } },
    name: "{{ $v.name }}",
    redis: { nodes: [{ ...redis.nodes[0], id: "redis-{{ $redis }}", port: code("$v.redis.port") }] },
    sentinel: {
      ...sentinel,
      nodes: [{ ...sentinel.nodes[0], id: "sentinel-{{ $sentinel }}", port: code("$v.sentinel.port") }],
    },
    docker: {
      ...docker,
      images: { ...docker.images, redis: "{{ $v.image }}", exporter: "{{ $v.exporterImage }}" },
    },
    kubernetes: {
      ...kubernetes,
      image: "{{ $v.nodeImage }}",
      storage: "{{ $v.storage }}",
      stewardStorage: "{{ $v.stewardStorage }}",
      storageClass: "{{ $v.storageClass }}",
      usersSecret: "{{ $v.usersSecret }}",
      environmentSecret: "{{ $v.environmentSecret }}",
      networkPolicy: true,
      resources: code("$v.resources"),
      labels: { [ALL]: "$v.labels" },
      pods: { [ALL]: "$v.pods" } as never,
    },
  };
}

/** The parts that are there only where the values say so, or once for each node. `named` stands for whatever has that name. */
const UNDER: [RegExp, string][] = [
  [/\$v\.storageClass/, "if $v.storageClass"],
  [/\$v\.environmentSecret/, "if $v.environmentSecret"],
  [/^named tls$|^-tls-/, "if $v.tlsSecret"],
  [/^named (?:exporter|figures)$|-dashboard-/, "if $v.metrics"],
  [/^(?:PodMonitor|PrometheusRule) /, "if $v.operator"],
  [/\$redis\b/, "range $redis := until (int $v.redis.count)"],
  [/\$sentinel\b/, "range $sentinel := until (int $v.sentinel.count)"],
  [/-vedette-\d+$/, "if not $v.vedetteImage"],
  [/-entrance$/, "if $v.networkPolicy"],
];

/** Path in the chart → text. */
export function chartFiles(topology: Topology): Map<string, string> {
  const parts = Array.from({ length: PROGRAM_PARTS }, () => "");
  const program = { parts, id: "", scripts: [] };
  const files = new Map<string, string>();
  for (const object of kubernetesObjects(inValues(topology), code("$v.file"), program, "{{ $v.budgets }}")) {
    if (/-vedette-\d+$/.test(object.metadata.name ?? "")) continue; // too large for a release
    const name = `templates/${object.kind.toLowerCase()}.yaml`;
    files.set(name, (files.get(name) ?? HEAD) + template(object, topology));
  }
  for (const { file, json } of dashboards())
    files.set(`${DASHBOARDS}/${file}`, `${JSON.stringify(JSON.parse(json))}\n`);
  return files;
}

const DASHBOARDS = "dashboards";

const HEAD = `{{- /* Made from src/render/kubernetes by its tests: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
`;

function template(object: KubernetesObject, topology: Topology): string {
  const condition = conditionOf(`${object.kind} ${object.metadata.name}`);
  const text = [
    "---",
    ...entries(inTemplate(object, topology), "", condition === undefined ? [] : [condition]),
  ]
    .join("\n")
    .replaceAll(/\n *\{\{- end \}\}\n *\{\{- if not \$v\.vedetteImage \}\}/g, "") // one after the other
    .replace('managed-by: "vedette"', 'managed-by: "{{ $.Release.Service }}"');
  return condition === undefined ? `${text}\n` : `{{- ${condition} }}\n${text}\n{{- end }}\n`;
}

function conditionOf(text: string): string | undefined {
  return UNDER.find(([marker]) => marker.test(text))?.[1];
}

/** With expressions in place of what the renderer has worked out. */
function inTemplate(object: KubernetesObject, { monitoring }: Topology): object {
  if (object.kind === "PrometheusRule" && monitoring !== null) return withAlerts(object, monitoring);
  if (object.kind === "StatefulSet" || object.kind === "Deployment") return counted(object);
  if (/\$(?:redis|sentinel)\b/.test(object.metadata.name ?? "")) return kept(object);
  const { data } = object as ConfigMap;
  if (data?.[TOPOLOGY_FILE] !== undefined) {
    const newborn = new Under('with include "vedette.newborn" $ | trim', "{{ . }}\n");
    return { ...kept(object), data: { ...data, [NEWBORN_FILE]: newborn } };
  }
  if (!/-dashboard-/.test(object.metadata.name ?? "") || data === undefined) return object;
  const files = Object.keys(data).map((file) => [
    file,
    code(`(trim ($.Files.Get "${DASHBOARDS}/${file}"))`) as string,
  ]);
  return { ...object, data: Object.fromEntries(files) as object };
}

/** The nodes' Services outlive a release as its disks do, for a certificate names their addresses; the next one is checked against its topology file. */
function kept(object: KubernetesObject): object {
  return { ...object, metadata: { ...object.metadata, annotations: { "helm.sh/resource-policy": "keep" } } };
}

function withAlerts(object: KubernetesObject, monitoring: Monitoring): object {
  const { spec, ...others } = object as PrometheusRule;
  const alerts = chartAlerts(monitoring);
  const groups = spec.groups.map((each) => (each.name === ALERT_GROUP ? { ...each, rules: alerts } : each));
  return { ...others, spec: { groups } };
}

interface PrometheusRule extends KubernetesObject {
  spec: { groups: { name: string; rules: unknown[] }[] };
}

/** With as many pods as there are nodes, and what follows from the nodes' directives. */
function counted(object: KubernetesObject): object {
  const { spec, ...set } = object as StatefulSet;
  const component = set.metadata?.labels?.["app.kubernetes.io/component"] ?? "";
  const hasNodes = component === "redis" || component === "sentinel";
  const metadata = spec?.template.metadata;
  const annotations = Object.keys(metadata?.annotations ?? {}).map((key) => [
    key,
    `{{ $v.${key.split("/")[1]} }}`,
  ]);
  const pod = spec?.template.spec;
  return {
    ...set,
    spec: {
      ...spec,
      ...(hasNodes && { replicas: code(`$v.${component}.count`) }),
      template: {
        metadata: { ...metadata, annotations: Object.fromEntries(annotations) as unknown },
        spec: {
          ...pod,
          ...(component === "redis" && { terminationGracePeriodSeconds: code("$v.secondsToEnd") }),
        },
      },
    },
  };
}

/**
 * The lines of a mapping or a list. An entry with nothing but a text that is not always there is put under its condition as a whole.
 *
 * @param held conditions further out
 */
function entries(value: object, pad: string, held: readonly string[]): string[] {
  return Object.entries(value).flatMap(([key, inside]: [string, unknown]) => {
    if (inside === undefined) return [];
    if (key === ALL && typeof inside === "string")
      return [`{{- with ${inside} }}`, `{{- toYaml . | nindent ${pad.length} }}`, "{{- end }}"].map(
        (line) => pad + line,
      );
    const given = inside instanceof Under ? inside.inside : inside;
    const condition = inside instanceof Under ? inside.condition : conditionOf(onlyText(given));
    const head = Array.isArray(value) ? "-" : `${key}:`;
    // A part that is there once for each node is an entry of a list, not the list.
    const isList = Array.isArray(given) && condition?.startsWith("range") === true;
    if (condition === undefined || isList || held.includes(condition)) return entry(head, given, pad, held);
    const lines = entry(head, given, pad, [...held, condition]);
    return [`${pad}{{- ${condition} }}`, ...lines, `${pad}{{- end }}`];
  });
}

function entry(head: string, inside: unknown, pad: string, held: readonly string[]): string[] {
  if (isLeaf(inside)) return [`${pad}${head} ${leaf(inside)}`];
  const below = entries(inside, `${pad}  `, held);
  return head === "-" ? [`${pad}- ${below[0]?.trimStart()}`, ...below.slice(1)] : [`${pad}${head}`, ...below];
}

function isLeaf(value: unknown): value is string | number | boolean | null | undefined {
  return typeof value !== "object" || value === null || Object.keys(value).length === 0;
}

/** Texts are in quotes: whatever comes in their place stays one. What Prometheus fills in later is no business of Helm's. */
function leaf(value: unknown): string {
  if (typeof value === "string" && value.startsWith("{{ toJson ")) return value;
  return JSON.stringify(value).replaceAll(/\{\{(?= \$(?:labels|value)\b)/g, "{{`{{`}}");
}

function onlyText(value: unknown): string {
  if (typeof value === "string") return value;
  const inside: unknown[] = typeof value === "object" && value !== null ? Object.values(value) : [];
  if ([TLS, EXPORTER, FIGURES].includes(String(inside[0]))) return `named ${String(inside[0])}`;
  if (isForFigures(value)) return `named ${FIGURES}`;
  return inside.length === 1 ? onlyText(inside[0]) : "";
}

/** The one way into a cluster's pods that is open to whoever comes: to figures. */
function isForFigures(value: unknown): boolean {
  return typeof value === "object" && value !== null && Object.keys(value).join() === "ports";
}
