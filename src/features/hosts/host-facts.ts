import { parseBindEntry, isIpAddress, isWildcardAddress } from "../../config/names-and-addresses.ts";
import type { Topology } from "../../config/topology.ts";
import { ENGINES } from "../../config/settings/server-engine.ts";
import { BUILDS_DIR, listHostDirectories, listHostPackages } from "../../render/systemd/host-layout.ts";
import type { ClusterStateSummary } from "../../runtimes/hosts/cluster-state.ts";
import { DISTRIBUTION_UNITS, listCompetingUnits } from "./distribution-units.ts";
import { formatCall, runHostScript } from "./host-script.ts";
import type { SshSession } from "./ssh-session.ts";
import { formatStateSummaryProbe, parseStateSummary } from "./state-summary.ts";
import { findLoadedModule } from "../../config/bundled-modules.ts";

/** What a host has installed and what runs on it, as the `print_*` functions in assets/provision-host.sh report it. */
export interface HostFacts {
  /** The bounds of the difference between the host's clock and the workstation's, in ms. */
  clockOffset: { min: number; max: number };
  /** `ID` and `VERSION_ID` from /etc/os-release. */
  os: { id: string; version: string };
  /** The CPU architecture, as `uname -m` prints it. */
  machine: string;
  /** The total memory, or null if the host did not report it. */
  memoryBytes: number | null;
  /** The host's own address in the SSH connection. */
  sshAddress: string;
  addresses: string[];
  tools: string[];
  groups: string[];
  /** The login shells of the users `vedette` and `vedette-server`, if they exist. */
  userShells: { user: string; shell: string }[];
  /** The needed packages that are installed. */
  packages: string[];
  /** The units that have the name of a needed package's unit, and that run or start at boot. */
  usedUnits: string[];
  /** The units that could take one of the cluster's ports, and that are neither installed nor masked. */
  absentUnits: string[];
  /** The files of `redis.modules` that the host's data node would load, and that do not exist. */
  absentModules: string[];
  /** The distribution's Redis and Sentinel units that start at boot, with their configured ports. */
  bootPorts: { unit: string; port: number }[];
  /** When unattended-upgrades reboots the host, such as `02:00` or `now`. Null if it does not. */
  automaticRebootTime: string | null;
  /** The names of the directories in /opt/vedette. */
  builds: string[];
  /** The Vedette that was installed from the .deb or the archive, with the path of its Node.js. */
  release: { version: string; node: string } | null;
  /** The version of the engine's installed server, or else of the one that apt offers. */
  redis: { installed: string | null; offered: string | null };
  /** The distribution's redis-server.service and valkey-server.service, if they run or start at boot. */
  distributionServers: { unit: string; port: number; isUsed: boolean }[];
  listeners: { port: number; unit: string | null; program: string }[];
  /** `owner` is null if the directory does not exist, or if its path has a link that root does not follow. */
  directories: {
    path: string;
    owner: string | null;
    isEmpty: boolean;
    hasUntrustedLink: boolean;
    freeBytes: number;
  }[];
  /** The ports and directories of all clusters on the host. `kind` is `port` or the kind of a directory. */
  resources: { cluster: string; kind: string; value: string }[];
  /** The cluster's deployed files. */
  files: { path: string; sha256: string; mode: string; owner: string }[];
  /** The text of some files in the cluster's configuration directory, by name. Contains secrets. */
  contents: Record<string, string | undefined>;
  activeUnits: string[];
  isEnabled: boolean;
  /** The deployment with which the running agent was started. */
  deployment: string | null;
  /** Null if the host has no cluster state. */
  state: ClusterStateSummary | null;
}

/** A host that was inspected. */
export interface InspectedHost {
  name: string;
  facts: HostFacts;
  /** The configuration that the host has now, or null if the cluster is new to it. */
  deployed: Topology | null;
}

/** How a host sees the network. */
export interface NetworkFacts {
  /** The IP addresses of the host names in its `bind`. */
  resolved: Record<string, string[] | undefined>;
  /** The ports of other hosts that neither accept nor refuse a connection. */
  blocked: { address: string; port: number; reason: string }[];
}

/** Inspects a host without changing it. */
export async function readHostFacts(session: SshSession, topology: Topology): Promise<HostFacts> {
  const { name } = session.host;
  const directories = [BUILDS_DIR, ...listHostDirectories(topology, name).map(({ path }) => path)];
  const sentAt = Date.now();
  const output = await runHostScript(session, "inspecting the host", [
    "set +e", // report a missing tool as a fact
    "print_system",
    "print_listeners",
    ...ENGINES.map((engine) => formatCall("print_distribution_server", engine)),
    formatCall("print_cluster", topology.name),
    formatStateSummaryProbe(topology),
    formatCall("print_redis", topology.binaries ?? "", topology.engine),
    ...listModuleFiles(topology, name).map((file) => formatCall("print_absent_module", file)),
    ...(topology.logs.group === null ? [] : [formatCall("print_group", topology.logs.group)]),
    ...directories.map((path) => formatCall("print_directory", path)),
    ...listHostPackages(topology, name).flatMap((each) => [
      formatCall("print_package", each.name, ...each.commands),
      ...each.units.map((unit) => formatCall("print_used_unit", unit)),
    ]),
    ...listCompetingUnits(topology, name).map((unit) => formatCall("print_absent_unit", unit)),
    ...DISTRIBUTION_UNITS.flatMap(({ unit, configFile }) =>
      configFile === undefined ? [] : formatCall("print_boot_port", unit, configFile),
    ),
    "true",
  ]);
  return parseHostFacts(output, sentAt, Date.now());
}

