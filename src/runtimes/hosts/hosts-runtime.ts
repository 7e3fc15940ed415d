import { randomUUID } from "node:crypto";
import * as z from "zod";
import { createRefusalError, describeError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { findAuxService } from "../../config/aux-services.ts";
import { findNode, listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import type { StateRecord } from "../../state/cluster-store.ts";
import { listLogFiles } from "../../state/log-files.ts";
import { NO_SECRETS, type Secrets } from "../interface/credentials.ts";
import { ensureMetricsToken } from "../control-plane/secrets/aux-service-secrets.ts";
import {
  createCertificateManager,
  createEffectiveConfigReader,
  createPasswordRotator,
  createStateDirectoryBinding,
  openControlHostState,
  type ControlHostState,
} from "../control-plane/control-plane.ts";
import { readStateRecord } from "../control-plane/file-store.ts";
import { collectLocalBinaryInfo, createLocalBinaryProvider } from "../local/local-binaries.ts";
import { runsAsServerUser } from "../../config/server-user.ts";
import { listLogSources } from "../shared/logs/log-sources.ts";
import type { NodeControl, NodeObserver, NodeRecordReader } from "../interface/node-host.ts";
import { createEmptyRedisOnDiskState, createEmptySentinelOnDiskState } from "../interface/node-records.ts";
import type {
  RuntimeDiagnostics,
  StateDirectoryBinding,
  SupervisableRuntime,
  SupervisorControl,
} from "../runtime.ts";
import { HostUnreachableError } from "./agent-transport.ts";
import { listHostsWithOtherConfig, listOutdatedHosts } from "./cluster-state-decision.ts";
import { HostGroup, listHostValues, type HostAgent } from "./host-group.ts";
import { createHostsAuxServices } from "./hosts-aux-services.ts";
import { createHostsDataFileManager, listBackupHosts } from "./hosts-data.ts";
import { HostsClusterStore } from "./hosts-store.ts";
import { RemoteLogMirrors } from "./remote-logs.ts";
import { findWorkspaceOpener } from "./server-workspace.ts";
import { getHostNodeId } from "../../config/settings/host-settings.ts";

/** The cluster's identity. Each host has a state marker with an ID of its own, so backups use this one. */
export const CLUSTER_ID_RECORD: StateRecord<{ id: string }> = {
  name: "cluster-id",
  scope: "cluster",
  ifDamaged: {
    description: "the cluster's ID",
    next: advise`run ${vedette`up`}, which restores it from the other hosts`,
  },
  schema: z.object({ id: z.string() }),
};

/** This host's state and the agents of all hosts, which the parts of the runtime share. */
interface HostsCluster extends ControlHostState {
  store: HostsClusterStore;
  group: HostGroup;
  /** Returns the agent of the host that runs a node or an auxiliary service. */
  getHost: (id: NodeId) => HostAgent;
}

/**
 * Creates the runtime of a command or supervisor that runs on one of the cluster's hosts. It sends each call to the
 * agent of the host concerned, including this one. systemd restarts a node that exits.
 *
 * @param excludedHosts the hosts that operations may ignore; their processes are reported as unknown
 */
export function createHostsRuntime(
  topology: Topology,
  secrets: Secrets,
  excludedHosts: readonly string[] = [],
): SupervisableRuntime {
  const cluster = openHostsCluster(topology, secrets, excludedHosts);
  const { paths, store, group, getHost } = cluster;
  const nodes = createNodeObserver(cluster);
  const data = createHostsDataFileManager(getHost);
  const passwords = createPasswordRotator(cluster);
  const certificates = createCertificateManager(cluster);
  const mirrors = new RemoteLogMirrors(topology.logs);
  const logSources = listLogSources(topology);
  const publishAfter = (change: Promise<void>) => change.then(() => store.publishSecrets());
  return {
    isLocal: false,
    autoRestarts: true,
    paths,
    store,
    stateDirectory: createHostsStateDirectory(cluster, nodes),
    supervisor: createSupervisorControl(cluster),
    nodes,
    processMonitor: {
      getProgress: async (id) =>
        getHost(id)
          .callQuickly((api) => api.processMonitor.getProgress(id))
          .catch(() => null),
      getUsage: async (id) =>
        getHost(id)
          .callQuickly((api) => api.processMonitor.getUsage(id))
          .catch(() => null),
      getExitReason: () => null,
    },
    conflicts: {
      findPortOwner: async (id) => getHost(id).api.conflicts.findPortOwner(id),
      findStartBlockers: async (ids) =>
        (await Promise.all(ids.map((id) => getHost(id).api.conflicts.findStartBlockers([id])))).flat(),
    },
    auxServices: createHostsAuxServices(topology, group),
    control: createNodeControl(cluster),
    holds: {
      set: async (id, untilMs, reason) => getHost(id).api.holds.set(id, untilMs, reason),
      isHeld: async (id) => getHost(id).callQuickly((api) => api.holds.isHeld(id)),
      keepFence: async (id, isKept) => getHost(id).api.holds.keepFence(id, isKept),
      // A hold expires by itself.
      release: async (id) =>
        getHost(id)
          .callQuickly((api) => api.holds.release(id))
          .catch(() => {}),
    },
    nodeRecords: createNodeRecordReader(cluster),
    data,
    logs: {
      async listFiles(id, tailBytes) {
        const { fileName = id, hostName = topology.localHost } =
          logSources.find((each) => each.id === id) ?? {};
        const host = group.members.find(({ name }) => name === hostName);
        if (host === undefined) return [];
        if (host === group.local && !runsAsServerUser(topology, fileName))
          return listLogFiles(paths.log(fileName));
        return tailBytes === undefined
          ? mirrors.listFiles(host, fileName)
          : [await mirrors.fetchTail(host, fileName, tailBytes)];
      },
    },
    config: {
      getPendingChanges: async (id) => getHost(id).api.config.getPendingChanges(id),
      prepare: async (id, initialMaster) => getHost(id).api.config.prepare(id, initialMaster),
      updateStartCredentials: async (id) => getHost(id).api.config.updateStartCredentials(id),
      markApplied: async (id, changes) => getHost(id).api.config.markApplied(id, changes),
      markStandby: async (id, marker) => getHost(id).api.config.markStandby(id, marker),
      resetRole: async (id, initialMaster) => getHost(id).api.config.resetRole(id, initialMaster),
    },
    effectiveConfig: {
      ...createEffectiveConfigReader(cluster, nodes, data),
      startsFromAof: async (id) => getHost(id).api.effectiveConfig.startsFromAof(id),
      persistsOnShutdown: async (id) => getHost(id).api.effectiveConfig.persistsOnShutdown(id),
    },
    passwords: {
      generateNext: (users, given) => publishAfter(passwords.generateNext(users, given)),
      activateNext: (users) => publishAfter(passwords.activateNext(users)),
      deletePrevious: (users) => publishAfter(passwords.deletePrevious(users)),
    },
    certificates: {
      ...certificates,
      renew: () => publishAfter(certificates.renew()),
      async setAdoptedCa(pem) {
        await certificates.setAdoptedCa?.(pem);
        await store.publishSecrets();
      },
    },
    binaries: {
      ...createLocalBinaryProvider(
        cluster,
        async (id) => getHost(id).api.binaries.getSource(id),
        findWorkspaceOpener(topology),
      ),
      async getVersionsByHost() {
        const versions = await group.callAll((api) => api.binaries.getVersion(topology.binaries));
        return new Map(group.members.map(({ name }, index) => [name, versions[index] ?? ""]));
      },
    },
    backupHosts: listBackupHosts(topology, getHost),
    resources: null,
    diagnostics: createDiagnostics(cluster),
  };
}

/**
 * Fetches the passwords and certificates of the other hosts, so that a new or wiped host does not replace them.
 * @param generate creates the missing ones on this host, which are then sent to the others; null only fetches
 */
export async function synchronizeSecrets(
  topology: Topology,
  excludedHosts: readonly string[],
  generate: (() => Promise<void>) | null,
): Promise<void> {
  const { store } = openHostsCluster(topology, NO_SECRETS, excludedHosts);
  const lease = await store.acquireLease("the check of passwords and certificates", "change");
  try {
    if (excludedHosts.length > 0 && (await store.read(CLUSTER_ID_RECORD)) === null)
      throw createRefusalError(
        `starting cluster ${topology.name}: the remaining hosts have no state, so the only copy of the data and passwords may be on ${excludedHosts.join(" or ")}`,
        advise`bring the excluded host back, or remove it from ${CONFIG_FILE} to create an empty cluster`,
      );
    if (generate === null) return;
    await generate();
    if (topology.monitoring !== null) ensureMetricsToken(topology);
    await store.publishSecrets();
  } finally {
    await lease.release();
  }
}

function openHostsCluster(
  topology: Topology,
  secrets: Secrets,
  excludedHosts: readonly string[],
): HostsCluster {
  const host = openControlHostState(topology, secrets);
  const store =
    HostsClusterStore.findLeaseHolder(topology) ??
    new HostsClusterStore(topology, host.paths, host.clock, new HostGroup(topology, excludedHosts));
  const { group } = store;
  return { ...host, group, store, getHost: (id) => group.get(findHostName(topology, id)) };
}

/** Returns the host of a process. A name without a host, such as `supervisor`, refers to this host's process. */
function findHostName(topology: Topology, id: NodeId): string {
  const hostName =
    (findNode(topology, id) ?? findAuxService(topology, id))?.hostName ??
    // A host that has become a witness runs its data node until `up` stops it.
    topology.hosts.find(({ name }) => getHostNodeId("redis", name) === id)?.name;
  return hostName ?? topology.localHost ?? "";
}

function createNodeObserver({ topology, group }: HostsCluster): NodeObserver {
  const addUnknown = (known: readonly NodeProcess[], explain: (hostName: string) => string): NodeProcess[] =>
    listAllNodes(topology).map(
      ({ id, hostName = "" }) =>
        known.find(({ node }) => node === id) ?? {
          node: id,
          hostName,
          state: "unknown",
          reason: explain(hostName),
          pid: null,
          startedAt: null,
          shouldRun: true,
          isInBackoff: false,
          isExcluded: group.excluded.includes(hostName),
        },
    );
  return {
    async inspect(): Promise<NodeProcess[]> {
      const results = await group.observe((api) => api.nodes.inspectWithState());
      const replies = results.flatMap((each) =>
        "value" in each ? [{ hostName: each.hostName, ...each.value }] : [],
      );
      const outdated = [
        ...listOutdatedHosts(replies),
        ...listHostsWithOtherConfig(replies, topology.hosts.length),
      ];
      const known = replies.flatMap(({ hostName, processes }) =>
        processes.map((each) => (outdated.includes(hostName) ? { ...each, isHostOutdated: true } : each)),
      );
      return addUnknown(known, (hostName) => {
        const result = results.find((each) => each.hostName === hostName);
        if (result === undefined) return "it was excluded with --exclude-host";
        if (!("error" in result)) return "its copy of vedette.yaml differs from this host's";
        return result.error instanceof HostUnreachableError
          ? result.error.reason
          : describeError(result.error);
      });
    },

    async inspectLocal(): Promise<NodeProcess[]> {
      const results = await group.observe((api) => api.nodes.inspect(), [group.local]);
      return addUnknown(listHostValues(results).flat(), () => "its agent was not asked, or did not reply");
    },

    watch: null,
  };
}

function createHostsStateDirectory(cluster: HostsCluster, nodes: NodeObserver): StateDirectoryBinding {
  const { paths, store, group, topology } = cluster;
  return {
    ...createStateDirectoryBinding(cluster, nodes, null),
    wasStarted: () => readStateRecord(paths.root, CLUSTER_ID_RECORD) !== null,

    async bind(): Promise<void> {
      await group.callAll((api) => api.stateDirectory.bind());
      // Write an existing ID too. A cluster state that replaces a damaged one lacks it, and so would a rebuilt host.
      await store.write(CLUSTER_ID_RECORD, (await store.read(CLUSTER_ID_RECORD)) ?? { id: randomUUID() });
    },

    renewId: () => store.write(CLUSTER_ID_RECORD, { id: randomUUID() }),

    async getOrigin() {
      const record = await store.read(CLUSTER_ID_RECORD);
      const host = topology.hosts.map(({ name }) => name).join(", ");
      return record && { id: record.id, host, directory: topology.baseDir, hasOwnHistory: true };
    },
  };
}

function createNodeControl({ group, getHost }: HostsCluster): NodeControl {
  return {
    start: async (id, options) => getHost(id).api.control.start(id, options),
    injectFault: async (id, fault) => getHost(id).api.control.injectFault(id, fault),
    markPartitioned: async (id, isActive) => getHost(id).api.control.markPartitioned?.(id, isActive),
    listOrphanedNodes: async () => (await group.callAll((api) => api.control.listOrphanedNodes())).flat(),
    stop: async (id, mode, timeoutMs) => getHost(id).api.control.stop(id, mode, timeoutMs),
  };
}

function createDiagnostics({ topology, group }: HostsCluster): RuntimeDiagnostics {
  return {
    getEnvironmentInfo: async () => ({ binaries: await collectLocalBinaryInfo(topology), docker: null }),
    inspectHost: (name) => ({
      getFacts: async () => group.get(name).callQuickly((api) => api.host.getFacts()),
      getFreeMemory: async (exiting) => group.get(name).api.host.getFreeMemory(exiting),
      collectSupportFiles: async () => group.get(name).api.support.collectSupportFiles(),
    }),
  };
}

function createNodeRecordReader({ topology, group }: HostsCluster): NodeRecordReader {
  return {
    /** The nodes of an excluded host get empty records and are listed as unknown. Rejects if another host is unreachable. */
    async read() {
      const records = await group.callAll((api) => api.nodeRecords.read());
      const [redis, sentinels] = [
        records.flatMap((each) => each.redis),
        records.flatMap((each) => each.sentinels),
      ];
      const known = new Set([...redis, ...sentinels].map(({ node }) => node));
      return {
        unknownNodes: listAllNodes(topology).flatMap(({ id }) => (known.has(id) ? [] : id)),
        redis: topology.redis.nodes.map(
          ({ id }) => redis.find(({ node }) => node === id) ?? createEmptyRedisOnDiskState(id),
        ),
        sentinels: topology.sentinel.nodes.map(
          ({ id }) => sentinels.find(({ node }) => node === id) ?? createEmptySentinelOnDiskState(id),
        ),
        positions:
          records
            .flatMap(({ positions }) => positions ?? [])
            .toSorted((a, b) => a.epoch - b.epoch || a.at - b.at)
            .at(-1) ?? null,
      };
    },

    readDataIds: async () =>
      Object.fromEntries(
        listHostValues(await group.observe((api) => api.nodeRecords.readDataIds())).flatMap(Object.entries),
      ),
  };
}

function createSupervisorControl({ topology, group }: HostsCluster): SupervisorControl {
  const localIndex = group.members.indexOf(group.local);
  return {
    /** Returns the status of a reachable host's supervisor that is not running, or else of this host's. */
    async getStatus() {
      const statuses = (await group.observe((api) => api.supervisor.getStatus())).flatMap((result) =>
        "value" in result ? [{ ...result.value, hostName: result.hostName }] : [],
      );
      const summary = statuses.find(({ running }) => !running) ??
        statuses.find(({ hostName }) => hostName === group.local.name) ??
        statuses[0] ?? { running: false, pid: null, startedAt: null };
      return { ...summary, perHost: statuses };
    },

    async start() {
      const results = await group.callAll((api) => api.supervisor.start());
      return {
        pid: results[localIndex]?.pid ?? 0,
        alreadyRunning: results.every(({ alreadyRunning }) => alreadyRunning),
      };
    },

    restartOutdated: async () =>
      void (await group.callAll(async ({ supervisor }) => {
        if ((await supervisor.getStatus()).pid !== null) await supervisor.start();
      })),

    stop: async (timeoutMs) => void (await group.callAll((api) => api.supervisor.stop(timeoutMs))),
    kill: async () => void (await group.callAll((api) => api.supervisor.kill())),

    killIfHung: async () =>
      listHostValues(await group.observe((api) => api.supervisor.killIfHung())).find((pid) => pid !== null) ??
      null,

    async setDesiredState(desired) {
      const entries = Object.entries(desired);
      const updateHost = async (host: HostAgent) => {
        const own = entries.filter(([id]) => findHostName(topology, id) === host.name);
        if (own.length > 0) await host.api.supervisor.setDesiredState(Object.fromEntries(own));
      };
      await Promise.all(group.members.map(updateHost));
    },

    // A supervisor ends an expired pause, and systemd keeps the supervisors running.
    startPauseTimer: async () => {},
  };
}
