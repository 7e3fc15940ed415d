import { posix } from "node:path";
import { listAuxServices, type AuxService } from "../../config/aux-services.ts";
import { listAuxListeners } from "../../config/rules/aux-service-rules.ts";
import { isWithin } from "../../config/rules/data-rules.ts";
import { CONSOLE_ID } from "../../config/settings/console-settings.ts";
import { HOSTS_CONFIG_DIR } from "../../config/settings/host-settings.ts";
import { getBackupDir, listAllNodes, type Topology } from "../../config/topology.ts";
import {
  getLaunchDir,
  getLogSettingsOf,
  getServerDir,
  runsAsServerUser,
  SERVER_USER,
} from "../../config/server-user.ts";
import type { ServerEngine } from "../../config/settings/server-engine.ts";

// The paths, ports and packages that a cluster uses on one plain host. assets/provision-host.sh uses the same paths.

/** The user and group that run the agent, the supervisor and all commands. See also `SERVER_USER`. */
export const HOST_USER = "vedette";
export const BUILDS_DIR = "/opt/vedette";
export const UNIT_DIR = "/etc/systemd/system";

/** The file in the configuration directory that sets the environment of the agent and of commands. */
export const ENVIRONMENT_FILE = "environment";

/** The agent's variable that identifies the deployed `vedette.yaml` and the files that it names. */
export const CONFIG_ID_VARIABLE = "VEDETTE_CONFIG_ID";

/** Returns the path of a cluster's configuration directory, or of a file in it. */
export function getHostConfigPath(cluster: string, file = ""): string {
  return posix.join(HOSTS_CONFIG_DIR, cluster, file);
}

/** Returns the path of the script that runs `vedette` commands for a cluster on a host. */
export function getLauncherPath(cluster: string): string {
  return `/usr/local/bin/vedette-${cluster}`;
}

/** Returns the name of the target that groups a cluster's units. */
export function getHostTargetName(cluster: string): string {
  return `vedette@${cluster}.target`;
}

/** Returns the path of the socket through which the agent reaches the server agent. Only root can replace it. */
export function getServerAgentSocket(cluster: string): string {
  return `/run/vedette-${cluster}.sock`;
}

/** Returns the arguments of assets/systemd-unit.sh for a process, after the action. */
export function listUnitScriptArgs(topology: Topology, id: string): string[] {
  const root = runsAsServerUser(topology, id) ? getServerDir(topology) : topology.stateDir;
  return [root, id, runsAsServerUser(topology, id) ? getLaunchDir(topology) : posix.join(root, "run")];
}

/** The supported values of `uname -m`, each with its name in Node.js and in the release archives. */
export const ARCHITECTURES = new Map([
  ["x86_64", "x64"],
  ["aarch64", "arm64"],
]);

/** A package of the distribution. */
export interface HostPackage {
  name: string;
  /** The package is not needed if one of these commands or shared libraries exists. */
  commands: readonly string[];
  /** The package's own units. They are masked before the installation, so that apt does not start them. */
  units: readonly string[];
}

/** Each package depends on the one with its CLI, such as valkey-tools. */
const SERVER_PACKAGES: Record<ServerEngine, HostPackage> = {
  redis: definePackage("redis-server", "valkey-server"),
  valkey: definePackage("valkey-server"),
};

function definePackage(name: string, ...otherCommands: string[]): HostPackage {
  return { name, commands: [name, ...otherCommands], units: [`${name}.service`] };
}

/** The package of each auxiliary service; null if Vedette includes it or the distributions do not. */
const AUX_SERVICE_PACKAGES: Record<AuxService["kind"], HostPackage | null> = {
  proxy: definePackage("haproxy"),
  console: null,
  exporter: definePackage("prometheus-redis-exporter", "redis_exporter"),
  prometheus: definePackage("prometheus"),
  alertmanager: definePackage("prometheus-alertmanager", "alertmanager"),
  grafana: null,
};

