import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { allNodes, type NodeId } from "../../topology/model.ts";
import { NO_DATA, type NodeData } from "../node-data.ts";
import { RemoteNodes } from "../remote-nodes.ts";
import { unknownRedis, unknownSentinel, type Records } from "../records.ts";
import type { Runtime } from "../runtime.ts";
import { readPositions } from "../state/supervision.ts";

const refuse = async (): Promise<never> => {
  throw new VedetteError("acting on a node: this steward watches only, and has no hand on containers", {
    next: "use `docker compose`, or Vedette on the machine itself",
  });
};

/**
 * For a steward that sees the nodes through the network alone, in a container without the engine's socket. It knows of
 * no process, so nothing is evidence of a death, and it can start and stop none.
 */
export class WatchingRuntime extends RemoteNodes implements Runtime {
  readonly restartsByItself: Runtime["restartsByItself"] = true;
  readonly data: NodeData = NO_DATA;

  /** The steward takes it before it asks for a failover, which without evidence it never does. */
  readonly hold: Runtime["hold"] = refuse;
  readonly stage: Runtime["stage"] = refuse;
  readonly prepare: Runtime["prepare"] = refuse;
  readonly markConfigApplied: Runtime["markConfigApplied"] = refuse;
  readonly overrule: Runtime["overrule"] = refuse;
  readonly start: Runtime["start"] = refuse;
  readonly stop: Runtime["stop"] = refuse;
  readonly fault: Runtime["fault"] = refuse;
  readonly program: Runtime["program"] = refuse;
  readonly delete: Runtime["delete"] = refuse;
  protected readonly readdress = refuse;

  async inspect(): Promise<NodeProcess[]> {
    return allNodes(this.topology).map(({ id }) => ({
      node: id,
      state: "running",
      pid: null,
      startedAt: null,
      reason: null,
      wanted: false,
      gaveUp: false,
    }));
  }

  async records(): Promise<Records> {
    const { redis, sentinel } = this.topology;
    return {
      redis: redis.nodes.map(({ id }) => unknownRedis(id)),
      sentinels: sentinel.nodes.map(({ id }) => unknownSentinel(id)),
      positions: readPositions(this.paths),
    };
  }

  async ranBy(): Promise<null> {
    return null;
  }

  logFiles(id: NodeId): Promise<string[]>;
  async logFiles(): Promise<string[]> {
    return [];
  }

  isHeld(id: NodeId): Promise<boolean>;
  async isHeld(): Promise<boolean> {
    return false; // this runtime cannot take holds
  }

  releaseHold(id: NodeId): Promise<void>;
  async releaseHold(): Promise<void> {}
}
