import { createContext } from "../../../src/engine/context.ts";
import { readSecrets } from "../../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import type { ClusterStore } from "../../../src/state/cluster-store.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import type { Credentials } from "../../workload/cluster-access.ts";
import { killProcesses, ProcessCluster } from "./process-cluster.ts";

/** A cluster with the local runtime. */
export class LocalCluster extends ProcessCluster {
  private constructor(private readonly live: LiveCluster) {
    super(live.dir, [live.topology]);
  }

  /** @param yaml its `redis` and `sentinel` keys must be flow mappings without ports */
  static async create(yaml: string): Promise<LocalCluster> {
    const withPorts = yaml
      .replace("redis: {", "$& port: BASE, replicas: 2,")
      .replace("sentinel: {", "$& port: SENTINELS,");
    return new LocalCluster(await LiveCluster.create(withPorts));
  }

  get store(): ClusterStore {
    return this.live.runtime.store;
  }

  async start(): Promise<void> {
    await this.live.up({ supervisor: true });
  }

  getCredentials(user: "application" | "operator"): Credentials {
    const { topology, ctx, runtime } = this.live;
    return topology.security.auth === "off"
      ? ctx.access
      : createContext(topology, runtime, readSecrets(topology), () => {}).getAccess(user);
  }

  killSupervisor(): Promise<void> {
    return killProcesses(this.dir, "supervisor.js");
  }

  crashHost(): Promise<void> {
    return killProcesses(this.dir);
  }

  /** Only `vedette up` starts a local cluster. */
  async bootHost(): Promise<void> {}

  protected async detach(): Promise<void> {
    this.live.disconnect();
  }
}
