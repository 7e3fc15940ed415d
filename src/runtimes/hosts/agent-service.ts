import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { VedetteError } from "../../base/errors.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { findNode, isOnLocalHost, listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { getLogSettingsOf, runsAsServerUser } from "../../config/server-user.ts";
import { LOST_WRITES_FOLDER } from "../../state/lost-writes-store.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { CONFIG_ID_VARIABLE } from "../../render/systemd/host-layout.ts";
import type { Secrets } from "../interface/credentials.ts";
import { getSupervisorEnv } from "../shared/os/child-environment.ts";
import { getTrustedServerUids, readSecrets } from "../control-plane/secrets/cluster-secrets.ts";
import {
  buildSupervisorArgs,
  startSupervisorProcess,
} from "../control-plane/supervisor/supervisor-process.ts";
import { createLocalRuntime } from "../local/local-runtime.ts";
import { createDirectAccess, getUploadDir, type ServerAccess } from "../local/server-access.ts";
import { readLocalDataSetIds } from "../local/local-records.ts";
import type { RestartHolds } from "../interface/node-host.ts";
import type { Runtime } from "../runtime.ts";
import type { AgentApi } from "./agent-api.ts";
import { createUnsafeNameError } from "./agent-arguments.ts";
import type { AgentLocks } from "./agent-locks.ts";
import { probeAuxService, withVirtualIp } from "./hosts-aux-services.ts";
import { createHostFactsReader } from "./host-facts.ts";
import type { ClusterStateFile } from "./cluster-state-file.ts";
import { UnitLauncher } from "./unit-launcher.ts";
import { copyServerTlsFiles, writeStartFiles } from "../local/start-files.ts";
import { affectsDataLoading } from "../shared/node-data/orphaned-data.ts";
import { readServerVersion } from "../local/local-binaries.ts";
import { limitObservation } from "./server-agent.ts";
import { readAdditionalPasswords } from "../control-plane/secrets/additional-passwords.ts";

const SUPERVISOR_ID = "supervisor";

/**
 * Creates the methods of this host's agent. Most belong to the local runtime, with systemd running the processes.
 * @param servers the only way to the files and processes of the server user
 */
export function createAgentService(
  topology: Topology,
  locks: AgentLocks,
  state: ClusterStateFile,
  backups: AgentApi["backups"],
  servers: ServerAccess,
): Omit<AgentApi, "support" | "records"> {
  const paths = getStatePaths(topology);
  const own = createDirectAccess(topology, paths);
  const getAccess = (id: NodeId) => (runsAsServerUser(topology, id) ? servers : own);
  const launcher = new UnitLauncher(topology, paths, getAccess);
  const secrets = createCurrentSecrets(topology);
  const local = createLocalRuntime(topology, secrets, undefined, { launcher, servers, getAccess });
  const { auxServices, conflicts, processMonitor, store } = local;
  if (conflicts === null || processMonitor === null)
    throw new Error("the local runtime lacks a required part");
  const withHostName = <T extends NodeProcess>(process: T): T => ({
    ...process,
    hostName: topology.localHost,
  });
  const inspectNodes = limitObservation(() => local.nodes.inspect());
  const inspectAuxServices = limitObservation(async () => auxServices?.inspect() ?? []);
  const getBlob = (name: string) => {
    if (dirname(name) !== LOST_WRITES_FOLDER) throw createUnsafeNameError("accessing lost writes", name);
    return store.getBlob(name);
  };
  const inspect = async () => (await inspectNodes()).map(withHostName);
  return {
    nodes: {
      inspect,
      inspectWithState: async () => ({
        processes: await inspect(),
        summary: await state.getSummary(),
        configId: process.env[CONFIG_ID_VARIABLE],
      }),
    },
    control: local.control,
    holds: createHostRestartHolds(topology, paths, local.holds, servers),
    processMonitor,
    conflicts,
    nodeRecords: {
      read: () => local.nodeRecords.read(),
      readDataIds: () => readLocalDataSetIds(topology, servers),
    },
    config: {
      ...local.config,
      markApplied: async (id, changes) => {
        await local.config.markApplied(id, changes);
        await updateStartFiles(topology, secrets, local, servers);
      },
    },
    effectiveConfig: local.effectiveConfig,
    data: {
      ...pickMethods(servers.data, [
        "getDiskUsage",
        "findMissingFeature",
        "listFileSizes",
        "setAside",
        "linkAside",
        "restoreAside",
        "addSafetyCopyFiles",
        "deleteAside",
        "deleteCurrent",
        "list",
        "read",
        "pinFile",
        "unpinFiles",
        "readConfig",
      ]),
      install: async (id, files) => {
        for (const { content } of files)
          if (!("text" in content) && dirname(content.from) !== getUploadDir(paths))
            throw createUnsafeNameError(`installing data on ${id}`, content.from);
        await servers.data.install(id, files);
      },
    },
    auxServices: {
      inspect: async () =>
        (await inspectAuxServices()).map((service) => withVirtualIp(topology, withHostName(service))),
      isReady: async (id) => probeAuxService(topology, id, getAccess(id)),
      getPendingChanges: async () => auxServices?.getPendingChanges() ?? [],
      prepare: async () => auxServices?.prepare(),
      start: async (id) => requireAuxServices(local).start(id),
      reload: async (id) => auxServices?.reload(id),
      // A unit runs one proxy at a time.
      drainProxy: async () => {},
      setAside: async (id, part) => requireAuxServices(local).setAside(id, part),
    },
    supervisor: createUnitSupervisorControl(topology, secrets, local, launcher),
    binaries: {
      getSource: (id) => local.binaries.getSource(id),
      getVersion: (binaries) => readServerVersion(topology.engine, binaries),
    },
    stateDirectory: {
      bind: async () => {
        await local.stateDirectory.bind();
        await servers.logs.applySettings(getLogSettingsOf(topology, "servers"));
        copyServerTlsFiles(topology);
        await updateStartFiles(topology, secrets, local, servers);
      },
    },
    logs: {
      list: (id) => getAccess(id).logs.list(id),
      read: (id, identity, start) => getAccess(id).logs.read(id, identity, start),
    },
    host: createHostFactsReader(topology, servers),
    uploads: servers.uploads,
    backups,
    blobs: {
      exists: async (name) => getBlob(name).exists(),
      read: async (name) => Readable.from(getBlob(name).read()),
      delete: async (name) => getBlob(name).delete(),
    },
    locks: pickMethods(locks, ["getLastToken", "acquire", "renew", "release"]),
    state: pickMethods(state, ["getSummary", "isDamaged", "read", "write"]),
  };
}

