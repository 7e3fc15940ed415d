import { advise, CONFIG_FILE, setting, shell, vedette, type Advice } from "../../base/remedy.ts";
import { formatDuration, formatSize } from "../../base/units.ts";
import { adviseInstallingModules } from "../../config/module-files.ts";
import {
  isIpAddress,
  isLoopback,
  isWildcardAddress,
  parseBindEntry,
} from "../../config/names-and-addresses.ts";
import { isWithin } from "../../config/rules/data-rules.ts";
import { getHostUnitName, HOSTS_CONFIG_DIR, LOCAL_HOST_FILE } from "../../config/settings/host-settings.ts";
import { getBackupDir, getMajority, listAllNodes, type Topology } from "../../config/topology.ts";
import {
  checkEngineUnchanged,
  PRODUCT_NAMES,
  type ServerEngine,
} from "../../config/settings/server-engine.ts";
import {
  ARCHITECTURES,
  BUILDS_DIR,
  getHostConfigPath,
  HOST_USER,
  listHostDirectories,
  listHostPackages,
  listHostPorts,
  UNIT_DIR,
} from "../../render/systemd/host-layout.ts";
import { findDeployedRevision, parseHostRevision, REVISION_FILE } from "./deployment-revision.ts";
import type { HostFacts, InspectedHost, NetworkFacts } from "./host-facts.ts";
import { getAgentKeyClusterId } from "./plan-membership.ts";

/** A reason not to provision. `message` names the host. */
export interface HostProblem {
  message: string;
  next: Advice | null;
}

type Finding = [message: string, next: Advice];

const REQUIRED_TOOLS = ["systemd", "bash", "flock", "ip", "setpriv", "ss", "tar"];
/** Each unit has its own version of these directories. */
const PRIVATE_DIRS = ["/tmp", "/var/tmp", "/dev"];
/** Root runs the files in these directories, and provisioning deletes files in them. */
const ROOT_DIRS = [BUILDS_DIR, HOSTS_CONFIG_DIR, UNIT_DIR, "/usr/local/bin", "/usr/local/sbin"];
const MIN_REDIS_MAJOR = 7;
/**
 * The first releases that offer each server, because apt cannot tell while its package lists are empty. Ubuntu 24.04 has
 * Valkey only among its updates, so apt must confirm it.
 */
const MIN_OS_VERSIONS: Record<ServerEngine, Record<string, number>> = {
  redis: { debian: 12, ubuntu: 24.04 },
  valkey: { debian: 13 },
};
const USE_SUPPORTED_SYSTEM = "use Debian 12 or later, or Ubuntu 24.04 or later";
const SERVER_ALTERNATIVES: Record<ServerEngine, Advice> = {
  redis: advise`${USE_SUPPORTED_SYSTEM}, or install Redis 7.0 or later and set ${setting("binaries")}`,
  valkey: advise`use Debian 13 or later, install Valkey and set ${setting("binaries")}, or create the cluster with ${setting("engine", "redis")}; if the host's package lists are outdated, run ${shell`sudo apt-get update`} there`,
};
/** The space for a build and the packages, and for a new cluster's state. */
const MIN_FREE_BYTES = 500 * 1024 * 1024;
/** The hosts merge their histories by time, and check each other's new certificates. */
const MAX_CLOCK_SKEW_MS = 2_000;

/**
 * Checks that a host can run its part of the cluster.
 * @param topology the configuration to deploy
 */
export function checkHost(topology: Topology, host: InspectedHost, network: NetworkFacts): HostProblem[] {
  if (hasUnreadableConfig(host)) return [createUnreadableConfigProblem(topology, host)];
  const refusal = host.deployed && checkEngineUnchanged(host.deployed.engine, topology.engine);
  // The other problems would explain how to install the other server.
  if (refusal !== null) return [{ message: `host ${host.name}: ${refusal.reason}`, next: refusal.next }];
  return [
    ...checkSystem(topology, host),
    ...checkIdentity(topology, host),
    ...checkPorts(topology, host),
    ...checkDirectories(topology, host),
    ...checkAddresses(topology, host, network),
  ].map(([message, next]) => ({ message: `host ${host.name}: ${message}`, next }));
}

function hasUnreadableConfig({ deployed }: InspectedHost): boolean {
  return deployed?.hosts.length === 0;
}

