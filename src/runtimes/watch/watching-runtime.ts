import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { listAllNodes, type NodeId } from "../../topology/model.ts";
import { NO_DATA_ACCESS, type NodeData } from "../node-data.ts";
import { RemoteRuntime } from "../remote-nodes.ts";
import { createEmptyRedisRecord, createEmptySentinelRecord, type NodeRecords } from "../records.ts";
import type { Runtime } from "../runtime.ts";
import { readReplicationPositions } from "../state/supervision.ts";

const refuse = async (): Promise<never> => {
  throw new VedetteError("acting on a node: this steward watches only, and has no hand on containers", {
    next: "use `docker compose`, or Vedette on the machine itself",
  });
};

/**
 * For a steward that sees the nodes through the network alone, in a container without the engine's socket. It knows of
 * no process, so nothing is evidence of a death, and it can start and stop none.
 */
export class WatchOnlyRuntime extends RemoteRuntime implements Runtime {
  readonly restartsByItself: Runtime["restartsByItself"] = true;
  readonly data: NodeData = NO_DATA_ACCESS;

  /** The steward takes it before it asks for a failover, which without evidence it never does. */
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
      wanted: false,
      gaveUp: false,
    }));
  }

  async readRecords(): Promise<NodeRecords> {
    const { redis, sentinel } = this.topology;
    return {
      redis: redis.nodes.map(({ id }) => createEmptyRedisRecord(id)),
      sentinels: sentinel.nodes.map(({ id }) => createEmptySentinelRecord(id)),
      positions: readReplicationPositions(this.paths),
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
    return false; // this runtime cannot take holds
  }

  releaseHold(id: NodeId): Promise<void>;
  async releaseHold(): Promise<void> {}
}
