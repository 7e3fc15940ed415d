import { relative } from "node:path";
import { CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { getContainerName, getVolumeName } from "../../config/settings/docker-settings.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import {
  listAlertmanagerSecretFiles,
  type MonitoringSettings,
} from "../../config/settings/monitoring-settings.ts";
import {
  listAuxServices,
  getMonitoringUrl,
  MONITORING_HOST,
  listMonitoringServices,
  type AuxService,
  type ContainerAuxService,
  type MonitoringService,
} from "../../config/aux-services.ts";
import {
  buildMonitoringServiceArgs,
  EXPORTER_ADDRESS_ENV,
  formatExporterRedisUrl,
  getExporterUserName,
  getExporterTarget,
  SENTINEL_EXPORTER_ENV,
} from "../monitoring/monitoring-args.ts";
import { buildGrafanaPasswordReset } from "../monitoring/grafana-password.ts";
import {
  COMPOSE_CONFIG_DIR,
  createHardeningSettings,
  escapeComposeValue,
  isAuthEnabled,
  hasAclUsers,
  DOCKER_LABELS,
  createComposeLogging,
  REDIS_PASSWORD_SECRET,
  CONTAINER_SERVER_USER,
  listTlsMounts,
  type ComposeMapping,
} from "./compose-node-service.ts";
import { LOCAL_PROMETHEUS_TARGETS, type PrometheusTargets } from "../monitoring/prometheus-config.ts";

/** The configuration directory, data directory and user in each monitoring service's container. */
const CONTAINER_LAYOUTS: Record<MonitoringService["kind"], { config: string; data: string; user: string }> = {
  exporter: { config: "", data: "", user: CONTAINER_SERVER_USER }, // This user can already read the password file.
  prometheus: { config: "/etc/vedette", data: "/prometheus", user: "65534:65534" },
  alertmanager: { config: "/etc/vedette", data: "/alertmanager", user: "65534:65534" },
  grafana: { config: "/etc/vedette", data: "/var/lib/grafana", user: "472:0" },
};

/**
 * The Docker secret for the password of the `exporter` ACL user: its name, mount path and source file name.
 */
export const EXPORTER_SECRET = {
  name: "exporter_password",
  file: "/run/secrets/exporter_password",
  sourceFile: "exporter-secret",
} as const;

/**
 * The Docker secrets for Alertmanager's authentication: its web configuration, and the password that
 * Prometheus uses.
 */
export const ALERTMANAGER_SECRETS = {
  web: {
    name: "alertmanager_web",
    file: "/run/secrets/alertmanager_web",
    sourceFile: "alertmanager-web.yml",
  },
  password: {
    name: "alertmanager_password",
    file: "/run/secrets/alertmanager_password",
    sourceFile: "alertmanager-password",
  },
} as const;

/**
 * Returns the shell command that starts an exporter in its container. The credentials must be part of the
 * Redis URL, so the command builds that URL from the mounted password, percent-encoding every byte.
 */
export function buildExporterStartCommand(topology: Topology, exporter: AuxService): string {
  const { file } = hasAclUsers(topology) ? EXPORTER_SECRET : REDIS_PASSWORD_SECRET;
  const credentials = `${getExporterUserName(topology)}:${buildUrlEncodeExpression(file)}`;
  const address = formatExporterRedisUrl(
    getExporterTarget(exporter),
    topology.security.tls !== null,
    credentials,
  );
  return `${EXPORTER_ADDRESS_ENV}="${address}" exec /redis_exporter "$@"`;
}

/**
 * Returns a shell expression that expands to the percent-encoded content of a file, without line breaks, for
 * use in a URL.
 */
export function buildUrlEncodeExpression(file: string): string {
  return `$(tr -d '\\r\\n' <${file} | od -An -v -tx1 | tr -d ' \\n' | sed 's/../%&/g')`;
}

/**
 * The directory of the Grafana dashboards. They are identical for the local and Docker runtimes, so both use
 * one copy.
 */
export const DASHBOARDS_DIR = "config/grafana/dashboards";
const CONTAINER_DASHBOARDS_DIR = "/etc/vedette-dashboards";

export const GRAFANA_SECRET_PATH = "/run/secrets/grafana_password";
const GRAFANA_CONFIG_PATH = "/etc/vedette/grafana.ini";
const GRAFANA_CLI = ["grafana", "cli", "--homepath=/usr/share/grafana", `--config=${GRAFANA_CONFIG_PATH}`];