function createUnreadableConfigProblem(topology: Topology, { name }: InspectedHost): HostProblem {
  return {
    message: `host ${name}: its ${getHostConfigPath(topology.name, "vedette.yaml")} is damaged, or needs another version of Vedette`,
    next: "copy that file from another host, or use the version that deployed it",
  };
}

function* checkSystem(topology: Topology, { name, facts }: InspectedHost): Generator<Finding> {
  const { os, tools } = facts;
  const system = `${os.id} ${os.version}`.trim();
  if (!ARCHITECTURES.has(facts.machine))
    yield [
      `its CPU architecture ${facts.machine} is not supported`,
      "use an x86_64 (amd64) or aarch64 (arm64) host",
    ];
  const missingTools = REQUIRED_TOOLS.filter((tool) => !tools.includes(tool));
  if (missingTools.length > 0) yield [`${system} lacks ${missingTools.join(", ")}`, USE_SUPPORTED_SYSTEM];
  const packages = listHostPackages(topology, name).filter((each) => !facts.packages.includes(each.name));
  if (packages.length > 0 && !tools.includes("apt-get"))
    yield [
      `${system} is not supported: it has no apt to install ${packages.map((each) => each.name).join(", ")}`,
      `${USE_SUPPORTED_SYSTEM}, or install these programs yourself`,
    ];
  for (const { name: packageName, units } of packages)
    for (const unit of units.filter((each) => facts.usedUnits.includes(each)))
      yield [
        `${unit} runs or starts at boot, and installing the package ${packageName} would stop and mask it`,
        "rename that unit, or link its programs into /usr/local/bin, so that the package is not needed",
      ];
  yield* checkServer(topology, facts, system);
  if (facts.absentModules.length > 0)
    yield [`it lacks the modules ${facts.absentModules.join(", ")}`, adviseInstallingModules("hosts")];
  for (const { user, shell: loginShell } of facts.userShells)
    if (!/\/(?:nologin|false)$/.test(loginShell))
      yield [
        `the existing user \`${user}\` can log in (${loginShell}), and would own the cluster's data and passwords`,
        `rename that account, or disable its login: usermod --shell /usr/sbin/nologin ${user}`,
      ];
  const { group } = topology.logs;
  if (group !== null && !facts.groups.includes(String(group)))
    yield [`logs.group ${group} does not exist`, "create the group with `groupadd`"];
}

/** Checks that the host has the engine's server, or that its distribution offers it. */
function* checkServer(
  { engine, binaries }: Topology,
  { os, tools, redis }: HostFacts,
  system: string,
): Generator<Finding> {
  const product = PRODUCT_NAMES[engine];
  const version = redis.installed ?? redis.offered;
  const isKnownToOffer = Number(os.version) >= (MIN_OS_VERSIONS[engine][os.id] ?? Infinity);
  if (binaries !== null && redis.installed === null)
    yield [
      `${binaries} does not contain a ${engine}-server and a ${engine}-cli that every user can run`,
      advise`install them there, or remove ${setting("binaries")} to use the distribution's ${product}`,
    ];
  else if (version !== null && parseInt(version, 10) < MIN_REDIS_MAJOR)
    yield [
      `${system} ${redis.installed === null ? "offers" : "has"} ${product} ${version}, but ${MIN_REDIS_MAJOR}.0 or later is required`,
      SERVER_ALTERNATIVES[engine],
    ];
  else if (version === null && tools.includes("apt-get") && !isKnownToOffer)
    yield [`apt offers no ${product} on ${system}`, SERVER_ALTERNATIVES[engine]];
}

/** Checks that a cluster of the same name on the host is this cluster, and that the host keeps its name and data. */
function* checkIdentity(topology: Topology, { name, facts, deployed }: InspectedHost): Generator<Finding> {
  if (deployed === null) return;
  const deployedNames = deployed.hosts.map((host) => host.name);
  const kept = deployedNames.filter((each) => topology.hosts.some((host) => host.name === each));
  const deployedName = facts.contents[LOCAL_HOST_FILE]?.trim() ?? name;
  if (kept.length < getMajority(deployedNames.length))
    yield [
      `it belongs to a cluster named ${topology.name} with other hosts (${deployedNames.join(", ")})`,
      advise`give this cluster another ${setting("name")}; to move a cluster, replace one host at a time`,
    ];
  else if (deployedName !== name)
    yield [
      `it is host ${deployedName} of cluster ${topology.name}, and a host cannot be renamed`,
      advise`set ${setting("name", deployedName)} in its entry`,
    ];
}