/** Returns secrets that are read at every use, because other hosts create and rotate them while the agent runs. */
function createCurrentSecrets(topology: Topology): Secrets {
  // A deployment deletes the password file of a removed user before it restarts the agent.
  const readOwnSecrets = () => readSecrets(topology, []);
  return {
    get passwords() {
      return readOwnSecrets().passwords;
    },
    get alternatePasswords() {
      return readOwnSecrets().alternatePasswords;
    },
    get additionalPasswords() {
      return readAdditionalPasswords(topology);
    },
    get tls() {
      return readOwnSecrets().tls;
    },
    owners: getTrustedServerUids(topology),
  };
}

/**
 * Writes the current peers and settings to the start files of this host's nodes. systemd restarts a node without
 * preparing it, and a running master needs them to detect its isolation.
 */
async function updateStartFiles(
  topology: Topology,
  secrets: Secrets,
  { config, store }: Runtime,
  servers: ServerAccess,
): Promise<void> {
  const paths = getStatePaths(topology);
  for (const node of listAllNodes(topology).filter((each) => isOnLocalHost(topology, each))) {
    if (!(await servers.files.exists(join(paths.nodeDir(node), "start.env")))) continue;
    // Safe start must look for the data where the node's current configuration loads it from.
    if (affectsDataLoading(await config.getPendingChanges(node.id))) continue;
    await writeStartFiles({ topology, paths, secrets, store, servers }, node);
  }
}

function createHostRestartHolds(
  topology: Topology,
  paths: StatePaths,
  holds: RestartHolds,
  { files, processes }: ServerAccess,
): RestartHolds {
  return {
    ...holds,

    /** Refuses if the node has begun its own switchover. Mirrors `set_restart_hold` in assets/lib/shutdown-switchover.sh. */
    async set(id, untilMs, reason) {
      await holds.set(id, untilMs, reason);
      const node = findNode(topology, id);
      const isLeaving = node !== null && (await files.exists(join(paths.nodeDir(node), "leaving")));
      if (!isLeaving || (await processes.inspect(id)).pid === null) return;
      await holds.release(id);
      throw new VedetteError(
        `setting a restart hold on ${id}: its unit is stopping and has already started its own switchover`,
      );
    },
  };
}

function createUnitSupervisorControl(
  topology: Topology,
  secrets: Secrets,
  { supervisor }: Runtime,
  launcher: UnitLauncher,
): AgentApi["supervisor"] {
  const writeLaunchFile = () => {
    const command = [process.execPath, ...buildSupervisorArgs(topology)];
    launcher.writeLaunchFile(SUPERVISOR_ID, command, topology.baseDir, getSupervisorEnv(topology));
    return { text: null };
  };
  return {
    ...supervisor,

    getStatus: async () => ({
      ...(await supervisor.getStatus()),
      isUnitStopped: existsSync(getStatePaths(topology).halted(SUPERVISOR_ID)),
    }),

    start: async () => {
      writeLaunchFile(); // first, because systemd restarts an outdated supervisor as soon as it is stopped
      return startSupervisorProcess(topology, secrets, getStatePaths(topology), writeLaunchFile);
    },

    stop: async (timeoutMs) => {
      await launcher.deleteLaunchFile(SUPERVISOR_ID);
      await supervisor.stop(timeoutMs);
    },

    kill: async () => {
      await launcher.deleteLaunchFile(SUPERVISOR_ID);
      await supervisor.kill();
    },
  };
}

function requireAuxServices({ auxServices }: Runtime) {
  if (auxServices === null) throw new VedetteError("this host runs no auxiliary services");
  return auxServices;
}

/** Copies the named methods of an instance to a plain object, which is what the agent's server exposes. */
function pickMethods<T extends object, Name extends keyof T>(
  instance: T,
  names: readonly Name[],
): Pick<T, Name> {
  const entries = names.map((name) => [name, (instance[name] as () => unknown).bind(instance)]);
  return Object.fromEntries(entries) as Pick<T, Name>;
}