/**
 * Starts Grafana, and generates an admin password on the first start if none is mounted. Grafana rejects an
 * empty password and would otherwise default to `admin`.
 */
const GRAFANA_START_COMMAND =
  `file=${GRAFANA_SECRET_PATH}; ` +
  'if [ ! -s "$file" ]; then file=/var/lib/grafana/admin-password; ' +
  '[ -s "$file" ] || (umask 077; head -c 18 /dev/urandom | base64 >"$file"); fi; ' +
  `${buildGrafanaPasswordReset(GRAFANA_CLI, CONTAINER_LAYOUTS.grafana.data)}; ` +
  'export GF_SECURITY_ADMIN_PASSWORD__FILE="$file"; exec /run.sh';

/**
 * Returns the scrape targets as Prometheus reaches them from its container.
 *
 * @param supervisorHost the host's address on the nodes' network, or null if the supervisor runs in a
 *   container
 */
export function getContainerScrapeTargets(
  topology: Topology,
  supervisorHost: string | null,
): PrometheusTargets {
  const alertmanagerPassword = ALERTMANAGER_SECRETS.password.file;
  if (!usesBridgeNetwork(topology))
    return { ...LOCAL_PROMETHEUS_TARGETS, alertmanagerPasswordFile: alertmanagerPassword };
  return {
    alertmanagerPasswordFile: alertmanagerPassword,
    getAddress: (service) => `${service.id}:${service.port}`,
    getSupervisorTargets: ({ supervisorPort }) =>
      supervisorHost === null
        ? // The name resolves only while the container runs, so a cluster without a supervisor has no failing target.
          { dns_sd_configs: [{ names: ["supervisor"], type: "A", port: supervisorPort }] }
        : { static_configs: [{ targets: [`${supervisorHost}:${supervisorPort}`] }] },
  };
}

/** Returns the Compose service for one monitoring service. */
export function createMonitoringComposeService(
  topology: Topology,
  monitoring: MonitoringSettings,
  service: MonitoringService,
  dir: string,
): ComposeMapping {
  const { id, kind, port } = service;
  const bridged = usesBridgeNetwork(topology);
  const { config, data, user } = CONTAINER_LAYOUTS[kind];
  const args = buildMonitoringServiceArgs(topology, monitoring, service, {
    listen: bridged ? `0.0.0.0:${port}` : `${MONITORING_HOST}:${port}`,
    configDir: config,
    dataDir: data,
    docsDir: `${config}/docs`,
    webConfigFile: ALERTMANAGER_SECRETS.web.file,
    tls: topology.security.tls === null ? null : CONTAINER_TLS_FILES,
  });
  const volumes = kind === "exporter" ? listTlsMounts(topology, "client", dir) : listMounts(id, kind);
  const authenticates = kind === "exporter" && isAuthEnabled(topology);
  const passwordSecret = (hasAclUsers(topology) ? EXPORTER_SECRET : REDIS_PASSWORD_SECRET).name;
  const secrets = authenticates ? [passwordSecret] : listAlertingSecrets(monitoring, kind);
  return {
    ...createAuxServiceComposeDefaults(topology, service, user),
    ...(authenticates && {
      entrypoint: ["sh", "-c", escapeComposeValue(buildExporterStartCommand(topology, service)), "exporter"],
    }),
    ...(kind === "grafana" ? createGrafanaEntrypoint() : { command: args.map(escapeComposeValue) }),
    ...(service.target?.kind === "sentinel" && { environment: { ...SENTINEL_EXPORTER_ENV } }),
    ...(secrets.length > 0 && { secrets }),
    ...(bridged && { ports: [`${MONITORING_HOST}:${port}:${port}`] }),
    ...(volumes.length > 0 && { volumes }),
  };
}