function* checkPorts(topology: Topology, { name, facts }: InspectedHost): Generator<Finding> {
  for (const { port, user } of listHostPorts(topology, name)) {
    const subject = `port ${port}, which ${user} needs,`;
    const claim = facts.resources.find(
      ({ cluster, kind, value }) => cluster !== topology.name && kind === "port" && Number(value) === port,
    );
    const listener = facts.listeners.find(
      (each) => each.port === port && !isClusterUnit(topology.name, each.unit),
    );
    const servers = facts.distributionServers.filter((each) => each.port === port);
    const usedServer = servers.find(({ isUsed }) => isUsed);
    // Provisioning masks these units if they are unused.
    const isServerUnit = (unit: string | null) => servers.some((each) => each.unit === unit);
    const bootUnit = facts.bootPorts.find((each) => each.port === port && !isServerUnit(each.unit));
    if (claim !== undefined)
      yield [
        `${subject} belongs to cluster ${claim.cluster}`,
        advise`if you have renamed that cluster, set ${setting("name", claim.cluster)} again, because a new name starts an empty one; otherwise, give each cluster its own ports in ${CONFIG_FILE}`,
      ];
    else if (usedServer !== undefined)
      yield [
        `${subject} belongs to another Redis (${usedServer.unit}), which has data, clients or a password`,
        advise`set another ${setting("redis.port")}, and move the data with ${vedette`adopt`}; or run ${shell`systemctl disable --now ${usedServer.unit}`} on the host`,
      ];
    else if (bootUnit !== undefined)
      yield [
        `${subject} belongs to ${bootUnit.unit}, which starts at boot`,
        advise`run ${shell`systemctl disable --now ${bootUnit.unit}`} on the host, or set another port in ${CONFIG_FILE}`,
      ];
    else if (listener !== undefined && !isServerUnit(listener.unit))
      yield [
        `${subject} is in use by ${/^(?:redis|valkey)-/.test(listener.program) ? "another Redis: " : ""}${listener.program || "another process"}${listener.unit === null ? "" : ` (${listener.unit})`}`,
        advise`stop that process, or set another port in ${CONFIG_FILE}`,
      ];
  }
}

function isClusterUnit(cluster: string, unit: string | null): boolean {
  return unit !== null && unit.startsWith("vedette-") && unit.endsWith(`@${cluster}.service`);
}

function* checkDirectories(topology: Topology, { name, facts, deployed }: InspectedHost): Generator<Finding> {
  const others = facts.resources.filter(({ cluster, kind }) => cluster !== topology.name && kind !== "port");
  const directories = listHostDirectories(topology, name);
  for (const { kind, path, owner } of directories) {
    const found = facts.directories.find((each) => each.path === path);
    const isOverlapping = (other: string) => isWithin(path, other) || isWithin(other, path);
    const claim = others.find(({ value }) => isOverlapping(value));
    const parent = directories.find((each) => each.owner !== owner && isWithin(path, each.path));
    const rootDir = ROOT_DIRS.find(isOverlapping);
    if (PRIVATE_DIRS.some((dir) => isWithin(path, dir)))
      yield [
        `the ${kind} directory ${path} is temporary, and the units cannot see it`,
        `use a directory outside ${PRIVATE_DIRS.join(", ")}`,
      ];
    else if (rootDir !== undefined)
      yield [
        `the ${kind} directory ${path} overlaps ${rootDir}, which only root may write to`,
        "use a dedicated directory, for example in /var/lib or /srv",
      ];
    else if (kind !== "backup" && isWithin(getBackupDir(topology), path))
      yield [
        `the ${kind} directory ${path} would contain the backups, which would be deleted with the cluster`,
        advise`set ${setting("backup.dir")} to another directory`,
      ];
    else if (parent !== undefined)
      yield [
        `the ${kind} directory ${path} of the user ${owner} is inside ${parent.path}, which belongs to the user ${parent.owner}`,
        "use a dedicated directory, for example in /var/lib or /srv",
      ];
    else if (claim !== undefined)
      yield [
        `the ${kind} directory ${path} overlaps ${claim.value} of cluster ${claim.cluster}`,
        advise`give each cluster its own directories in ${CONFIG_FILE}`,
      ];
    else if (found?.hasUntrustedLink === true)
      yield [
        `the path of the ${kind} directory ${path} has a symbolic link that a user other than root could have created`,
        `inspect it with \`namei -l ${path}\`, and replace the link with a directory or a bind mount`,
      ];
    else if (found?.isEmpty === false && found.owner !== owner)
      yield [
        `the ${kind} directory ${path} already contains files, and belongs to ${found.owner}`,
        "use a new or empty directory; Vedette does not touch existing data",
      ];
    else if (deployed === null && ["state", "server", "data"].includes(kind))
      yield* checkFreeSpace(facts, path);
  }
  if (facts.builds.length === 0) yield* checkFreeSpace(facts, BUILDS_DIR);
  for (const [key, before, after] of deployed === null ? [] : listDataLocations(deployed, topology, name))
    if (before !== after)
      yield [
        `${key} would change from ${before} to ${after}, which would leave the data behind`,
        "undo the edit; to move the data, stop the cluster and mount the new volume at the old path",
      ];
}

