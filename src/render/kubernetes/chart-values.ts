import { formatDuration } from "../../base/units.ts";
import { ALERT_NAMES } from "../../config/settings/alert-defaults.ts";
import { getDefaultMemoryLimit } from "../../config/settings/container-settings.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import { getDirectiveValue, getMaxMemory, type Topology } from "../../config/topology.ts";
import { getGeneratedConsoleSecretName, getUsersSecretName } from "./object-helpers.ts";

/** The values of the Helm chart, as chart/values.yaml documents them. */
type ChartValues = Record<string, unknown>;

/**
 * Returns the chart values that deploy a topology. The result does not include `kubernetes.values`, and
 * `RESERVED_CHART_VALUES` keeps that key from overriding it.
 *
 * @param configText the contents of the configuration file, which the pods read
 */
export function buildChartValues(topology: Topology, configText: string): ChartValues {
  const { name, engine, images, kubernetes, monitoring, redis, security, sentinel } = topology;
  const consoleSecret = getGeneratedConsoleSecretName(topology);
  return {
    fullnameOverride: name,
    configFile: configText,
    config: selectTemplateSettings(topology),
    engine,
    image: parseImageReference(images.redis),
    ...(kubernetes.vedetteImage !== null && {
      vedette: { image: parseImageReference(kubernetes.vedetteImage) },
    }),
    auth: {
      enabled: security.auth !== "off",
      mode: security.auth === "password" ? "password" : "acl",
      existingSecret: getUsersSecretName(topology),
      existingSecretKeys: kubernetes.usersSecretKeys,
    },
    tls: { existingSecret: security.tls?.secret?.name ?? "" },
    persistence: { enabled: kubernetes.persistence, storageClass: kubernetes.storageClass ?? "" },
    replica: {
      replicas: redis.nodes.length - 1,
      persistence: { size: kubernetes.storage ?? "" },
      resources: getDataNodeResources(topology),
    },
    sentinel: { replicas: sentinel.nodes.length },
    supervisor: {
      environmentSecret: kubernetes.environmentSecret ?? "",
      identitySecret: kubernetes.identitySecret ?? "",
      persistence: { size: kubernetes.supervisorStorage ?? "" },
    },
    // `helm template` cannot look up the Secret, so the chart would generate a new password every time.
    ...(consoleSecret !== null && { console: { existingSecret: consoleSecret } }),
    networkPolicy: { enabled: kubernetes.networkPolicy },
    commonLabels: kubernetes.labels,
    ...(monitoring !== null && { metrics: buildMetricsValues(monitoring, images.exporter) }),
  };
}

/** Returns the settings that the chart's templates read from `config`, with presets and defaults resolved. */
function selectTemplateSettings({ redis, sentinel, security }: Topology): ChartValues {
  const [first] = redis.nodes;
  const policies = redis.nodes.map((node) => getDirectiveValue(node, "maxmemory-policy") ?? "noeviction");
  const users = security.users.map(({ name, rules, secret }) => [
    name,
    { rules: rules.join(" "), passwordSecret: secret },
  ]);
  return {
    redis: {
      port: first.port,
      config: {
        appendonly: redis.nodes.every(({ appendOnly }) => appendOnly),
        maxmemory: String(getMaxMemory(first)),
        "maxmemory-policy": policies.find((policy) => !policy.startsWith("allkeys-")) ?? policies[0],
      },
    },
    sentinel: { port: sentinel.nodes[0].port },
    security: {
      application: { name: security.application.name },
      ...(users.length > 0 && { users: Object.fromEntries(users) }),
    },
  };
}

/** Returns the requests and limits of a data node, or an empty mapping if the chart's defaults apply. */
function getDataNodeResources({ kubernetes, resources, redis }: Topology): object {
  if (kubernetes.resources !== null) return kubernetes.resources;
  if (resources.memoryBytes === null && resources.cpus === null) return {};
  const maxMemory = getMaxMemory(redis.nodes[0]);
  const memory = resources.memoryBytes ?? getDefaultMemoryLimit(maxMemory);
  return {
    requests: { cpu: "100m", memory: String(maxMemory || 128 * 1024 * 1024) },
    limits: { cpu: String(resources.cpus ?? 2), ...(memory !== null && { memory: String(memory) }) },
  };
}

function buildMetricsValues(monitoring: MonitoringSettings, exporterImage: string): ChartValues {
  const alerts = ALERT_NAMES.map((alert) => {
    const settings = monitoring.alerts[alert];
    if (settings === null) return [alert, "off"];
    const { forMs, threshold } = settings;
    return [alert, { for: formatDuration(forMs), ...(threshold != null && { threshold }) }];
  });
  return {
    enabled: true,
    alerts: Object.fromEntries(alerts),
    runbooks: monitoring.runbooks ?? "",
    exporterPort: monitoring.exporterPort,
    supervisorPort: monitoring.supervisorPort,
    image: parseImageReference(exporterImage),
  };
}

/** Splits `REPOSITORY:TAG[@DIGEST]`. The repository includes the registry, which may have a port. */
function parseImageReference(image: string): { repository: string; tag: string; digest: string } {
  const [name = "", digest = ""] = image.split("@");
  const [repository = "", tag = "latest"] = name.split(/:(?!.*\/)/);
  return { repository, tag, digest };
}
