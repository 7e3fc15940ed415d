import { relative } from "node:path";
import { TLS_INSIDE } from "../topology/container-view.ts";
import { containerName, volumeName } from "../topology/docker.ts";
import { isBridged, type Topology } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import {
  companions,
  companionUrl,
  COMPANION_HOST,
  watchers,
  type Companion,
  type Contained,
  type Watcher,
} from "../topology/companions.ts";
import {
  companionArgs,
  EXPORTER_ADDRESS,
  exporterAddress,
  exporterUser,
  askedBy,
} from "./companion-command.ts";
import {
  CONFIG_DIR,
  confined,
  escaped,
  hasPassword,
  hasUsers,
  LABELS,
  logging,
  SECRET,
  SERVER_USER,
  tlsMount,
  type Mapping,
} from "./compose-service.ts";
import { ON_THIS_MACHINE, type Reach } from "./prometheus.ts";

/** Where a companion's container has its configuration, and what it keeps. */
const INSIDE: Record<Watcher["kind"], { config: string; data: string; user: string }> = {
  exporter: { config: "", data: "", user: SERVER_USER }, // whom the password's file must let in anyway
  prometheus: { config: "/etc/vedette", data: "/prometheus", user: "65534:65534" },
  alertmanager: { config: "/etc/vedette", data: "/alertmanager", user: "65534:65534" },
  grafana: { config: "/etc/vedette", data: "/var/lib/grafana", user: "472:0" },
};

/** The password of exporters where they have a user of their own, as Docker mounts it, and the name of that file beside others. */
export const EXPORTER_SECRET = {
  name: "exporter_password",
  file: "/run/secrets/exporter_password",
  beside: "exporter-secret",
} as const;

/** The same of who may ask Alertmanager, for itself and for Prometheus. */
export const ALERTMANAGER_SECRETS = {
  web: { name: "alertmanager_web", file: "/run/secrets/alertmanager_web", beside: "alertmanager-web.yml" },
  password: {
    name: "alertmanager_password",
    file: "/run/secrets/alertmanager_password",
    beside: "alertmanager-password",
  },
} as const;

/** The exporter takes its login with the address alone: made in its container, from the mounted password, each byte as %XX. */
export function exporterStart(topology: Topology, exporter: Companion): string {
  const { file } = hasUsers(topology) ? EXPORTER_SECRET : SECRET;
  const login = `${exporterUser(topology)}:${encoded(file)}`;
  const address = exporterAddress(askedBy(exporter), topology.security.tls !== null, login);
  return `${EXPORTER_ADDRESS}="${address}" exec /redis_exporter "$@"`;
}

/** For a shell: what a file has in its first line, as it may stand in an address. */
export function encoded(file: string): string {
  return `$(tr -d '\\r\\n' <${file} | od -An -v -tx1 | tr -d ' \\n' | sed 's/../%&/g')`;
}

/** Dashboards are the same everywhere, so one copy serves both ways to run Grafana. */
export const DASHBOARDS_DIR = "config/grafana/dashboards";
const DASHBOARDS_INSIDE = "/etc/vedette-dashboards";

export const GRAFANA_SECRET = "/run/secrets/grafana_password";

/** Grafana refuses an empty password and would take `admin` without one: where none is given, the first start makes one. */
const GRAFANA_START =
  `file=${GRAFANA_SECRET}; ` +
  'if [ ! -s "$file" ]; then file=/var/lib/grafana/admin-password; ' +
  '[ -s "$file" ] || (umask 077; head -c 18 /dev/urandom | base64 >"$file"); fi; ' +
  'export GF_SECURITY_ADMIN_PASSWORD__FILE="$file"; exec /run.sh';

/**
 * Prometheus' view from its container.
 *
 * @param stewardHost this machine as seen from the nodes' network; null for a steward in a container of its own
 */
export function reachInside(topology: Topology, stewardHost: string | null): Reach {
  const alertmanagerPassword = ALERTMANAGER_SECRETS.password.file;
  if (!isBridged(topology)) return { ...ON_THIS_MACHINE, alertmanagerPassword };
  return {
    alertmanagerPassword,
    of: (companion) => `${companion.id}:${companion.port}`,
    steward: ({ stewardPort }) =>
      stewardHost === null
        ? // Its name resolves only while it runs: who does without it has no target that is down.
          { dns_sd_configs: [{ names: ["steward"], type: "A", port: stewardPort }] }
        : { static_configs: [{ targets: [`${stewardHost}:${stewardPort}`] }] },
  };
}

/** The service of one companion. */
export function companionService(
  topology: Topology,
  monitoring: Monitoring,
  companion: Watcher,
  dir: string,
): Mapping {
  const { id, kind, port } = companion;
  const bridged = isBridged(topology);
  const { config, data, user } = INSIDE[kind];
  const args = companionArgs(topology, monitoring, companion, {
    listen: bridged ? `0.0.0.0:${port}` : `${COMPANION_HOST}:${port}`,
    config,
    data,
    web: ALERTMANAGER_SECRETS.web.file,
    tls: topology.security.tls === null ? null : TLS_INSIDE,
  });
  const volumes = kind === "exporter" ? tlsMount(topology, "client", dir) : mounts(id, kind);
  const authenticates = kind === "exporter" && hasPassword(topology);
  const password = (hasUsers(topology) ? EXPORTER_SECRET : SECRET).name;
  const secrets = authenticates ? [password] : alertSecrets(monitoring, kind);
  return {
    ...besideNodes(topology, companion, user),
    ...(authenticates && {
      entrypoint: ["sh", "-c", escaped(exporterStart(topology, companion)), "exporter"],
    }),
    ...(kind === "grafana" ? grafanaStart() : { command: args.map(escaped) }),
    ...(secrets.length > 0 && { secrets }),
    ...(bridged && { ports: [`${COMPANION_HOST}:${port}:${port}`] }),
    ...(volumes.length > 0 && { volumes }),
  };
}