function listDataLocations(before: Topology, after: Topology, hostName: string): [string, string, string][] {
  if (before.stateDir !== after.stateDir) return [["stateDir", before.stateDir, after.stateDir]];
  const [from, to] = [before, after].map(({ redis }) =>
    redis.nodes.find((node) => node.hostName === hostName),
  );
  return from === undefined || to === undefined ? [] : [["dataDir", from.dataDir, to.dataDir]];
}

function* checkFreeSpace({ directories }: HostFacts, path: string): Generator<Finding> {
  const freeBytes = directories.find((each) => each.path === path)?.freeBytes ?? 0;
  if (freeBytes < MIN_FREE_BYTES)
    yield [
      `${path} has ${Math.floor(freeBytes / 1024 / 1024)}mb of free space, but ${formatSize(MIN_FREE_BYTES)} is required`,
      "free some space, or enlarge the disk",
    ];
}

function* checkAddresses(
  topology: Topology,
  { name, facts, deployed }: InspectedHost,
  network: NetworkFacts,
): Generator<Finding> {
  const virtualIp = topology.proxy?.virtualIp ?? null;
  if (virtualIp !== null && virtualIp !== deployed?.proxy?.virtualIp && facts.addresses.includes(virtualIp))
    yield [
      `it already has the address ${virtualIp}`,
      advise`set ${setting("proxy.virtualIp")} to an unused address`,
    ];
  const { address = "", bind = [] } = topology.hosts.find((host) => host.name === name) ?? {};
  const twin = topology.hosts.find((host) => host.address === address && host.name < name);
  if (twin !== undefined)
    yield [`its address ${address} is also that of host ${twin.name}`, "set `address` in both entries"];
  if (isLoopback(address))
    yield [`its address is ${address}, which the other hosts cannot reach`, "set `address` in its entry"];
  // Redis skips an unavailable address that starts with a dash.
  for (const entry of bind.filter((each) => !each.startsWith("-")).map(parseBindEntry)) {
    if (isWildcardAddress(entry)) continue;
    const resolved = isIpAddress(entry) ? [entry] : (network.resolved[entry] ?? []);
    const isLocal = (each: string) => facts.addresses.includes(each) || isLoopback(each);
    if (!resolved.some(isLocal))
      yield [
        `it cannot listen on ${entry}, which is not one of its addresses (${facts.addresses.join(", ")})`,
        advise`correct \`address\` in its entry; behind NAT, also set ${setting("bind")} to the host's own address`,
      ];
    else if (entry === address && !isLoopback(entry) && resolved.every(isLoopback))
      yield [
        `it resolves its address ${entry} to ${resolved.join(", ")}, which the other hosts cannot reach`,
        "correct /etc/hosts on the host, or set `address` to an IP address",
      ];
  }
  for (const [target, blocked] of groupBlockedPorts(topology, network))
    yield [
      `it cannot reach host ${target} at ${blocked[0]?.address} on port ${blocked
        .map(({ port }) => port)
        .toSorted((a, b) => a - b)
        .join(", ")} (${blocked[0]?.reason})`,
      "allow these TCP ports between all hosts in their firewalls and security groups",
    ];
}

function groupBlockedPorts({ hosts }: Topology, { blocked }: NetworkFacts) {
  return hosts
    .map(({ name, address }) => [name, blocked.filter((each) => each.address === address)] as const)
    .filter(([, ports]) => ports.length > 0);
}

