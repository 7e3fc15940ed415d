import { parseArgs } from "node:util";
import { watchCpuStarvation } from "../base/cpu-starvation.ts";
import { systemClock } from "../base/clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { tryOrNull, describeError, UsageError } from "../base/errors.ts";
import { canControlNodes, createContext, type Context, type ObservingContext } from "../engine/context.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import { tryAcquireLock, isLockAcquired } from "../state/file-locks.ts";
import { startPodHousekeeping } from "../runtimes/kubernetes/pod-housekeeping.ts";
import { startPodServices } from "../runtimes/kubernetes/pod-services.ts";
import {
  createReloadingSecrets,
  readMountedSecrets,
  getTrustedServerUids,
} from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import {
  getSupervisorLockName,
  startSupervisorHeartbeat,
} from "../runtimes/control-plane/supervisor/supervisor-process.ts";
import { createSupervisorFileAccessors } from "../runtimes/control-plane/supervisor/supervisor-files.ts";
import {
  SUPERVISOR_RESTART_SIGNAL,
  isKubernetesRuntime,
  type KubernetesRuntime,
} from "../runtimes/kubernetes/kubernetes-runtime.ts";
import { createWatchOnlyRuntime } from "../runtimes/watch-only/watch-only-runtime.ts";
import { RunawayScriptGuard } from "../supervisor/guards/runaway-script-guard.ts";
import { ResyncBackoff } from "../supervisor/guards/resync-backoff.ts";
import { SentinelMemoryGuard } from "../supervisor/guards/sentinel-memory-guard.ts";
import { ApplicationOverloadRecorder } from "../supervisor/guards/overload-recorder.ts";
import { createRoleLabelTask } from "../supervisor/role-label-task.ts";
import { Supervisor } from "../supervisor/supervisor.ts";
import { ConnectionSlotGuard } from "../supervisor/guards/connection-slot-guard.ts";
import { StuckNodeKiller } from "../supervisor/guards/stuck-node-killer.ts";
import { WriteOutageMonitor } from "../supervisor/write-outage-monitor.ts";
import { toContainerNetworkTopology } from "../config/container-view.ts";
import type { NodeId } from "../config/topology.ts";
import { createAuxServiceLogTask } from "../supervisor/aux-service-log-task.ts";
import { loadUntrustedTopology } from "../config/load-topology.ts";
import { selectAdviceCluster } from "../terminal/advice-cluster.ts";
import { loadTopologyWithRuntime, openRuntime } from "../terminal/open-runtime.ts";
import { createFileWriter, createProcessLogger, writeToStdout } from "../terminal/process-logger.ts";
import { createArchiveSpaceTask } from "../features/archive/archive-space-task.ts";
import { PeriodicAofArchiver } from "../features/archive/archive-task.ts";
import { createReplicationDelayTask } from "../features/archive/replication-delay-task.ts";
import { rememberSuppliedCertificate } from "../runtimes/control-plane/secrets/server-identity.ts";
import { CertificateRenewalTask } from "../features/security/certificate-renewal-task.ts";
import { AlertDeliveryFailureMonitor } from "../features/monitoring/alert-delivery-task.ts";
import { NodeScriptsTask } from "../features/lifecycle/node-scripts-task.ts";
import { recordLosses } from "../features/lost-writes/record-losses.ts";
import { SafetyCopiesTask } from "../features/safety-copies/safety-copies-task.ts";
import { BackupStoreWatcher } from "../features/backup/store-watch-task.ts";
import { CredentialsSaver } from "../features/credentials/credentials-task.ts";
import { pinIncidentBackups } from "../features/backup/retention/key-drop-pinning.ts";
import { openBackupStore } from "../data/store/open-store.ts";
import { createReplacedValuesTask } from "../features/restore/keys/replaced-values-task.ts";
import { KeyCountDropMonitor } from "../features/incidents/key-count-task.ts";
import { createPasswordSecretTask } from "../features/kubernetes/password-secret-task.ts";
import { createMigrationTask } from "../features/kubernetes/migration-task.ts";
import { createUserSecretTask } from "../features/kubernetes/user-secret-task.ts";
import { createServiceAddressTask } from "../features/kubernetes/service-address-task.ts";
import { RoleLabelUpdater } from "../features/kubernetes/role-label-updater.ts";
import { LostWritesExtractionTask } from "../features/lost-writes/lost-writes-task.ts";
import { listScheduledJobs, ScheduledJobLauncher } from "../features/backup/schedule-task.ts";
import { ScheduledSwitchoverLauncher } from "../features/failover/switchover/run-scheduled-switchover.ts";
import { startPrometheusMetricsPublisher } from "../features/monitoring/metrics-task.ts";
import { createSlowLogMetricsTask } from "../features/monitoring/slowlog-metrics-task.ts";
import { KeyCensusTask } from "../features/resource-usage/memory/census-task.ts";
import { MemoryGrowthTask } from "../features/resource-usage/memory/growth-task.ts";
import { MasterActivityTask } from "../features/resource-usage/activity/activity-task.ts";
import { createCrowdedNodesTask } from "../features/resource-usage/activity/crowded-nodes-task.ts";
import { createSlowCommandTask } from "../features/resource-usage/activity/slow-command-task.ts";
import { FeederTask, unlessStandby } from "../features/standby/feeder-task.ts";
import { createPodStandbyTask } from "../features/standby/pod-standby.ts";
import { createMissedPromotionTask } from "../features/standby/unavailable-pods.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../engine/supervisor-task.ts";
import type { NodeObserver } from "../runtimes/interface/node-host.ts";
import type { SupervisableRuntime } from "../runtimes/runtime.ts";
import type { Reporter } from "../base/reporter.ts";
import { ReplacedClusterFence } from "../features/archive/fence-task.ts";