function listModuleFiles({ redis, bundledModules }: Topology, hostName: string): string[] {
  return (redis.nodes.find((node) => node.hostName === hostName)?.directives ?? [])
    .filter((line) => bundledModules.some((module) => module === findLoadedModule(line)))
    .flatMap(({ args }) => args.slice(0, 1));
}

/** Parses the output of the inspection, which ran between `sentAt` and `receivedAt` (Unix ms). */
export function parseHostFacts(output: string, sentAt: number, receivedAt: number): HostFacts {
  const list = createFactReader(output);
  const listValues = (kind: string) => list(kind).map(([value = ""]) => value);
  const getValue = (kind: string) => listValues(kind)[0] ?? null;
  // POSIX `date` prints only whole seconds, so the host's time was up to 999 ms later.
  const time = Number(getValue("time")) * 1000;
  const memoryKib = getValue("memory");
  const [id = "unknown", version = ""] = list("os")[0] ?? [];
  const [release] = list("release");
  return {
    clockOffset: { min: time - receivedAt, max: time + 999 - sentAt },
    os: { id, version },
    machine: getValue("machine") ?? "unknown",
    memoryBytes: memoryKib === null ? null : Number(memoryKib) * 1024,
    sshAddress: list("ssh-connection")[0]?.[2] ?? "",
    addresses: listValues("address"),
    tools: listValues("tool"),
    groups: listValues("group"),
    userShells: list("user-shell").map(([user = "", shell = ""]) => ({ user, shell })),
    packages: listValues("package"),
    usedUnits: listValues("used-unit"),
    absentUnits: listValues("absent-unit"),
    absentModules: list("absent-module").map((file) => file.join(" ")),
    bootPorts: list("boot-port").map(([unit = "", port]) => ({ unit, port: Number(port) })),
    automaticRebootTime: getValue("automatic-reboot"),
    builds: listValues("build"),
    release: release === undefined ? null : { version: release[0] ?? "", node: release.slice(1).join(" ") },
    redis: { installed: getValue("redis-installed"), offered: getValue("redis-offered") },
    distributionServers: list("distribution-server").map(([unit = "", port, usage]) => ({
      unit,
      port: Number(port),
      isUsed: usage !== "unused",
    })),
    listeners: list("listener").map(([address = "", unit = "-", ...program]) => ({
      port: Number(address.split(":").at(-1)),
      unit: unit === "-" ? null : unit,
      program: program.join(" "),
    })),
    directories: list("directory").map(([owner = "-", content, freeKib, ...path]) => ({
      path: path.join(" "),
      owner: owner === "-" ? null : owner,
      isEmpty: content === "empty",
      hasUntrustedLink: content === "link",
      freeBytes: Number(freeKib) * 1024,
    })),
    resources: list("resource").map(([cluster = "", kind = "", ...value]) => ({
      cluster,
      kind,
      value: value.join(" "),
    })),
    files: list("file").map(([sha256 = "", mode = "", owner = "", ...path]) => ({
      path: path.join(" "),
      sha256,
      mode,
      owner,
    })),
    contents: Object.fromEntries(
      list("content").map(([name = "", base64 = ""]) => [name, Buffer.from(base64, "base64").toString()]),
    ),
    activeUnits: listValues("active"),
    isEnabled: list("enabled").length > 0,
    deployment: getValue("deployment"),
    state: parseStateSummary(getValue("state") ?? ""),
  };
}

/** Resolves the host names in `bind` on a host, and tries to connect from it to the targets. */
export async function readNetworkFacts(
  session: SshSession,
  bind: readonly string[],
  targets: readonly { address: string; port: number }[],
): Promise<NetworkFacts> {
  const names = bind.map(parseBindEntry).filter((each) => !isIpAddress(each) && !isWildcardAddress(each));
  if (names.length === 0 && targets.length === 0) return { resolved: {}, blocked: [] };
  const list = createFactReader(
    await runHostScript(session, "checking the network", [
      ...names.map((name) => formatCall("print_resolved", name)),
      ...targets.map(({ address, port }) => `${formatCall("print_blocked", address, port)} &`),
      "wait",
    ]),
  );
  return {
    resolved: Object.fromEntries(list("resolved").map(([name = "", ...addresses]) => [name, addresses])),
    blocked: list("blocked").map(([address = "", port, ...reason]) => ({
      address,
      port: Number(port),
      reason: reason.join(" "),
    })),
  };
}

/** Returns a function that lists the words after the first one, for each line that starts with `kind`. */
function createFactReader(output: string): (kind: string) => string[][] {
  const lines = output.split("\n").map((line) => line.trimEnd().split(" "));
  return (kind) => lines.filter(([first]) => first === kind).map((words) => words.slice(1));
}
