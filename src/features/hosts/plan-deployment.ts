import { createHash } from "node:crypto";
import { posix } from "node:path";
import { AGENT_KEY_FILE, getHostUnitName, LOCAL_HOST_FILE } from "../../config/settings/host-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { KEEPALIVED_CONFIG_FILE } from "../../render/proxy/keepalived-config.ts";
import {
  ENVIRONMENT_FILE,
  getHostConfigPath,
  HOST_USER,
  listHostDirectories,
  listHostPackages,
  listHostPorts,
  UNIT_DIR,
  type HostDirectory,
  type HostPackage,
} from "../../render/systemd/host-layout.ts";
import {
  NEEDRESTART_FILE,
  renderHostUnits,
  renderLauncher,
  type HostFile,
} from "../../render/systemd/host-units.ts";
import { listCompetingUnits } from "./distribution-units.ts";
import type { HostFacts } from "./host-facts.ts";
import { BUILD_FILE, BUILD_FILE_CONTENT } from "./deployed-build.ts";

/** Everything that all hosts of a cluster get. Contains secrets. */
export interface Deployment {
  /** The topology as the hosts resolve it. */
  topology: Topology;
  configText: string;
  /** The copies of the files that the configuration names: their content by path. */
  copies: ReadonlyMap<string, string>;
  agentKey: string;
  /** The text of the environment file, or null if the cluster needs none. */
  environment: string | null;
}

/** The changes that provisioning makes on one host. */
export interface HostPlan {
  hostName: string;
  build: string;
  needsBuild: boolean;
  packages: HostPackage[];
  /** The distribution's units to stop and mask. */
  maskedUnits: string[];
  directories: HostDirectory[];
  writtenFiles: HostFile[];
  deletedFiles: string[];
  /** The services and the target, if they are not active. */
  startedUnits: string[];
  needsEnabling: boolean;
  needsAgentRestart: boolean;
  /** The units that the topology no longer has. They are removed after the command has stopped their processes. */
  obsoleteUnits: string[];
}