const RETRY_INTERVAL_MS = 1_000;

const WATCH_ONLY_NOTICE =
  "running in watch-only mode: process exits cannot be detected, so fast failover is off and only Docker restarts nodes (see docs/guides/docker.md)";

/** Logs while the supervisor does not hold its lock. Uses the configured format once that is known. */
let logToStdout = createProcessLogger("supervisor", null);

/**
 * Runs the supervisor: `node dist/supervisor.js [-f FILE] [--runtime RUNTIME]`. `vedette up` or systemd starts
 * it. Docker Compose starts it in its own container with `--watch-only`.
 */
async function runSupervisor(args: string[], signal: AbortSignal): Promise<number> {
  watchCpuStarvation({ stretchesTimeouts: false });
  const { values } = parseArgs({
    args,
    options: {
      file: { type: "string", short: "f" },
      runtime: { type: "string" },
      "watch-only": { type: "boolean", default: false },
    },
  });
  const watchOnly = values["watch-only"];
  const { topology, secrets, runtime } = watchOnly
    ? openWatchOnlyCluster(values.file ?? null)
    : openManagedCluster(values.file ?? null, values.runtime, (line) => log(line));
  logToStdout = createProcessLogger("supervisor", topology);
  if (isKubernetesRuntime(runtime)) await acquireSupervisorLease(runtime);
  const lock = tryAcquireLock(
    runtime.paths.lockDir("supervisor"),
    getSupervisorLockName(topology, secrets),
    Date.now(),
  );
  if (!isLockAcquired(lock)) {
    logToStdout(`cluster ${topology.name} already has a supervisor (pid ${lock.pid})`, { level: "warn" });
    return 0;
  }
  const writeToFile = createFileWriter(runtime.paths.log("supervisor"));
  const log = createProcessLogger("supervisor", topology, (line) => {
    if (watchOnly || isKubernetesRuntime(runtime)) writeToStdout(line);
    if (!watchOnly) writeToFile(line);
  });
  // Log unhandled errors and keep running. The cluster needs the supervisor even if some files are
  // unreadable, for example after a command run by another user.
  const failureLog = new ErrorDeduplicator((reason) => log(`unhandled error: ${reason}`, { level: "error" }));
  process
    .removeAllListeners("unhandledRejection")
    .on("unhandledRejection", (error) => failureLog.reportOnce(describeError(error)));
  if (watchOnly) log(WATCH_ONLY_NOTICE);
  const environment = createSupervisorFileAccessors(topology, runtime, lock.token);
  let supervisor: Supervisor | null = null;
  const pool = new ConnectionPool((host, port) => supervisor?.onConnectionClosed(host, port));
  const ctx = { ...createContext(topology, runtime, secrets, log), pool };
  const stopHeartbeat = startSupervisorHeartbeat(runtime.paths, lock.token);
  try {
    const publisher = await startPrometheusMetricsPublisher(
      topology,
      runtime.store,
      watchOnly,
      log,
      (error) => environment.noteUnserved(error),
    );
    const overloads = new ApplicationOverloadRecorder(ctx);
    const createMasterTasks = () => [
      ...new ConnectionSlotGuard(ctx, pool).tasks,
      new SentinelMemoryGuard(ctx, overloads),
      new ResyncBackoff(ctx),
      new KeyCensusTask(ctx),
      new MemoryGrowthTask(ctx),
      new MasterActivityTask(ctx, (report) => publisher?.metrics.recordActivity(report)),
      createCrowdedNodesTask(ctx, pool),
      createSlowCommandTask(ctx),
      ...(publisher === null ? [] : [createSlowLogMetricsTask(ctx, publisher.metrics)]),
      new WriteOutageMonitor(
        ctx,
        () => environment.holdsLock(),
        (availability) => publisher?.metrics.recordAvailability(availability),
      ),
    ];
    const createLeadTasks = () => [
      ...createMasterTasks().map(unlessStandby),
      ...(runtime.control === null ? [] : createMaintenanceTasks({ ...ctx, runtime }, runtime)),
      ...(isKubernetesRuntime(runtime) ? createKubernetesTasks(ctx, runtime) : []),
    ];
    const tasks = [
      ...(publisher?.tasks ?? []),
      ...createStuckNodeTasks(ctx, pool, overloads),
      ...(runtime.control === null
        ? []
        : [
            createAuxServiceLogTask(topology, runtime.paths, log),
            new ReplacedClusterFence({ ...ctx, runtime }),
            new FeederTask({ ...ctx, runtime }, `${runtime.paths.logs}/archive.log`),
            ...listScheduledJobs(topology).map((job) =>
              unlessStandby(new ScheduledJobLauncher(job, topology, runtime, ctx.report)),
            ),
          ]),
    ];
    const activeSupervisor = new Supervisor(
      ctx,
      environment,
      tasks,
      createLeadTasks,
      publisher?.metrics ?? null,
    );
    supervisor = activeSupervisor;
    if (runtime.nodes.watch !== null)
      void watchRuntimeEvents(runtime.nodes.watch, signal, () => activeSupervisor.requestPass(), log);
    await activeSupervisor.run(signal);
  } finally {
    stopHeartbeat();
    pool.close();
    if (environment.holdsLock()) lock.release();
  }
  return 0;
}

