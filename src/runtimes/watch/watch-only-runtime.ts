import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { listAllNodes, type NodeId } from "../../config/topology.ts";
import { NO_DATA_FILE_MANAGER, type NodeDataFileManager } from "../node-data.ts";
import { RemoteRuntime } from "../remote-runtime.ts";
import {
  createEmptyRedisOnDiskState,
  createEmptySentinelOnDiskState,
  type ClusterOnDiskState,
} from "../node-records.ts";
import type { Runtime } from "../runtime.ts";
import { readRecordedPositions } from "../host/supervisor-records.ts";

const refuse = async (): Promise<never> => {
  throw new VedetteError(
    "managing a node: this supervisor runs in watch-only mode and cannot control containers",
    {
      next: "use `docker compose`, or run Vedette directly on the host",
    },
  );
};

/**
 * A runtime for a supervisor in a container without the Docker socket, which sees the nodes only over the
 * network. It cannot detect process exits, and cannot start or stop nodes.
 */
export class WatchOnlyRuntime extends RemoteRuntime implements Runtime {
  readonly autoRestarts: Runtime["autoRestarts"] = true;
  readonly data: NodeDataFileManager = NO_DATA_FILE_MANAGER;

  /**
   * The supervisor takes a restart hold only for a fast failover, which requires a process exit that this
   * runtime never reports.
   */
  readonly hold: Runtime["hold"] = refuse;
  readonly getValidationSandbox: Runtime["getValidationSandbox"] = refuse;
  readonly prepare: Runtime["prepare"] = refuse;
  readonly markConfigApplied: Runtime["markConfigApplied"] = refuse;
  readonly resetRole: Runtime["resetRole"] = refuse;
  readonly start: Runtime["start"] = refuse;
  readonly stop: Runtime["stop"] = refuse;
  readonly injectFault: Runtime["injectFault"] = refuse;
  readonly resolveBinary: Runtime["resolveBinary"] = refuse;
  readonly delete: Runtime["delete"] = refuse;
  protected readonly updateAddresses = refuse;

  async inspect(): Promise<NodeProcess[]> {
    return listAllNodes(this.topology).map(({ id }) => ({
      node: id,
      state: "running",
      pid: null,
      startedAt: null,
      reason: null,
      shouldRun: false,
      isInBackoff: false,
    }));
  }

  async readRecords(): Promise<ClusterOnDiskState> {
    const { redis, sentinel } = this.topology;
    return {
      redis: redis.nodes.map(({ id }) => createEmptyRedisOnDiskState(id)),
      sentinels: sentinel.nodes.map(({ id }) => createEmptySentinelOnDiskState(id)),
      positions: readRecordedPositions(this.paths),
    };
  }

  async getBinarySource(): Promise<null> {
    return null;
  }

  listLogFiles(id: NodeId): Promise<string[]>;
  async listLogFiles(): Promise<string[]> {
    return [];
  }

  isHeld(id: NodeId): Promise<boolean>;
  async isHeld(): Promise<boolean> {
    return false; // this runtime cannot take restart holds
  }

  releaseHold(id: NodeId): Promise<void>;
  async releaseHold(): Promise<void> {}
}
