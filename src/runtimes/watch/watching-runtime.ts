import type { NodeProcess } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import { allNodes, type NodeId } from "../../topology/model.ts";
import { NO_DATA, type NodeData } from "../node-data.ts";
import { RemoteNodes } from "../remote-nodes.ts";
import { unknownRedis, unknownSentinel } from "../read-records.ts";
import type { Records } from "../records.ts";
import type { StartResult, StopResult } from "../node-host.ts";
import type { Program, Runtime } from "../runtime.ts";
import { readPositions } from "../state/positions.ts";

/**
 * For a steward that sees the nodes through the network alone, in a container without the engine's socket. It knows of
 * no process, so nothing is evidence of a death, and it can start and stop none.
 */
export class WatchingRuntime extends RemoteNodes implements Runtime {
  readonly restartsByItself: Runtime["restartsByItself"] = true;
  readonly data: NodeData = NO_DATA;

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

  protected async readdress(): Promise<void> {
    return this.refuse();
  }

  async ranBy(): Promise<null> {
    return null;
  }

  logFiles(id: NodeId): Promise<string[]>;
  async logFiles(): Promise<string[]> {
    return [];
  }

  /** The steward takes it before it asks for a failover, which without evidence it never does. */
  hold(...what: Parameters<Runtime["hold"]>): Promise<void>;
  async hold(): Promise<void> {
    return this.refuse();
  }

  releaseHold(id: NodeId): Promise<void>;
  async releaseHold(): Promise<void> {}

  async stage(): Promise<never> {
    return this.refuse();
  }

  async prepare(): Promise<void> {
    return this.refuse();
  }

  async markConfigApplied(): Promise<void> {
    return this.refuse();
  }

  async overrule(): Promise<void> {
    return this.refuse();
  }

  start(id: NodeId): Promise<StartResult>;
  async start(): Promise<StartResult> {
    return this.refuse();
  }

  async stop(): Promise<StopResult> {
    return this.refuse();
  }

  fault(...what: Parameters<Runtime["fault"]>): Promise<void>;
  async fault(): Promise<void> {
    return this.refuse();
  }

  program(...what: Parameters<Runtime["program"]>): Promise<Program>;
  async program(): Promise<Program> {
    return this.refuse();
  }

  async delete(): Promise<void> {
    return this.refuse();
  }

  protected refuse(): never {
    throw new VedetteError("acting on a node: this steward watches only, and has no hand on containers", {
      next: "use `docker compose`, or Vedette on the machine itself",
    });
  }
}