/** Creates the tasks that count runaway scripts and restart stuck nodes. Only a node's own host can kill it. */
function createStuckNodeTasks(
  ctx: ObservingContext,
  pool: ConnectionPool,
  overloads: ApplicationOverloadRecorder,
): SupervisorTask[] {
  const runawayScripts = new RunawayScriptGuard(ctx, pool, overloads);
  const onNodesKilled = async (nodes: readonly NodeId[], snapshot: Snapshot) => {
    await runawayScripts.onNodesKilled(nodes);
    await overloads.onNodesKilled(snapshot);
  };
  return [...(canControlNodes(ctx) ? [new StuckNodeKiller(ctx, onNodesKilled)] : []), runawayScripts];
}

function createKubernetesTasks(ctx: ObservingContext, runtime: KubernetesRuntime): SupervisorTask[] {
  return [
    createRoleLabelTask(new RoleLabelUpdater(ctx, runtime.pods)),
    createPasswordSecretTask(runtime.passwordSecrets, ctx.clock),
    createUserSecretTask(ctx),
    createMigrationTask(ctx),
    createPodStandbyTask({ ...ctx, runtime }),
    createMissedPromotionTask({ ...ctx, runtime }, runtime.pods),
    createServiceAddressTask(ctx, runtime.pods),
  ];
}

/** Creates the tasks that need the nodes' files or addresses, which a watch-only supervisor cannot access. */
function createMaintenanceTasks(ctx: Context, runtime: SupervisableRuntime): SupervisorTask[] {
  const { topology, report } = ctx;
  const needingMaster = [
    new KeyCountDropMonitor(ctx, async (location) =>
      pinIncidentBackups(ctx, await openBackupStore(ctx, location, process.cwd())),
    ),
    new BackupStoreWatcher(ctx),
    new CredentialsSaver(ctx),
    new ScheduledSwitchoverLauncher(ctx, runtime.paths.logs),
    ...(topology.backup.pointInTime
      ? [createReplicationDelayTask(runtime.store), createArchiveSpaceTask(ctx)]
      : []),
    new PeriodicAofArchiver(topology, runtime, report),
    new LostWritesExtractionTask(ctx, runtime),
  ];
  return [
    ...needingMaster.map(unlessStandby),
    new SafetyCopiesTask(ctx, recordLosses),
    createReplacedValuesTask(runtime.store),
    new NodeScriptsTask(ctx),
    new AlertDeliveryFailureMonitor(topology, runtime, report),
    new CertificateRenewalTask(topology, runtime, report),
  ];
}

/**
 * Releases the supervisor's Kubernetes Lease. The Lease is kept across a reload, so that commands running in
 * the same pod can continue.
 */
