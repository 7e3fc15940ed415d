import { existsSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { UsageError, VedetteError } from "../base/errors.ts";
import { getProgramName, listProgramWords, setProgramWords } from "../base/program-name.ts";
import type { RuntimeKind, Topology } from "../config/topology.ts";
import type {
  CliCommandSpec,
  CommandRefusal,
  CommandRoute,
  Invocation,
  RemoteRuntimeKind,
  WorkstationHandler,
  WorkstationInvocation,
} from "../terminal/command.ts";
import { replaceOptions } from "../terminal/command-line.ts";
import type { CliOptions } from "../terminal/options.ts";
import { assertPathArgumentsLiteral } from "./literal-paths.ts";

/** The route of each runtime in the command table, or null if its commands always run where they are started. */
const ROUTE_NAMES: Record<RuntimeKind, RemoteRuntimeKind | null> = {
  local: null,
  docker: null,
  hosts: "hosts",
  kubernetes: "kubernetes",
};

/**
 * Runs a command where its entry in the command table says, and returns its exit code. Loads only the handler that
 * runs, and reads the configuration only if the route depends on it.
 *
 * @param argv the complete command line
 * @throws {UsageError} if the command is refused here
 * @throws {MustRunAsClusterOwnerError} before a handler is loaded, if root selects another user's cluster
 */
export async function runRoutedCommand(
  spec: CliCommandSpec,
  invocation: Invocation,
  argv: readonly string[],
): Promise<number> {
  const { options } = invocation;
  const routes = {
    hosts: selectRoute(spec, options, "hosts"),
    kubernetes: selectRoute(spec, options, "kubernetes"),
  };
  assertPathArgumentsLiteral(spec.usage.split(" ")[0] ?? "", invocation);
  await assertAllowedInPod(routes.kubernetes);
  const runHere = async () => (await spec.load())(invocation);
  const isSameEverywhere = Object.values(routes).every(({ kind }) => kind === "workstation");
  // `restore --into` opens a cluster wherever it runs, so it needs the checks below.
  if (isSameEverywhere && options.into === undefined && routes.hosts.refusalInCluster === undefined)
    return runHere();

  const { loadTopologyKeepingRoot, preloadTopology } = await import("../terminal/select-topology.ts");
  const topology = spec.runs.keepsRoot ? loadTopologyKeepingRoot(options).topology : preloadTopology(options);
  (await import("../terminal/advice-cluster.ts")).selectAdviceCluster(topology);
  const routeName = ROUTE_NAMES[topology.runtime];
  if (routeName === null) {
    if (topology.file === null)
      (await import("./missing-config.ts")).reportMissingConfig(spec, invocation, topology);
    // The state directory records the runtime. The follow-up of `restore --into` concerns its target.
    selectClusterInSuggestions(options.into ?? options.file);
    await assertAllowedOnStandby(spec, options, topology);
    if (topology.backup.pointInTime) await assertAllowedAfterTakeover(spec, invocation);
    await assertStateNotMissing(spec, invocation, topology);
    return runHere();
  }
  const route = routes[routeName];
  await assertSafePathArguments(route, invocation, topology);
  const { isRemoteCluster } = await import("../config/load-topology.ts");
  if (!isRemoteCluster(topology)) {
    if (route.refusalInCluster !== undefined) throw createRefusalError(route, route.refusalInCluster);
    await assertAllowedOnStandby(spec, options, topology);
    if (topology.backup.pointInTime) await assertAllowedAfterTakeover(spec, invocation);
    return runHere();
  }
  selectClusterInSuggestions(options.into ?? options.file, options.runtime);
  if (await shouldReadStoreHere(route, { ...invocation, topology })) return runHere();
  switch (route.kind) {
    case "workstation":
      return runHere();
    case "refused":
      throw createRefusalError(route, route.refusal);
    case "cluster":
    case "remote-control":
      return runFromWorkstation(await route.load(), invocation, topology, argv);
  }
}

/**
 * Returns true if a command that needs only the backup store must read it from the workstation. The cluster comes first,
 * because it knows which backups are its own, and may have the only credentials.
 */
async function shouldReadStoreHere(
  { loadClusterProbe }: CommandRoute,
  invocation: WorkstationInvocation,
): Promise<boolean> {
  if (loadClusterProbe === undefined) return false;
  const {
    io,
    topology,
    options: { store },
  } = invocation;
  const isBucket = store?.includes("://") ?? topology.backup.s3 !== null;
  if (!isBucket && (store === undefined || !existsSync(store))) return false;
  if (!isBucket && !isAbsolute(store ?? "")) return true;
  try {
    await (
      await loadClusterProbe()
    )(invocation);
    return false;
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    io.log(
      `warning: ${topology.name} is not deployed or not reachable, so this machine reads the backup store, with its own credentials`,
    );
    return true;
  }
}

/**
 * Adds the options that select the cluster to suggested commands, which would otherwise act on the cluster of the
 * working directory. Not for a host or a pod, where Vedette passes these options itself.
 */
function selectClusterInSuggestions(file: string | undefined, runtime?: string): void {
  const words = listProgramWords();
  if (words.length > 1) return; // the kubectl plugin or a parent process has selected it
  if (file !== undefined && resolve(file) !== resolve("vedette.yaml")) words.push("-f", file);
  if (runtime !== undefined) words.push("--runtime", runtime);
  if (words.length > 1) setProgramWords(words);
}

/** A route, and the words of the command line that have selected it, such as `restart --reboot`. */
type SelectedRoute = CommandRoute & { commandText: string };

function selectRoute(
  { usage, runs }: CliCommandSpec,
  options: CliOptions,
  runtime: RemoteRuntimeKind,
): SelectedRoute {
  const name = usage.replace(/ [<[].*/, "");
  for (const [option, { [runtime]: route }] of Object.entries(runs.withOption ?? {}))
    if (route !== undefined && option in options)
      return { ...route, commandText: `${name} ${formatOptionFlag(option)}` };
  return { ...runs[runtime], commandText: name };
}

/** Returns the flag of a property of `CliOptions`, such as `--all-at-once` for `allAtOnce`. */
export function formatOptionFlag(option: string): string {
  return `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** Only a cluster that is or was a standby has the record, so the others load no code for it. */
async function assertAllowedOnStandby(
  { usage }: CliCommandSpec,
  options: CliOptions,
  topology: Topology,
): Promise<void> {
  // `restore --inspect` changes no cluster, and is the way to read a standby's safety copies.
  const isExempt =
    options.beforeScaleDown === true || (options.inspect === true && usage.startsWith("restore"));
  if (isExempt || !existsSync(join(topology.stateDir, "standby.json"))) return;
  const { assertRunsOnStandby } = await import("./standby-commands.ts");
  assertRunsOnStandby(usage.replace(/ [<[].*/, ""), topology);
}

/** Refuses the commands that would start the nodes of a replaced cluster. `up` checks that itself, because it can make it a standby. */
async function assertAllowedAfterTakeover({ usage }: CliCommandSpec, invocation: Invocation): Promise<void> {
  const [command = ""] = usage.split(" ");
  const { inspect, keys, commit, into } = invocation.options;
  const isFullRestore = command === "restore" && (inspect ?? keys ?? commit ?? into) === undefined;
  if (command !== "start" && command !== "restart" && !isFullRestore) return;
  const { assertCommandNotReplaced } = await import("../features/standby/replaced-command.ts");
  await assertCommandNotReplaced(invocation, command);
}

/** Refuses the commands that would create an empty cluster next to its own backups. */
async function assertStateNotMissing(
  { usage }: CliCommandSpec,
  invocation: Invocation,
  topology: Topology,
): Promise<void> {
  if (!/^(?:up|start|restart|upgrade)\b/.test(usage) || existsSync(join(topology.stateDir, "cluster.json")))
    return;
  const { assertNoLocalBackupsLeftBehind } = await import("../features/stored-backups/local-site.ts");
  await assertNoLocalBackupsLeftBehind(invocation, topology);
}

/** Applies a pod's refusal without reading the configuration, which `init` must not need. */
async function assertAllowedInPod(route: SelectedRoute): Promise<void> {
  if (route.refusalInCluster === undefined) return;
  const { isInSupervisorPod } = await import("../config/load-topology.ts");
  if (isInSupervisorPod()) throw createRefusalError(route, route.refusalInCluster);
}

/** On a host, and on a workstation that is one, refuses the paths of a command line that the server user controls. */
async function assertSafePathArguments(
  { commandText }: SelectedRoute,
  invocation: Invocation,
  topology: Topology,
): Promise<void> {
  const { assertNotServerControlled, listPathArguments } = await import("./path-arguments.ts");
  const { findServerUserId } = await import("../runtimes/control-plane/processes/server-uid.ts");
  for (const path of listPathArguments(commandText.split(" ")[0] ?? "", invocation)) {
    const serverUid = findServerUserId(topology);
    if (serverUid !== null) assertNotServerControlled(path, serverUid, process.cwd());
  }
}

function createRefusalError({ commandText }: SelectedRoute, { reason, next }: CommandRefusal): UsageError {
  return new UsageError(`\`${getProgramName()} ${commandText}\` ${reason}; nothing was changed`, { next });
}

async function runFromWorkstation(
  run: WorkstationHandler,
  invocation: Invocation,
  topology: Topology,
  localArgv: readonly string[],
): Promise<number> {
  const { addUtcOffsets } = await import("../terminal/time-options.ts");
  const { argv, changed } = addUtcOffsets(localArgv, invocation.options);
  // A read-only user's request is built from the options, not from the command line.
  const options = { ...invocation.options, ...changed };
  // A pod or a host's launcher selects the cluster itself.
  return run(
    { ...invocation, options, topology },
    replaceOptions(argv, { "--file": null, "--runtime": null }),
  );
}
