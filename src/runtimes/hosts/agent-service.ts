import { randomUUID } from "node:crypto";
import { createReadStream, createWriteStream, existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { VedetteError } from "../../base/errors.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { findNode, isOnLocalHost, listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { listLogFiles } from "../../state/log-files.ts";
import { LOST_WRITES_FOLDER } from "../../state/lost-writes-store.ts";
import { createPrivateDir, removeTree } from "../../state/state-files.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import type { Secrets } from "../interface/credentials.ts";
import { getSupervisorEnv } from "../control-plane/processes/child-environment.ts";
import { getTrustedServerUids, readSecrets } from "../control-plane/secrets/cluster-secrets.ts";
import { requireNode } from "../control-plane/control-plane.ts";
import {
  buildSupervisorArgs,
  startSupervisorProcess,
} from "../control-plane/supervisor/supervisor-process.ts";
import { createLocalRuntime } from "../local/local-runtime.ts";
import { findLiveProcess } from "../local/pid-files.ts";
import { readLocalDataSetIds } from "../local/local-records.ts";
import type { RestartHolds } from "../interface/node-host.ts";
import type { Runtime } from "../runtime.ts";
import type { AgentApi, RemoteLogFile } from "./agent-api.ts";
import { createUnsafeNameError } from "./agent-arguments.ts";
import type { AgentLocks } from "./agent-locks.ts";
import { probeAuxService, withVirtualIp } from "./hosts-aux-services.ts";
import { createHostFactsReader } from "./host-facts.ts";
import type { ClusterStateFile } from "./cluster-state-file.ts";
import { UnitLauncher } from "./unit-launcher.ts";
import { writeStartFiles } from "../local/start-files.ts";
import { affectsDataLoading } from "../shared/node-data/orphaned-data.ts";
import { readServerVersion } from "../local/local-binaries.ts";
import { createSingleAofPinner } from "./hosts-data.ts";

const SUPERVISOR_ID = "supervisor";

/** Creates the methods of this host's agent. Most belong to the local runtime, with systemd running the processes. */
export function createAgentService(
  topology: Topology,
  locks: AgentLocks,
  state: ClusterStateFile,
  backups: AgentApi["backups"],
): Omit<AgentApi, "support" | "records"> {
  const paths = getStatePaths(topology);
  const launcher = new UnitLauncher(topology, paths);
  const secrets = createCurrentSecrets(topology);
  const local = createLocalRuntime(topology, secrets, undefined, launcher);
  const { auxServices, conflicts, processMonitor, store } = local;
  if (conflicts === null || processMonitor === null)
    throw new Error("the local runtime lacks a required part");
  const isOwnNode = ({ node }: { node: NodeId }) => isOnLocalHost(topology, requireNode(topology, node));
  // The supervisor must not restart a process that an administrator has stopped through systemd.
  const withUnitState = <T extends NodeProcess>(process: T): T => ({
    ...process,
    hostName: topology.localHost,
    ...(launcher.isUnitStopped(process.node) && {
      isUnitStopped: true,
      shouldRun: false,
      reason: process.pid === null ? "its systemd unit was stopped" : process.reason,
    }),
  });
  const uploadDir = join(paths.root, "uploads");
  const getBlob = (name: string) => {
    if (dirname(name) !== LOST_WRITES_FOLDER) throw createUnsafeNameError("accessing lost writes", name);
    return store.getBlob(name);
  };
  const inspect = async () => (await local.nodes.inspect()).filter(isOwnNode).map(withUnitState);
  return {
    nodes: {
      inspect,
      inspectWithState: async () => ({ processes: await inspect(), summary: await state.getSummary() }),
    },
    control: local.control,
    holds: createHostRestartHolds(topology, paths, local.holds),
    processMonitor,
    conflicts,
    nodeRecords: {
      read: async () => {
        const { redis, sentinels, positions } = await local.nodeRecords.read();
        return { redis: redis.filter(isOwnNode), sentinels: sentinels.filter(isOwnNode), positions };
      },
      readDataIds: async () =>
        Object.fromEntries(
          Object.entries(readLocalDataSetIds(topology)).filter(([node]) => isOwnNode({ node })),
        ),
    },
    config: {
      ...local.config,
      markApplied: async (id, changes) => {
        await local.config.markApplied(id, changes);
        await updateStartFiles(topology, secrets, local);
      },
    },
    effectiveConfig: local.effectiveConfig,
    data: {
      ...pickMethods(local.data, [
        "getDiskUsage",
        "listFileSizes",
        "setAside",
        "linkAside",
        "restoreAside",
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
          if (!("text" in content) && dirname(content.from) !== uploadDir)
            throw createUnsafeNameError(`installing data on ${id}`, content.from);
        await local.data.install(id, files);
      },
      pinAofFiles: createSingleAofPinner(local.data),
    },
    auxServices: {
      inspect: async () =>
        ((await auxServices?.inspect()) ?? []).map((service) =>
          withVirtualIp(topology, withUnitState(service)),
        ),
      isReady: async (id) => probeAuxService(topology, id),
      getPendingChanges: async () => auxServices?.getPendingChanges() ?? [],
      prepare: async () => auxServices?.prepare(),
      start: async (id) => requireAuxServices(local).start(id),
      reload: async (id) => auxServices?.reload(id),
      // A unit runs one proxy at a time.
      drainProxy: async () => {},
      setAside: async (id, part) => requireAuxServices(local).setAside(id, part),
    },
    supervisor: createUnitSupervisorControl(topology, secrets, local, launcher),
    binaries: { getSource: (id) => local.binaries.getSource(id), getVersion: readServerVersion },
    stateDirectory: {
      bind: async () => {
        await local.stateDirectory.bind();
        await updateStartFiles(topology, secrets, local);
      },
    },
    logs: createLogAccess(paths),
    host: createHostFactsReader(topology),
    uploads: createUploadArea(uploadDir),
    backups,
    blobs: {
      exists: async (name) => getBlob(name).exists(),
      read: async (name) => Readable.from(getBlob(name).read()),
      delete: async (name) => getBlob(name).delete(),
    },
    locks: pickMethods(locks, ["getLastToken", "acquire", "renew", "release"]),
    state: pickMethods(state, ["getSummary", "read", "write"]),
  };
}

/** Returns secrets that are read at every use, because other hosts create and rotate them while the agent runs. */
function createCurrentSecrets(topology: Topology): Secrets {
  return {
    get passwords() {
      return readSecrets(topology).passwords;
    },
    get alternatePasswords() {
      return readSecrets(topology).alternatePasswords;
    },
    get tls() {
      return readSecrets(topology).tls;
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
): Promise<void> {
  const paths = getStatePaths(topology);
  for (const node of listAllNodes(topology).filter((each) => isOnLocalHost(topology, each))) {
    if (!existsSync(join(paths.nodeDir(node), "start.env"))) continue;
    // Safe start must look for the data where the node's current configuration loads it from.
    if (affectsDataLoading(await config.getPendingChanges(node.id))) continue;
    await writeStartFiles({ topology, paths, secrets, store }, node);
  }
}

function createHostRestartHolds(topology: Topology, paths: StatePaths, holds: RestartHolds): RestartHolds {
  return {
    ...holds,

    /** Refuses if the node has begun its own switchover. Mirrors `set_restart_hold` in assets/lib/shutdown-switchover.sh. */
    async set(id, untilMs, reason) {
      await holds.set(id, untilMs, reason);
      const node = findNode(topology, id);
      const isLeaving = node !== null && existsSync(join(paths.nodeDir(node), "leaving"));
      if (!isLeaving || findLiveProcess(id, paths) === null) return;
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
      isUnitStopped: launcher.isUnitStopped(SUPERVISOR_ID),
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

function createLogAccess(paths: StatePaths): AgentApi["logs"] {
  const list = async (id: NodeId): Promise<RemoteLogFile[]> =>
    listLogFiles(paths.log(id)).flatMap((path) => {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return [];
      // The file system reuses the inode of a deleted file.
      const identity = `${stats.ino}-${Math.round(stats.birthtimeMs)}`;
      return { path, identity, bytes: stats.size, modifiedAtMs: stats.mtimeMs };
    });
  return {
    list,
    read: async (id, identity, start) => {
      const file = (await list(id)).find((each) => each.identity === identity);
      return file === undefined ? Readable.from([]) : createReadStream(file.path, { start });
    },
  };
}

function createUploadArea(dir: string): AgentApi["uploads"] {
  return {
    create: async (content) => {
      createPrivateDir(dir);
      const file = join(dir, randomUUID());
      await pipeline(content, createWriteStream(file, { mode: 0o600 }));
      return file;
    },
    deleteAll: () => removeTree(dir),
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