/** The settings that all services beside the nodes have. */
export function besideNodes(topology: Topology, { id, kind }: Contained, user: string): Mapping {
  return {
    image: topology.docker.images[kind],
    container_name: containerName(topology.name, id),
    user,
    restart: "unless-stopped",
    ...confined(),
    ...(isBridged(topology) ? { networks: ["redis-network"] } : { network_mode: "host" }),
    logging: logging(topology),
    labels: { [LABELS.cluster]: topology.name, [LABELS.node]: id },
  };
}

function grafanaStart(): Mapping {
  return {
    entrypoint: ["sh", "-c", escaped(GRAFANA_START)],
    environment: {
      GF_PATHS_CONFIG: "/etc/vedette/grafana.ini",
      GF_PATHS_PROVISIONING: "/etc/vedette/provisioning",
    },
  };
}

function mounts(id: string, kind: Watcher["kind"]): string[] {
  const { config, data } = INSIDE[kind];
  return [
    `./${CONFIG_DIR}/${kind}:${config}:ro,z`,
    `${id}-data:${data}`,
    ...(kind === "grafana" ? [`./${DASHBOARDS_DIR}:${DASHBOARDS_INSIDE}:ro,z`] : []),
  ];
}

/** Volumes of what keeps something. */
export function companionVolumes(topology: Topology): Mapping {
  const keepers = watchers(topology).filter(({ kind }) => INSIDE[kind].data !== "");
  return Object.fromEntries(
    keepers.map(({ id }) => [
      `${id}-data`,
      { name: volumeName(topology.name, id), labels: { [LABELS.cluster]: topology.name } },
    ]),
  );
}

const ALERT_SECRETS = { webhook: "webhook_url", smtp: "smtp_password", slack: "slack_url" } as const;

function alertSecrets({ alertmanager }: Monitoring, kind: Watcher["kind"]): string[] {
  if (alertmanager !== null && kind === "prometheus") return [ALERTMANAGER_SECRETS.password.name];
  if (kind !== "alertmanager" || alertmanager === null) return [];
  return [
    ALERTMANAGER_SECRETS.web.name,
    ...(alertmanager.webhookFile === null ? [] : [ALERT_SECRETS.webhook]),
    ...(alertmanager.email?.passwordFile == null ? [] : [ALERT_SECRETS.smtp]),
    ...(alertmanager.slack === null ? [] : [ALERT_SECRETS.slack]),
  ];
}

/** The secrets that companions alone mount. */
export function companionSecrets(topology: Topology, dir: string): Mapping {
  const { monitoring, baseDir } = topology;
  const alertmanager = monitoring?.alertmanager ?? null;
  const { webhookFile = null, email = null, slack = null } = alertmanager ?? {};
  const fromHere = (file: string) => {
    const way = relative(baseDir, file);
    return way.startsWith("..") ? file : `./${way}`;
  };
  const exports = monitoring !== null && hasUsers(topology);
  return {
    ...(exports && { [EXPORTER_SECRET.name]: { file: `${dir}/${EXPORTER_SECRET.beside}` } }),
    ...(alertmanager !== null &&
      Object.fromEntries(
        Object.values(ALERTMANAGER_SECRETS).map(({ name, beside }) => [name, { file: `${dir}/${beside}` }]),
      )),
    ...(webhookFile !== null && { [ALERT_SECRETS.webhook]: { file: fromHere(webhookFile) } }),
    ...(email?.passwordFile != null && { [ALERT_SECRETS.smtp]: { file: fromHere(email.passwordFile) } }),
    ...(slack !== null && { [ALERT_SECRETS.slack]: { file: fromHere(slack.urlFile) } }),
  };
}

/** Where Alertmanager finds a secret of the topology, in its container. */
export function alertSecretInside({ alertmanager }: Monitoring, file: string): string {
  if (file === alertmanager?.webhookFile) return `/run/secrets/${ALERT_SECRETS.webhook}`;
  const name = file === alertmanager?.slack?.urlFile ? ALERT_SECRETS.slack : ALERT_SECRETS.smtp;
  return `/run/secrets/${name}`;
}

/** Grafana as its container has it. */
export function grafanaInside(topology: Topology, { grafana }: Monitoring) {
  const bridged = isBridged(topology);
  const prometheus = companions(topology).find(({ kind }) => kind === "prometheus");
  return {
    host: bridged ? "0.0.0.0" : COMPANION_HOST,
    port: grafana?.port ?? 0,
    data: INSIDE.grafana.data,
    provisioning: "/etc/vedette/provisioning",
    dashboards: DASHBOARDS_INSIDE,
    passwordFile: null,
    prometheusUrl:
      prometheus === undefined ? "" : companionUrl(prometheus, bridged ? prometheus.id : COMPANION_HOST),
  };
}