/**
 * Returns the ports on other hosts to test from `source`. Only new hosts, addresses and ports are tested. Otherwise a
 * network fault between existing hosts, which `status` reports, would keep `up` from repairing the cluster.
 */
export function listReachabilityTargets(
  topology: Topology,
  source: InspectedHost,
  hosts: readonly InspectedHost[],
): { address: string; port: number }[] {
  return topology.hosts.flatMap(({ name, address }) => {
    const target = hosts.find((host) => host.name === name);
    if (target === undefined || name === source.name) return [];
    const { deployed } = source;
    const isKnown =
      target.deployed !== null &&
      deployed?.hosts.some((host) => host.name === name && host.address === address);
    const knownPorts =
      deployed !== null && isKnown === true ? listHostPorts(deployed, name).map(({ port }) => port) : [];
    return listHostPorts(topology, name)
      .filter(({ port, isClusterPort }) => isClusterPort && !knownPorts.includes(port))
      .map(({ port }) => ({ address, port }));
  });
}

/** Checks the hosts against each other. */
export function checkHostGroup(topology: Topology, hosts: readonly InspectedHost[]): HostProblem[] {
  const problems: HostProblem[] = [];
  const [behind] = hosts.toSorted((a, b) => a.facts.clockOffset.max - b.facts.clockOffset.max);
  const [ahead] = hosts.toSorted((a, b) => b.facts.clockOffset.min - a.facts.clockOffset.min);
  const skewMs = (ahead?.facts.clockOffset.min ?? 0) - (behind?.facts.clockOffset.max ?? 0);
  if (skewMs > MAX_CLOCK_SKEW_MS)
    problems.push({
      message: `host ${ahead?.name}: its clock is at least ${formatDuration(Math.floor(skewMs / 1000) * 1000)} ahead of that of host ${behind?.name}, and the limit is ${formatDuration(MAX_CLOCK_SKEW_MS)}`,
      next: "synchronize the clocks, for example with `timedatectl set-ntp true`",
    });
  return [
    ...problems,
    ...checkSameCluster(topology, hosts),
    ...checkRevisionKnown(topology, hosts),
    ...checkStatePresent(hosts),
  ];
}

/**
 * Checks that some host still has the cluster's state. Without it, the deployment would start a new, empty cluster.
 * Provisioning creates the directory before it writes the configuration.
 */
function checkStatePresent(hosts: readonly InspectedHost[]): HostProblem[] {
  const members = hosts.flatMap(({ name, facts, deployed }) => {
    if (deployed === null) return [];
    const found = facts.directories.find(({ path }) => path === deployed.stateDir);
    return { name, path: deployed.stateDir, isMissing: found?.isEmpty === true && found.owner !== HOST_USER };
  });
  if (!members.every(({ isMissing }) => isMissing)) return [];
  return members.map(({ name, path }) => ({
    message: `host ${name}: the cluster was deployed there before, but its state directory ${path} is missing`,
    next: advise`mount the disk, and run the command again; if the disks of all hosts are permanently gone, run ${vedette`clean`}, ${vedette`up`} and ${vedette`restore latest`}`,
  }));
}

/** Checks that no excluded host or damaged file can hide a later revision, which the deployment could undo unnoticed. */
function checkRevisionKnown(
  { name: cluster, hosts: listed }: Topology,
  hosts: readonly InspectedHost[],
): HostProblem[] {
  const { revision, hosts: current } = findDeployedRevision(hosts);
  const file = getHostConfigPath(cluster, REVISION_FILE);
  const damaged = hosts
    .filter((host) => host.facts.contents[REVISION_FILE] !== undefined && parseHostRevision(host) === null)
    .map(({ name }) => ({
      message: `host ${name}: its ${file} is damaged, or needs another version of Vedette`,
      next: advise`run ${shell`sudo rm ${file}`} on the host; it then gets the revision of the other hosts`,
    }));
  const members = current[0]?.deployed?.hosts ?? [];
  const isMember = ({ name }: { name: string }) => members.some((member) => member.name === name);
  const excluded = listed.filter((host) => isMember(host) && !hosts.some(({ name }) => name === host.name));
  const informed = hosts.filter((host) => isMember(host) && parseHostRevision(host) !== null);
  if (revision === null || excluded.length === 0 || informed.length >= getMajority(members.length))
    return damaged;
  return [
    ...damaged,
    ...excluded.map(({ name }) => ({
      message: `host ${name}: it may have a later configuration, because only ${informed.length} of the ${members.length} hosts can show a deployed revision`,
      next: "bring the host back; if it is lost for good, rebuild it under its old name and address",
    })),
  ];
}