/** keepalived's own unit is not masked: it may be in use, and it does not start without a configuration. */
const VIRTUAL_IP_PACKAGES: HostPackage[] = [
  { name: "keepalived", commands: ["keepalived"], units: [] },
  { name: "curl", commands: ["curl"], units: [] },
];

/** The Node.js that Vedette uploads is linked to this library. */
const NODEJS_PACKAGE: HostPackage = { name: "libatomic1", commands: ["libatomic.so.1"], units: [] };

/** Returns the auxiliary services that run on a host. */
export function listHostAuxServices(topology: Topology, hostName: string): AuxService[] {
  return listAuxServices(topology).filter((service) => service.hostName === hostName);
}

/** Returns the packages that a host needs. */
export function listHostPackages(topology: Topology, hostName: string): HostPackage[] {
  const services = listHostAuxServices(topology, hostName);
  const packages = services.flatMap(({ kind }) => AUX_SERVICE_PACKAGES[kind] ?? []);
  if (topology.proxy?.virtualIp != null) packages.push(...VIRTUAL_IP_PACKAGES);
  return [
    ...new Set([...(topology.binaries === null ? [SERVER_PACKAGES[topology.engine]] : []), ...packages]),
    NODEJS_PACKAGE,
  ];
}

/** A TCP port on which a process of the cluster listens. */
export interface HostPort {
  port: number;
  /** The process, for messages. */
  user: string;
  /** True if the other hosts must be able to connect to it. */
  isClusterPort: boolean;
}

/** Returns the ports that a cluster uses on a host. */
export function listHostPorts(topology: Topology, hostName: string): HostPort[] {
  const nodes = listAllNodes(topology).filter((node) => node.hostName === hostName);
  // Each host's Prometheus scrapes all supervisors.
  const scrapedPort = topology.monitoring?.prometheus == null ? null : topology.monitoring.supervisorPort;
  return [
    ...nodes.map(({ id, port }) => ({ port, user: id, isClusterPort: true })),
    { port: topology.agentPort, user: "the agent", isClusterPort: true },
    // The console listens only while `vedette console` runs.
    ...listAuxListeners(topology, hostName)
      .filter(({ service }) => service !== CONSOLE_ID)
      .map(({ service, port, key }) => ({
        port,
        user: `${service} (${key})`,
        isClusterPort: port === scrapedPort,
      })),
  ];
}

/** A directory of a cluster. Only its owner's units may write to it. */
export interface HostDirectory {
  kind: "state" | "launch" | "server" | "data" | "backup" | "logs";
  path: string;
  owner: typeof HOST_USER | typeof SERVER_USER;
}

/** Returns the directories that a cluster uses on a host, without a data directory inside the servers' directory. */
export function listHostDirectories(topology: Topology, hostName: string): HostDirectory[] {
  const serverDir = getServerDir(topology);
  const dataDirs = topology.redis.nodes
    .filter((node) => node.hostName === hostName && !isWithin(node.dataDir, serverDir))
    .map(({ dataDir }) => dataDir);
  const listLogDir = (name: "vedette" | "servers", owner: HostDirectory["owner"]): HostDirectory[] => {
    const { dir } = getLogSettingsOf(topology, name);
    return dir === null ? [] : [{ kind: "logs", path: dir, owner }];
  };
  return [
    { kind: "state", path: topology.stateDir, owner: HOST_USER },
    { kind: "launch", path: getLaunchDir(topology), owner: HOST_USER },
    { kind: "server", path: serverDir, owner: SERVER_USER },
    ...dataDirs.map((path): HostDirectory => ({ kind: "data", path, owner: SERVER_USER })),
    { kind: "backup", path: getBackupDir(topology), owner: HOST_USER },
    ...listLogDir("vedette", HOST_USER),
    ...listLogDir("servers", SERVER_USER),
  ];
}