/** Returns the SHA-256 of a text in hexadecimal. */
export function hashText(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/**
 * Renders all files of one host, in the order in which they are written.
 * @returns the files, and an ID that changes whenever one of them does
 */
export function renderHostFiles(
  { topology, configText, copies, agentKey, environment }: Deployment,
  hostName: string,
  build: string,
): { files: HostFile[]; id: string } {
  const createConfigFile = (name: string, content: string): HostFile => ({
    path: getHostConfigPath(topology.name, name),
    content,
    mode: "640",
    owner: `root:${HOST_USER}`,
  });
  // Other clusters check this list for conflicts, and `clean` deletes the directories in it.
  const resources = [
    ...listHostDirectories(topology, hostName).map(({ kind, path }) => `${kind} ${path}\n`),
    ...listHostPorts(topology, hostName).map(({ port }) => `port ${port}\n`),
  ];
  const configFiles = [
    createConfigFile(BUILD_FILE, BUILD_FILE_CONTENT),
    createConfigFile(AGENT_KEY_FILE, agentKey),
    createConfigFile(LOCAL_HOST_FILE, `${hostName}\n`),
    createConfigFile("resources", resources.join("")),
    ...(environment === null ? [] : [createConfigFile(ENVIRONMENT_FILE, environment)]),
    // Vedette refuses a password file that its group can read.
    ...[...copies].map(([path, content]): HostFile => ({
      path,
      content,
      mode: "600",
      owner: `${HOST_USER}:${HOST_USER}`,
    })),
    createConfigFile("vedette.yaml", configText),
  ];
  // Any user can read both IDs, but the random key in their input prevents guessing a password from them.
  const configId = hashText(JSON.stringify([agentKey, configText, [...copies]])).slice(0, 16);
  const context = { topology, hostName, build, configId };
  const id = hashText(JSON.stringify([configFiles, renderHostUnits(context, "")])).slice(0, 16);
  return {
    id,
    files: [...configFiles, NEEDRESTART_FILE, ...renderHostUnits(context, id), renderLauncher(context)],
  };
}

/** Compares a host with the deployment, and returns the changes that it needs. */
export function planHostDeployment(
  deployment: Deployment,
  hostName: string,
  build: string,
  facts: HostFacts,
): HostPlan {
  const { topology } = deployment;
  const { files, id } = renderHostFiles(deployment, hostName, build);
  const isCurrent = ({ path, content, mode, owner }: HostFile) =>
    facts.files.some(
      (each) =>
        each.path === path && each.sha256 === hashText(content) && each.mode === mode && each.owner === owner,
    );
  const obsolete = facts.files
    .map(({ path }) => path)
    .filter((path) => !files.some((file) => file.path === path));
  const packages = listHostPackages(topology, hostName).filter(({ name }) => !facts.packages.includes(name));
  const ports = listHostPorts(topology, hostName).map(({ port }) => port);
  const isManaged = (path: string) =>
    [ENVIRONMENT_FILE, KEEPALIVED_CONFIG_FILE].some(
      (file) => path === getHostConfigPath(topology.name, file),
    ) || posix.dirname(path) === getHostConfigPath(topology.name, "files");
  return {
    hostName,
    build,
    needsBuild: !facts.builds.includes(build),
    packages,
    maskedUnits: [
      ...new Set([
        ...packages.flatMap(({ units }) => units),
        ...facts.distributionServers
          .filter(({ port, isUsed }) => !isUsed && ports.includes(port))
          .map(({ unit }) => unit),
        // An installed unit is left to the host's owner, who may use it on another port.
        ...listCompetingUnits(topology, hostName).filter((unit) => facts.absentUnits.includes(unit)),
      ]),
    ],
    directories: listHostDirectories(topology, hostName).filter(
      ({ path, owner }) => facts.directories.find((each) => each.path === path)?.owner !== owner,
    ),
    writtenFiles: files.filter((file) => !isCurrent(file)),
    deletedFiles: obsolete.filter(isManaged),
    startedUnits: listUnitNames(files.map(({ path }) => path)).filter(
      (unit) => !facts.activeUnits.includes(unit),
    ),
    needsEnabling: !facts.isEnabled,
    needsAgentRestart:
      facts.deployment !== id && facts.activeUnits.includes(getHostUnitName(topology.name, "agent")),
    obsoleteUnits: listUnitNames(obsolete),
  };
}

/** Returns the names of the units among a list of files. */
export function listUnitNames(paths: readonly string[]): string[] {
  return paths.filter((path) => posix.dirname(path) === UNIT_DIR).map((path) => posix.basename(path));
}

/** Returns true if the plan changes the cluster's files or units, as opposed to only installing software. */
export function changesClusterFiles(plan: HostPlan): boolean {
  const lists = [plan.directories, plan.writtenFiles, plan.deletedFiles, plan.startedUnits];
  return plan.needsEnabling || plan.needsAgentRestart || lists.some(({ length }) => length > 0);
}

/** Describes a plan with one line per change, without the content of any file. Empty if it changes nothing. */
export function describeHostPlan(plan: HostPlan): string[] {
  const describe = (verb: string, objects: readonly string[]) => objects.map((object) => `${verb} ${object}`);
  return [
    ...describe("mask", plan.maskedUnits),
    ...describe(
      "install the package",
      plan.packages.map(({ name }) => name),
    ),
    ...describe("install Vedette", plan.needsBuild ? [plan.build] : []),
    ...describe(
      "create",
      plan.directories.map(({ path }) => path),
    ),
    ...describe(
      "write",
      plan.writtenFiles.map(({ path }) => path),
    ),
    ...describe("delete", plan.deletedFiles),
    ...(plan.needsEnabling ? ["start the cluster at boot"] : []),
    ...describe("start", plan.startedUnits),
    ...(plan.needsAgentRestart ? ["restart the agent"] : []),
    ...describe("remove", plan.obsoleteUnits),
  ];
}
