import { until } from "../clock.ts";
import { findings } from "../cluster/findings.ts";
import { unsettled } from "../cluster/settled.ts";
import type { Address, Snapshot } from "../cluster/snapshot.ts";
import { statusJson, type StatusJson } from "../cluster/status-json.ts";
import { takesWrites } from "../cluster/view.ts";
import { VedetteError } from "../errors.ts";
import { requireNode, type Context } from "../operations/context.ts";
import { look, requireMaster } from "../operations/look.ts";
import { clientOptions, type ClientOptions } from "../redis/connector/sentinel-connector.ts";
import { allNodes, natMapOf, type NodeId } from "../topology/model.ts";
import type { Cluster, Master } from "./cluster.ts";

/** How long `settled` and `failedOver` wait unless told: ms. */
const PATIENCE_MS = 60_000;
const POLL_MS = 50;

/** Reads only, through the Sentinels and nodes themselves. */
export class ObservedCluster implements Cluster {
  constructor(readonly ctx: Context) {}

  get name(): string {
    return this.ctx.topology.name;
  }

  get sentinels(): readonly Address[] {
    return this.ctx.topology.sentinel.nodes.map(({ reach }) => reach);
  }

  get nodes(): readonly NodeId[] {
    return allNodes(this.ctx.topology).map((node) => node.id);
  }

  clientOptions(): ClientOptions {
    const { name, sentinels } = this;
    // Sentinels tell a container's own address, to which a Mac or a rootless engine has no way.
    const natMap = natMapOf(this.ctx.topology);
    return clientOptions({ name, sentinels, natMap }, this.ctx.accessOf("application"));
  }

  async master(): Promise<Master> {
    const { id, host, port } = await requireMaster(this.ctx, "looking for the master");
    return { node: id, host, port };
  }

  async status(): Promise<StatusJson> {
    return this.statusOf(await look(this.ctx));
  }

  async settled(deadlineMs = PATIENCE_MS): Promise<StatusJson> {
    let missing: string[] = [];
    const snapshot = await this.eventually(deadlineMs, (seen) => {
      missing = unsettled(this.ctx.topology, seen);
      return missing.length === 0;
    });
    if (snapshot !== null) return this.statusOf(snapshot);
    throw new VedetteError(
      `waiting until ${this.name} is settled: after ${deadlineMs} ms\n${missing.map((line) => `  ${line}`).join("\n")}`,
    );
  }

  async failedOver(from: NodeId, deadlineMs = PATIENCE_MS): Promise<Master> {
    requireNode(this.ctx.topology, from);
    const taken = (seen: Snapshot) =>
      seen.nodes.some((each) => each.node === seen.master?.node && takesWrites(each));
    const snapshot = await this.eventually(deadlineMs, (seen) => seen.master?.node !== from && taken(seen));
    const master = snapshot?.master;
    if (master?.node) return { node: master.node, host: master.host, port: master.port };
    throw new VedetteError(
      `waiting for a failover of ${this.name} from ${from}: none after ${deadlineMs} ms`,
      {
        next: "see the findings of status() for what keeps the Sentinels from it",
      },
    );
  }

  private statusOf(snapshot: Snapshot): StatusJson {
    return statusJson(this.ctx.topology, snapshot, findings(this.ctx.topology, snapshot));
  }

  private eventually(deadlineMs: number, condition: (seen: Snapshot) => boolean): Promise<Snapshot | null> {
    const ask = async () => {
      const snapshot = await look(this.ctx);
      return condition(snapshot) ? snapshot : null;
    };
    return until(ask, { deadlineMs, everyMs: POLL_MS, clock: this.ctx.clock });
  }
}
