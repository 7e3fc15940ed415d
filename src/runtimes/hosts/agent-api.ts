import type { Readable } from "node:stream";
import type { AuxServiceHost } from "../interface/aux-service-host.ts";
import type { HostInspector } from "../interface/host-inspector.ts";
import type { NodeDataFileManager } from "../interface/node-data.ts";
import type {
  EffectiveConfigReader,
  NodeConfigManager,
  NodeControl,
  NodeObserver,
  NodeProcessMonitor,
  NodeRecordReader,
  NodeResourceConflictFinder,
  RestartHolds,
} from "../interface/node-host.ts";
import type { RedisBinaryProvider, SupervisorControl } from "../runtime.ts";
import type { ServerAccess } from "../local/server-access.ts";
import type { AgentLocks } from "./agent-locks.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { ClusterStateSummary } from "./cluster-state.ts";
import type { ClusterStateFile } from "./cluster-state-file.ts";
import type { RecordExchangeApi } from "./records/exchange-api.ts";
import type { HostBackupFiles } from "../interface/backup-hosts.ts";

/**
 * The methods that a host's agent offers to the commands and supervisors on all hosts. They act on that host only.
 * Every method is asynchronous, and its arguments and result are JSON or a stream. `agent-methods.ts` says which
 * ones need the lease.
 */
export interface AgentApi {
  nodes: Pick<NodeObserver, "inspect"> & {
    /** Combines `inspect` and `state.getSummary` in one round trip. Adds the ID of the deployed configuration, if it has one. */
    inspectWithState(): Promise<{
      processes: NodeProcess[];
      summary: ClusterStateSummary | null;
      configId?: string | undefined;
    }>;
  };
  control: NodeControl;
  holds: RestartHolds;
  processMonitor: Omit<NodeProcessMonitor, "getExitReason">;
  conflicts: NodeResourceConflictFinder;
  nodeRecords: { read: NodeRecordReader["read"]; readDataIds: NonNullable<NodeRecordReader["readDataIds"]> };
  config: NodeConfigManager;
  effectiveConfig: Omit<EffectiveConfigReader, "getAccess">;
  data: Omit<NodeDataFileManager, "fetch">;
  auxServices: Required<Omit<AuxServiceHost, "getRenewalAction">>;
  supervisor: Omit<SupervisorControl, "startPauseTimer" | "restartOutdated">;
  binaries: Pick<RedisBinaryProvider, "getSource"> & {
    /** Returns the output of `redis-server --version` from the directory `binaries`, or from PATH if it is null. */
    getVersion(binaries: string | null): Promise<string>;
  };
  stateDirectory: { bind(): Promise<void> };
  logs: Pick<ServerAccess["logs"], "list" | "read">;
  host: Omit<HostInspector, "collectSupportFiles">;
  support: Pick<HostInspector, "collectSupportFiles">;
  uploads: ServerAccess["uploads"];
  backups: HostBackupFiles;
  blobs: {
    exists(name: string): Promise<boolean>;
    read(name: string): Promise<Readable>;
    delete(name: string): Promise<void>;
  };
  records: RecordExchangeApi;
  locks: Pick<AgentLocks, "getLastToken" | "acquire" | "renew" | "release">;
  state: Pick<ClusterStateFile, "getSummary" | "isDamaged" | "read" | "write">;
}