let releaseLease: (() => Promise<void>) | null = null;

/**
 * Acquires and renews the supervisor's Kubernetes Lease. If the Lease is lost, the supervisor exits, which
 * also terminates its container and all commands in it.
 */
async function acquireSupervisorLease(runtime: KubernetesRuntime): Promise<void> {
  if (releaseLease === null) {
    const log = logToStdout;
    startPodHousekeeping(log);
    startPodServices(log);
    const stopRenewal = new AbortController();
    const renewal = (await retryUntilSuccess(() => runtime.store.takeOver(log), log))
      .keepRenewed(stopRenewal.signal)
      .catch(exitWithError);
    releaseLease = () => {
      stopRenewal.abort();
      return renewal;
    };
  }
  await runtime.stateDirectory.bind(); // on other runtimes, `vedette up` does this
}

/**
 * Retries the task until it succeeds. Exiting whenever the Kubernetes API is unavailable would put the
 * container into a restart backoff of several minutes.
 */
async function retryUntilSuccess<T>(task: () => Promise<T>, log: Reporter): Promise<T> {
  for (let lastError = ""; ; await systemClock.sleep(RETRY_INTERVAL_MS)) {
    try {
      return await task();
    } catch (error) {
      if (describeError(error) !== lastError)
        log(`retrying after an error: ${(lastError = describeError(error))}`, { level: "warn", err: error });
    }
  }
}

function openManagedCluster(file: string | null, runtimeName: string | undefined, log: Reporter) {
  const { topology } = loadTopologyWithRuntime(file, runtimeName, () => {});
  selectAdviceCluster(topology);
  const secrets = createReloadingSecrets(topology);
  // On Kubernetes and on the other hosts, the nodes start without a command that records their certificate.
  tryOrNull(() => rememberSuppliedCertificate(topology));
  return { topology, secrets, runtime: openRuntime(topology, secrets, log) };
}

/**
 * Opens the cluster in watch-only mode. Reads the secrets that Compose mounts, because the files named in the
 * configuration are not in this container.
 */
function openWatchOnlyCluster(file: string | null) {
  // The bind-mounted file keeps its owner on the host. This mode executes nothing that the file names.
  const topology = toContainerNetworkTopology(loadUntrustedTopology(file, process.cwd(), "docker").topology);
  const secrets = { ...readMountedSecrets(process.env), owners: getTrustedServerUids(topology) };
  return { topology, secrets, runtime: createWatchOnlyRuntime(topology, secrets) };
}

/**
 * Subscribes to Docker or Kubernetes events, which report a process exit within milliseconds, and
 * resubscribes after a failure such as an engine restart. Without events, the next observation detects the
 * exit.
 */
async function watchRuntimeEvents(
  watch: NonNullable<NodeObserver["watch"]>,
  signal: AbortSignal,
  onChange: () => void,
  log: Reporter,
): Promise<void> {
  let lastError = ""; // log each outage only once
  while (!signal.aborted) {
    try {
      await watch(signal, onChange);
      lastError = "";
    } catch (error) {
      const reason = describeError(error);
      if (!signal.aborted && reason !== lastError)
        log(`could not subscribe to runtime events; falling back to polling: ${reason}`, {
          level: "warn",
          err: error,
        });
      lastError = reason;
    }
    await systemClock.sleep(RETRY_INTERVAL_MS, signal);
  }
}

/**
 * Runs the supervisor until SIGTERM or SIGINT. On the `SUPERVISOR_RESTART_SIGNAL` signal, restarts it in the
 * same process, which reloads the topology and all secrets.
 */
async function runWithReloads(args: string[]): Promise<number> {
  let controller = new AbortController();
  let isShuttingDown = false;
  for (const name of ["SIGTERM", "SIGINT"] as const)
    process.on(name, () => {
      isShuttingDown = true;
      controller.abort();
    });
  process.on(SUPERVISOR_RESTART_SIGNAL, () => controller.abort());
  process.on("SIGHUP", () => {}); // keep running when the terminal closes
  for (;;) {
    const code = await runSupervisor(args, controller.signal);
    if (isShuttingDown || !controller.signal.aborted) {
      await releaseLease?.();
      return code;
    }
    controller = new AbortController();
  }
}

function exitWithError(error: unknown): never {
  const next = error instanceof UsageError && error.next !== null ? `; ${error.next}` : "";
  logToStdout(`exiting: ${describeError(error)}${next}`, { level: "fatal", err: error });
  process.exit(error instanceof UsageError ? error.exitCode : 1);
}

runWithReloads(process.argv.slice(2)).then((code) => process.exit(code), exitWithError);