/** Two clusters can have the same name and the same host names, as with db1.staging and db1.production. */
function checkSameCluster({ name: cluster }: Topology, hosts: readonly InspectedHost[]): HostProblem[] {
  const [first, ...others] = hosts.filter((host) => getAgentKeyClusterId(host) !== null);
  if (first === undefined) return [];
  return others
    .filter((host) => getAgentKeyClusterId(host) !== getAgentKeyClusterId(first))
    .map(({ name }) => ({
      message: `host ${name}: it belongs to another cluster named ${cluster} than host ${first.name}, because their agent keys differ`,
      next: advise`check the entries in \`hosts\`; to delete one of the clusters, run ${vedette`clean`} with --exclude-host for each host of the other one`,
    }));
}

/** Checks that `clean` would delete one cluster, and would not leave some of its hosts running unnoticed. */
export function checkCleanup(topology: Topology, hosts: readonly InspectedHost[]): HostProblem[] {
  const unreadable = hosts.filter(hasUnreadableConfig);
  if (unreadable.length > 0) return unreadable.map((host) => createUnreadableConfigProblem(topology, host));
  const next = `use the \`hosts\` from ${getHostConfigPath(topology.name, "vedette.yaml")} on that host`;
  const problems = hosts.flatMap((host) =>
    [...checkIdentity(topology, host)].map(([message]) => ({
      message: `host ${host.name}: ${message}`,
      next,
    })),
  );
  const deployed = hosts.flatMap((host) => host.deployed ?? []);
  const hasHost = (list: Topology, name: string) => list.hosts.some((host) => host.name === name);
  // A host that missed a removal still lists the removed host, so count only those in every copy.
  const omitted = (deployed[0]?.hosts ?? [])
    .filter(({ name }) => !hasHost(topology, name) && deployed.every((copy) => hasHost(copy, name)))
    .map(({ name, ssh }) => ({
      message: `host ${name}: it belongs to the cluster, but vedette.yaml does not list it`,
      next: advise`add { ssh: ${ssh}, ${setting("name", name)} } to \`hosts\`; if it is lost, also add --exclude-host ${name}`,
    }));
  return problems.length > 0 ? problems : [...checkSameCluster(topology, hosts), ...omitted];
}

/** Returns true if a node or a Sentinel of the cluster listens on the host. */
export function isRunningNodes(cluster: string, { listeners }: HostFacts): boolean {
  const units = ["redis", "sentinel"].map((component) => getHostUnitName(cluster, component));
  return listeners.some(({ unit }) => unit !== null && units.includes(unit));
}

/**
 * Lists the edits that running nodes cannot apply, such as `redis-a port 6379 → 7000`.
 * @param hostName the host whose addresses are compared; another host with a new address may have been replaced
 */
export function listRestartOnlyChanges(before: Topology, after: Topology, hostName: string): string[] {
  const oldSettings = listRestartOnlySettings(before, hostName);
  const newSettings = listRestartOnlySettings(after, hostName);
  return [...newSettings].flatMap(([key, value]) => {
    const previous = oldSettings.get(key) ?? value;
    return previous === value ? [] : [`${key} ${previous} → ${value}`];
  });
}

function listRestartOnlySettings(topology: Topology, hostName: string): Map<string, string> {
  const { security, agentPort, logs } = topology;
  return new Map([
    ...listAllNodes(topology).map(({ id, port }) => [`${id} port`, String(port)] as const),
    ...topology.hosts
      .filter(({ name }) => name === hostName)
      .flatMap(({ name, address, bind }) => [
        [`${name} address`, address] as const,
        [`${name} bind`, bind.join(" ")] as const,
      ]),
    ["agentPort", String(agentPort)],
    ["security.auth", security.auth],
    ["security.passwordFile", security.password?.from === "file" ? "set" : "not set"],
    ["security.tls", security.tls === null ? "off" : "on"],
    ...(security.tls === null
      ? []
      : [["security.certificates", security.tls.providedFiles === null ? "generated" : "provided"] as const]),
    // A running unit cannot write to a new directory.
    ["logs.dir", logs.dir ?? "not set"],
  ]);
}
