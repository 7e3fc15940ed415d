import { parseArgs } from "node:util";
import { watchCpuStarvation } from "../base/cpu-starvation.ts";
import { systemClock } from "../base/clock.ts";
import { describeError, UsageError } from "../base/errors.ts";
import { loadTopology } from "../config/load-topology.ts";
import { getBackupDir, isOnLocalHost, listAllNodes, type Topology } from "../config/topology.ts";
import { ErrorDeduplicator } from "../engine/supervisor-task.ts";
import { createHostBackupFiles } from "../data/store/host-backup-files.ts";
import { collectOwnSupportFiles } from "../features/diagnostics/support-bundle/collect-cluster-hosts.ts";
import { readAvailableSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import type { AgentApi } from "../runtimes/hosts/agent-api.ts";
import { AgentLocks } from "../runtimes/hosts/agent-locks.ts";
import { runAgentCall } from "../runtimes/hosts/agent-methods.ts";
import { createAgentService } from "../runtimes/hosts/agent-service.ts";
import {
  createAgentKeyReader,
  createAgentServer,
  listenOnBindEntry,
} from "../runtimes/hosts/agent-transport.ts";
import { DrillFaultReverter } from "../runtimes/hosts/drill-fault-reverter.ts";
import { ClusterStateFile } from "../runtimes/hosts/cluster-state-file.ts";
import { HostGroup } from "../runtimes/hosts/host-group.ts";
import { RecordExchange } from "../runtimes/hosts/records/record-exchange.ts";
import { getLockHolder } from "../state/file-locks.ts";
import { deleteOldUploads, UPLOAD_RETENTION_MS } from "../runtimes/shared/node-data/work-dir.ts";
import { ensureLogDir } from "../state/log-files.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { createFileWriter, createProcessLogger, writeToStdout } from "../terminal/process-logger.ts";
import { listLocalAuxServices } from "../config/aux-services.ts";
import { runsAsServerUser } from "../config/server-user.ts";
import { connectToServerAgent } from "../runtimes/hosts/server-agent.ts";
import { createDirectAccess, type ServerAccess } from "../runtimes/local/server-access.ts";

const LOCK_CHECK_INTERVAL_MS = 1_000;
const LOG_ROTATION_INTERVAL_MS = 10_000;
const CLEANUP_INTERVAL_MS = 10 * 60_000;

let log = createProcessLogger("agent", null);

/**
 * Runs a host's agent: `node dist/agent.js -f FILE --server-agent SOCKET`. systemd starts it. It acts only on request,
 * and it may exit at any time: no node depends on it. Without the socket, the servers must run as the same user.
 */
async function runAgent(args: string[]): Promise<void> {
  watchCpuStarvation({ stretchesTimeouts: true });
  const { values } = parseArgs({
    args,
    options: { file: { type: "string", short: "f" }, "server-agent": { type: "string" } },
  });
  const { topology } = loadTopology(values.file ?? null, process.cwd());
  const paths = getStatePaths(topology);
  // `vedette logs` reads the file. Standard output goes to the journal.
  const writeToFile = createFileWriter(paths.log("agent"));
  log = createProcessLogger("agent", topology, (line) => {
    writeToStdout(line);
    writeToFile(line);
  });
  const locks = new AgentLocks(paths);
  const state = new ClusterStateFile(paths);
  // Keep serving on a full disk, so that the other hosts can still observe this one.
  const errors = new ErrorDeduplicator((reason) => log(reason, { level: "error" }));
  const runLoggingErrors = (action: string, work: () => void) => {
    try {
      work();
    } catch (error) {
      errors.reportOnce(`${action}: ${describeError(error)}`);
    }
  };
  runLoggingErrors("creating the log directory", () => ensureLogDir(paths.logs));
  runLoggingErrors("restoring the files of the cluster state", () => state.restoreFiles());
  setInterval(
    () => runLoggingErrors("releasing expired locks", () => locks.releaseExpired()),
    LOCK_CHECK_INTERVAL_MS,
  );
  setInterval(() => {
    for (const dir of Object.values(paths.transfers))
      deleteOldUploads(dir, Date.now() - UPLOAD_RETENTION_MS).catch((error: unknown) =>
        errors.reportOnce(`deleting old files in ${dir}: ${describeError(error)}`),
      );
  }, CLEANUP_INTERVAL_MS);

  const socket = values["server-agent"];
  const servers =
    socket === undefined
      ? createDirectAccess(topology, paths, paths.serverRoot)
      : connectToServerAgent(socket);
  void rotateServerLogs(topology, servers, errors);

  const backups = createHostBackupFiles(getBackupDir(topology));
  const exchange = new RecordExchange(topology, new HostGroup(topology), systemClock, (action, error) =>
    errors.reportOnce(`${action}: ${describeError(error)}`),
  );
  const service = addDiagnostics(topology, {
    ...createAgentService(topology, locks, state, backups, servers),
    records: exchange.api,
  });
  const addresses = topology.hosts.find(({ name }) => name === topology.localHost)?.bind ?? [];
  for (const address of addresses) {
    const server = createAgentServer({
      hostName: topology.localHost ?? "",
      getKey: createAgentKeyReader(topology),
      run: (call, stream) => runAgentCall(service, locks, call, stream),
    });
    await listenOnBindEntry(server, address, topology.agentPort);
  }
  log(`listening on ${addresses.join(", ")}, port ${topology.agentPort}`);
}

/** Rotates the logs of the server user forever. The supervisor, which rotates all others, cannot reach them. */
async function rotateServerLogs(
  topology: Topology,
  { logs }: ServerAccess,
  errors: ErrorDeduplicator,
): Promise<never> {
  const nodes = listAllNodes(topology).filter((node) => isOnLocalHost(topology, node));
  const services = listLocalAuxServices(topology).filter(({ id }) => runsAsServerUser(topology, id));
  const rotate = async (id: string, isKeptOpen: boolean) => {
    try {
      if (await logs.rotate(id, topology.logs, isKeptOpen))
        log(`${id}: discarded its log, because a copy would take more than half of the free disk space`, {
          level: "warn",
        });
    } catch (error) {
      errors.reportOnce(`rotating the log of ${id}: ${describeError(error)}`);
    }
  };
  for (;;) {
    await systemClock.sleep(LOG_ROTATION_INTERVAL_MS);
    for (const { id } of nodes) await rotate(id, false);
    for (const { id } of services) await rotate(id, true);
  }
}

/** Adds the support bundle's files to the agent's methods, and starts reverting the faults of killed drills. */
function addDiagnostics(topology: Topology, service: Omit<AgentApi, "support">): AgentApi {
  const operationLock = getStatePaths(topology).lockDir("operation");
  const faults = new DrillFaultReverter(service, () => getLockHolder(operationLock)?.kind === "drill");
  const reportRevert = (action: string, error?: unknown) =>
    error === undefined
      ? log(`${action}, because a drill ended without reverting its fault`, { level: "warn" })
      : log(`${action} after a drill: ${describeError(error)}`, { level: "error", err: error });
  setInterval(() => {
    faults.revertAbandoned(reportRevert).catch((error: unknown) => reportRevert("reading the lock", error));
  }, LOCK_CHECK_INTERVAL_MS);
  const collectSupportFiles = async () =>
    collectOwnSupportFiles(
      topology,
      readAvailableSecrets(topology, () => {}),
      [...(await service.nodes.inspect()), ...(await service.auxServices.inspect())],
    );
  return { ...service, ...faults.createTrackedParts(), support: { collectSupportFiles } };
}

runAgent(process.argv.slice(2)).catch((error: unknown) => {
  const next = error instanceof UsageError && error.next !== null ? `; ${error.next}` : "";
  log(`exiting: ${describeError(error)}${next}`, { level: "fatal", err: error });
  process.exit(error instanceof UsageError ? error.exitCode : 1);
});
