import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type ConnectOptions } from "../../../src/redis/connection.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

export const TLS_MASTER_NAME = "tlsmaster";
export const TLS_CLUSTER_USER = { username: "app", password: "app-secret" };
const NODE_COUNT = 3;
const SENTINEL_COUNT = 3;

/**
 * An unmanaged cluster of one master, two replicas and three Sentinels, started from plain configuration
 * files. All servers accept only TLS and have the default user disabled.
 */
export class ExternalTlsCluster {
  private readonly children = new Map<number, ChildProcess>();

  private constructor(
    readonly dir: string,
    readonly ports: number[],
    readonly sentinelPorts: number[],
  ) {}

  static async start(): Promise<ExternalTlsCluster> {
    const dir = mkdtempSync(join(tmpdir(), "vedette-tls-"));
    const base = await reserveTestPorts(NODE_COUNT + SENTINEL_COUNT);
    const ports = Array.from({ length: NODE_COUNT }, (_, i) => base + i);
    const sentinels = Array.from({ length: SENTINEL_COUNT }, (_, i) => base + NODE_COUNT + i);
    const cluster = new ExternalTlsCluster(dir, ports, sentinels);
    cluster.issueCertificates();
    for (const port of ports) cluster.spawn(port, cluster.renderNodeConfig(port), []);
    for (const port of sentinels) cluster.spawn(port, cluster.renderSentinelConfig(port), ["--sentinel"]);
    await cluster.waitForDiscovery();
    return cluster;
  }

  get tls() {
    return { ca: readFileSync(join(this.dir, "ca.crt")) };
  }

  kill(port: number): void {
    this.children.get(port)?.kill("SIGKILL");
  }

  async stop(): Promise<void> {
    const running = [...this.children.values()].filter(
      (child) => child.exitCode === null && child.signalCode === null,
    );
    await Promise.all(running.map((child) => (child.kill("SIGKILL"), once(child, "exit"))));
    rmSync(this.dir, { recursive: true, force: true });
  }

  async call(port: number, command: string, ...args: string[]): Promise<unknown> {
    const options: ConnectOptions = {
      host: "127.0.0.1",
      port,
      tls: this.tls,
      ...TLS_CLUSTER_USER,
      timeoutMs: 1_000,
    };
    const redis = await connect(options);
    try {
      return await redis.call(command, ...args);
    } finally {
      redis.close();
    }
  }

  /** Waits until every Sentinel has discovered both replicas and the other two Sentinels. */
  private async waitForDiscovery(): Promise<void> {
    const hasDiscoveredAll = async (port: number) => {
      const reply = await this.call(port, "SENTINEL", "MASTER", TLS_MASTER_NAME).catch(() => []);
      const text = (reply as string[]).join(" ");
      return (
        text.includes(`num-slaves ${NODE_COUNT - 1}`) &&
        text.includes(`num-other-sentinels ${SENTINEL_COUNT - 1}`)
      );
    };
    const isDiscoveryComplete = async () =>
      (await Promise.all(this.sentinelPorts.map(hasDiscoveredAll))).every(Boolean);
    await waitFor("the Sentinels of the TLS cluster to discover all nodes", isDiscoveryComplete, {
      timeoutMs: 30_000,
      intervalMs: 100,
    });
  }

  private issueCertificates(): void {
    const openssl = (...args: string[]) => execFileSync("openssl", args, { cwd: this.dir, stdio: "ignore" });
    const newCertArgs = [
      "req",
      "-x509",
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-days",
      "1",
    ];
    openssl(...newCertArgs, "-subj", "/CN=test CA", "-keyout", "ca.key", "-out", "ca.crt");
    const nodeCertArgs = ["-addext", "subjectAltName=IP:127.0.0.1", "-CA", "ca.crt", "-CAkey", "ca.key"];
    openssl(...newCertArgs, "-subj", "/CN=redis", ...nodeCertArgs, "-keyout", "node.key", "-out", "node.crt");
  }

  private renderCommonConfig(port: number): string[] {
    return [
      "bind 127.0.0.1",
      "port 0",
      `tls-port ${port}`,
      "tls-replication yes",
      "tls-auth-clients no",
      `tls-cert-file ${join(this.dir, "node.crt")}`,
      `tls-key-file ${join(this.dir, "node.key")}`,
      `tls-ca-cert-file ${join(this.dir, "ca.crt")}`,
      `dir ${this.dir}`,
      `logfile ${join(this.dir, `${port}.log`)}`,
      "user default off",
      `user ${TLS_CLUSTER_USER.username} on >${TLS_CLUSTER_USER.password} ~* &* +@all`,
    ];
  }

  private renderNodeConfig(port: number): string[] {
    const [master] = this.ports;
    return [
      ...this.renderCommonConfig(port),
      'save ""',
      `dbfilename ${port}.rdb`,
      `masteruser ${TLS_CLUSTER_USER.username}`,
      `masterauth ${TLS_CLUSTER_USER.password}`,
      ...(port === master ? [] : [`replicaof 127.0.0.1 ${master}`]),
    ];
  }

  private renderSentinelConfig(port: number): string[] {
    return [
      ...this.renderCommonConfig(port),
      `sentinel sentinel-user ${TLS_CLUSTER_USER.username}`,
      `sentinel sentinel-pass ${TLS_CLUSTER_USER.password}`,
      `sentinel monitor ${TLS_MASTER_NAME} 127.0.0.1 ${this.ports[0]} 2`,
      `sentinel auth-user ${TLS_MASTER_NAME} ${TLS_CLUSTER_USER.username}`,
      `sentinel auth-pass ${TLS_MASTER_NAME} ${TLS_CLUSTER_USER.password}`,
      `sentinel down-after-milliseconds ${TLS_MASTER_NAME} 1500`,
      `sentinel failover-timeout ${TLS_MASTER_NAME} 5000`,
    ];
  }

  private spawn(port: number, conf: string[], args: string[]): void {
    const file = join(this.dir, `${port}.conf`);
    writeFileSync(file, `${conf.join("\n")}\n`);
    this.children.set(port, spawn("redis-server", [file, ...args], { cwd: this.dir, stdio: "ignore" }));
  }
}
