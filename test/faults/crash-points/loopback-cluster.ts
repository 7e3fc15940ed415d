import type { Context } from "../../../src/engine/context.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { requireSuccess } from "../../support/hosts/test-hosts.ts";
import type { Credentials } from "../../workload/cluster-access.ts";
import { ProcessCluster } from "./process-cluster.ts";

/** The host of the commands and of the first master. */
const HOST = "a";

const listTopologies = (hosts: LoopbackHosts) => hosts.names.map((name) => hosts.getTopology(name));

/** A cluster with the hosts runtime. Its three hosts have real agents, but neither SSH nor systemd. */
export class LoopbackCluster extends ProcessCluster {
  private context: Context | undefined;

  private constructor(private readonly hosts: LoopbackHosts) {
    super(hosts.getHostDir(HOST), listTopologies(hosts), hosts.dir);
  }

  static async create(yaml: string): Promise<LoopbackCluster> {
    // TLS handshakes would use most of the CPU time. The overlapping faults cover TLS.
    return new LoopbackCluster(await LoopbackHosts.create(`${yaml}security: { tls: off }\n`));
  }

  async start(): Promise<void> {
    requireSuccess("vedette up", await this.run(["up", "--yes"]));
  }

  /** Destroys the last host, and deploys a new one at another address. It joins with the next `vedette up`. */
  async replaceLastHost(): Promise<void> {
    const remaining = this.topology.hosts.slice(0, -1).map(({ ssh, address }) => ({ ssh, address }));
    await this.hosts.setHosts([...remaining, { ssh: "d", address: "127.0.0.5" }]);
    this.topologies = listTopologies(this.hosts);
  }

  /** Does not follow a password rotation. */
  getCredentials(user: "application" | "operator"): Credentials {
    this.context ??= this.hosts.openContext(HOST);
    return this.context.getAccess(user);
  }

  async killSupervisor(): Promise<void> {
    await this.hosts.kill(HOST, "supervisor");
    await this.bootHost();
  }

  crashHost(): Promise<void> {
    return this.hosts.kill(HOST);
  }

  bootHost(): Promise<void> {
    return this.hosts.boot(HOST);
  }

  protected async detach(): Promise<void> {
    await Promise.all(this.hosts.names.map((name) => this.hosts.kill(name)));
  }
}
