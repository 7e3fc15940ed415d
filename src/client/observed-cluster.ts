import { pollUntil } from "../base/clock.ts";
import { VedetteError } from "../base/errors.ts";
import { isWritableMaster } from "../cluster/cluster-view.ts";
import { listConvergenceIssues } from "../cluster/availability/convergence.ts";
import { evaluateFindings } from "../cluster/evaluate-findings.ts";
import type { Address, Snapshot } from "../cluster/snapshot.ts";
import { toStatusJson, type StatusJson } from "../cluster/status/status-json.ts";
import { listAllNodes, createNatMap, type NodeId } from "../config/topology.ts";
import { requireNode, type Context, createContext } from "../engine/context.ts";
import { observeCluster, requireMaster } from "../engine/observe-cluster.ts";
import { probeAvailability } from "../engine/probe-availability.ts";
import { readSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { loadTopologyWithRuntime, openRuntime } from "../terminal/open-runtime.ts";
import type { Cluster, Master } from "./cluster-api.ts";
import { createClientOptions, type ClientOptions } from "./connector/sentinel-connector.ts";

/** The default timeout of `settled` and `failedOver`. */
const DEFAULT_WAIT_TIMEOUT_MS = 60_000;
const POLL_INTERVAL_MS = 50;

/** A read-only `Cluster` that gets its information by querying the Sentinels and Redis nodes. */
export class ObservedCluster implements Cluster {
  constructor(readonly ctx: Context) {}

  get name(): string {
    return this.ctx.topology.name;
  }

  get sentinels(): readonly Address[] {
    return this.ctx.topology.sentinel.nodes.map(({ connectAddress }) => connectAddress);
  }

  get nodes(): readonly NodeId[] {
    return listAllNodes(this.ctx.topology).map((node) => node.id);
  }

  clientOptions(): ClientOptions {
    const { name, sentinels } = this;
    // Sentinels report container addresses, which are unreachable on macOS and with a rootless container
    // engine.
    const natMap = createNatMap(this.ctx.topology);
    return createClientOptions({ name, sentinels, natMap }, this.ctx.getAccess("application"));
  }

  async master(): Promise<Master> {
    const { id, host, port } = await requireMaster(this.ctx, "finding the master");
    return { node: id, host, port };
  }

  async status(): Promise<StatusJson> {
    return this.toStatusJson(await observeCluster(this.ctx));
  }

  async settled(timeoutMs = DEFAULT_WAIT_TIMEOUT_MS): Promise<StatusJson> {
    let missing: string[] = [];
    const snapshot = await this.waitForSnapshot(timeoutMs, (observed) => {
      missing = listConvergenceIssues(this.ctx.topology, observed);
      return missing.length === 0;
    });
    if (snapshot !== null) return this.toStatusJson(snapshot);
    throw new VedetteError(
      `waiting for ${this.name} to become healthy: timed out after ${timeoutMs} ms\n${missing.map((line) => `  ${line}`).join("\n")}`,
      { code: "TIMEOUT" },
    );
  }

  async failedOver(from: NodeId, timeoutMs = DEFAULT_WAIT_TIMEOUT_MS): Promise<Master> {
    requireNode(this.ctx.topology, from);
    const isMasterWritable = (observed: Snapshot) =>
      observed.nodes.some((status) => status.node === observed.master?.node && isWritableMaster(status));
    const snapshot = await this.waitForSnapshot(
      timeoutMs,
      (observed) => observed.master?.node !== from && isMasterWritable(observed),
    );
    const master = snapshot?.master;
    if (master?.node) return { node: master.node, host: master.host, port: master.port };
    throw new VedetteError(
      `waiting for a failover of ${this.name} from ${from}: timed out after ${timeoutMs} ms`,
      {
        code: "TIMEOUT",
        next: "check the findings in status() to see why the Sentinels have not failed over",
      },
    );
  }

  private async toStatusJson(snapshot: Snapshot): Promise<StatusJson> {
    const { topology } = this.ctx;
    const availability = await probeAvailability(this.ctx, snapshot);
    return toStatusJson(topology, snapshot, evaluateFindings(topology, snapshot), availability);
  }

  private waitForSnapshot(
    timeoutMs: number,
    condition: (observed: Snapshot) => boolean,
  ): Promise<Snapshot | null> {
    const check = async () => {
      const snapshot = await observeCluster(this.ctx);
      return condition(snapshot) ? snapshot : null;
    };
    return pollUntil(check, { timeoutMs, intervalMs: POLL_INTERVAL_MS, clock: this.ctx.clock });
  }
}

/**
 * Returns a read-only handle to the cluster that a configuration file describes. Without `file`, it uses
 * `vedette.yaml` in the working directory, or else the default topology.
 */
export function openCluster(file: string | null = null): Cluster {
  const { topology } = loadTopologyWithRuntime(file, undefined, () => {});
  const secrets = readSecrets(topology);
  return new ObservedCluster(
    createContext(
      topology,
      openRuntime(topology, secrets, () => {}),
      secrets,
    ),
  );
}