/** Returns the Compose settings that all auxiliary services share. */
export function createAuxServiceComposeDefaults(
  topology: Topology,
  { id, kind }: ContainerAuxService,
  user: string,
): ComposeMapping {
  return {
    image: topology.images[kind],
    container_name: getContainerName(topology.name, id),
    user,
    restart: "unless-stopped",
    ...createHardeningSettings(),
    ...(usesBridgeNetwork(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    logging: createComposeLogging(topology),
    labels: { [DOCKER_LABELS.cluster]: topology.name, [DOCKER_LABELS.node]: id },
  };
}

function createGrafanaEntrypoint(): ComposeMapping {
  return {
    entrypoint: ["sh", "-c", escapeComposeValue(GRAFANA_START_COMMAND)],
    environment: {
      GF_PATHS_CONFIG: GRAFANA_CONFIG_PATH,
      GF_PATHS_PROVISIONING: "/etc/vedette/provisioning",
    },
  };
}

function listMounts(id: string, kind: MonitoringService["kind"]): string[] {
  const { config, data } = CONTAINER_LAYOUTS[kind];
  return [
    `./${COMPOSE_CONFIG_DIR}/${kind}:${config}:ro,z`,
    `${id}-data:${data}`,
    ...(kind === "grafana" ? [`./${DASHBOARDS_DIR}:${CONTAINER_DASHBOARDS_DIR}:ro,z`] : []),
  ];
}

/** Returns the Compose volumes of the monitoring services that store data. */
export function createMonitoringVolumes(topology: Topology): ComposeMapping {
  const statefulServices = listMonitoringServices(topology).filter(
    ({ kind }) => CONTAINER_LAYOUTS[kind].data !== "",
  );
  return Object.fromEntries(
    statefulServices.map(({ id }) => [
      `${id}-data`,
      { name: getVolumeName(topology.name, id), labels: { [DOCKER_LABELS.cluster]: topology.name } },
    ]),
  );
}

const getReceiverSecretName = (index: number) => `receiver_${index + 1}`;

function listAlertingSecrets(monitoring: MonitoringSettings, kind: MonitoringService["kind"]): string[] {
  const { alertmanager } = monitoring;
  if (alertmanager !== null && kind === "prometheus") return [ALERTMANAGER_SECRETS.password.name];
  if (kind !== "alertmanager" || alertmanager === null) return [];
  return [
    ALERTMANAGER_SECRETS.web.name,
    ...listAlertmanagerSecretFiles(monitoring).map((_, index) => getReceiverSecretName(index)),
  ];
}

/** Returns the Compose secrets that only the monitoring services mount. */
export function createMonitoringComposeSecrets(topology: Topology, dir: string): ComposeMapping {
  const { monitoring, baseDir } = topology;
  const alertmanager = monitoring?.alertmanager ?? null;
  const receiverFiles = monitoring === null ? [] : listAlertmanagerSecretFiles(monitoring);
  const toComposePath = (file: string) => {
    const relativePath = relative(baseDir, file);
    return relativePath.startsWith("..") ? file : `./${relativePath}`;
  };
  const hasExporterUser = monitoring !== null && hasAclUsers(topology);
  return {
    ...(hasExporterUser && { [EXPORTER_SECRET.name]: { file: `${dir}/${EXPORTER_SECRET.sourceFile}` } }),
    ...(alertmanager !== null &&
      Object.fromEntries(
        Object.values(ALERTMANAGER_SECRETS).map(({ name, sourceFile }) => [
          name,
          { file: `${dir}/${sourceFile}` },
        ]),
      )),
    ...Object.fromEntries(
      receiverFiles.map((file, index) => [getReceiverSecretName(index), { file: toComposePath(file) }]),
    ),
  };
}

/** Maps a configured Alertmanager secret file to its mount path in the container. */
export function getAlertSecretMountPath(monitoring: MonitoringSettings, file: string): string {
  return `/run/secrets/${getReceiverSecretName(listAlertmanagerSecretFiles(monitoring).indexOf(file))}`;
}

/** Returns Grafana's address and paths in its container. */
export function getContainerGrafanaAddressesAndPaths(topology: Topology, { grafana }: MonitoringSettings) {
  const bridged = usesBridgeNetwork(topology);
  const prometheus = listAuxServices(topology).find(({ kind }) => kind === "prometheus");
  return {
    host: bridged ? "0.0.0.0" : MONITORING_HOST,
    port: grafana?.port ?? 0,
    data: CONTAINER_LAYOUTS.grafana.data,
    provisioning: "/etc/vedette/provisioning",
    dashboards: CONTAINER_DASHBOARDS_DIR,
    passwordFile: null,
    prometheusUrl:
      prometheus === undefined ? "" : getMonitoringUrl(prometheus, bridged ? prometheus.id : MONITORING_HOST),
  };
}
