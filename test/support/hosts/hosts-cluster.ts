import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { pollUntil } from "../../../src/base/clock.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";
import { getHostNodeId } from "../../../src/config/settings/host-settings.ts";
import { findNode, type NodeId, type Topology } from "../../../src/config/topology.ts";
import type { LostWrites } from "../../../src/state/lost-writes-store.ts";
import { runVedetteAsync, type CliResult } from "../cli.ts";
import {
  HOST_NAMES,
  requireSuccess,
  restoreHosts,
  runOnHost,
  runScriptOnHost,
  SSH_CONFIG,
} from "./test-hosts.ts";
import { waitFor } from "../wait-timeout.ts";
import { copyClusterLogs } from "../runner/kept-logs.ts";
import { withoutDefaultBackups } from "../recovery/backup-yaml.ts";

/** A test cluster on the hosts in `TEST_HOSTS`. This machine is its workstation. */
export class HostsCluster {
  readonly dir = mkdtempSync(join(tmpdir(), "vedette-workstation-"));
  readonly file = join(this.dir, "vedette.yaml");
  /** The lost writes that `waitUntilHealthy` found and deleted. */
  readonly lostWrites: { id: string; commands: number | null; cause: string }[] = [];

  constructor(readonly name = "test") {}

  /**
   * Repairs the faults and deletes the cluster that an aborted run may have left, and then runs `vedette up`.
   * @param yaml see `configure`
   */
  async create(yaml = ""): Promise<void> {
    this.configure(yaml);
    await restoreHosts(this.hosts);
    await this.clean(); // fails if there is no cluster
    await this.vedette("up", "--yes");
  }

  /** Repairs all faults, and deletes the cluster from the hosts. */
  async destroy(): Promise<void> {
    await restoreHosts(this.hosts);
    const { out, err } = await this.run("logs", "-n", "2000");
    writeFileSync(join(this.dir, "hosts.log"), out + err);
    await copyClusterLogs(this.dir);
    if (!(await this.clean())) await this.vedette("clean", "--yes"); // throws with the output
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** Deletes the cluster, even if a test has left a file that lacks its protections. Returns true on success. */
  private async clean(): Promise<boolean> {
    const { code, err } = await this.run("clean", "--yes");
    if (!err.includes("was started with another configuration")) return code === 0;
    await Promise.all(
      this.hosts.map((host) => runScriptOnHost(host, `rm -f /etc/vedette/${this.name}/vedette.yaml`)),
    );
    return (await this.run("clean", "--yes")).code === 0;
  }

  /**
   * Writes the workstation's `vedette.yaml`.
   * @param yaml additional keys, which may replace `hosts`; monitoring and the console are off unless it enables them
   */
  configure(yaml = ""): void {
    const defaults = { hosts: HOST_NAMES, sshConfig: SSH_CONFIG, monitoring: "off", console: "off" };
    writeFileSync(
      this.file,
      withoutDefaultBackups(stringify({ name: this.name, ...defaults, ...(parse(yaml) as object | null) })),
    );
  }

  get topology(): Topology {
    return loadTopology(this.file, this.dir).topology;
  }

  get hosts(): string[] {
    return this.topology.hosts.map(({ name }) => name);
  }

  /** The host on which the helpers run their commands. */
  get firstHost(): string {
    return this.hosts[0] ?? "";
  }

  /** Returns the ID of a host's data node. */
  getNode(host: string): NodeId {
    return getHostNodeId("redis", host);
  }

  /** Runs a command on the workstation, and returns its result even if it fails. */
  run(...args: string[]): Promise<CliResult> {
    return runVedetteAsync(this.dir, ...args);
  }

  /** Runs a command on the workstation, and returns its trimmed stdout. Throws if it fails. */
  async vedette(...args: string[]): Promise<string> {
    return requireSuccess(`vedette ${args.join(" ")}`, await this.run(...args));
  }

  /** Returns the options that let the workstation's file undo the changes up to the deployed revision. */
  async allowUndo(host = this.firstHost): Promise<string[]> {
    const text = await runScriptOnHost(host, `cat /etc/vedette/${this.name}/revision.json`);
    return ["--overwrite-revision", String((JSON.parse(text) as { revision: number }).revision)];
  }

  /** Runs a command on a host through its launcher, and returns the result even if it fails. */
  runOn(host: string, ...args: string[]): Promise<CliResult> {
    return runOnHost(host, `/usr/local/bin/vedette-${this.name}`, ...args);
  }

  /** Runs a command on a host through its launcher, and returns its trimmed stdout. Throws if it fails. */
  async vedetteOn(host: string, ...args: string[]): Promise<string> {
    return requireSuccess(`vedette ${args.join(" ")} on ${host}`, await this.runOn(host, ...args));
  }

  /** Returns the host of the master, as seen from the host `observer`. Throws if there is no master. */
  async getMasterHost(observer = this.firstHost): Promise<string> {
    const { out, err } = await this.runOn(observer, "status", "--json");
    const { master } = JSON.parse(out || "{}") as { master?: { node: NodeId } | null };
    const host = findNode(this.topology, master?.node ?? "")?.hostName;
    if (host === undefined) throw new Error(`${observer} reports no master:\n${out}${err}`);
    return host;
  }

  /**
   * Waits until `vedette health` succeeds. Lost writes keep a cluster unhealthy until an operator handles them, so
   * this moves them to `lostWrites`.
   *
   * @throws {WaitTimeoutError} with the output of `vedette status`
   */
  async waitUntilHealthy(timeoutMs = 120_000): Promise<void> {
    const observer = this.firstHost;
    const isHealthy = async () => {
      if ((await this.runOn(observer, "health")).code !== 0) return false;
      const { out } = await this.runOn(observer, "history", "--incidents");
      if (out.includes("lost-writes")) await this.collectLostWrites();
      return true;
    };
    const describeState = async () => {
      const { out, err } = await this.runOn(observer, "status");
      return out + err;
    };
    await waitFor("the cluster to be healthy", isHealthy, { timeoutMs, intervalMs: 500, describeState });
  }

  /**
   * Returns whether `vedette lost-writes` accounts for `count` lost writes within a minute. An unknown answer
   * or an incomplete count accounts for any number.
   *
   * @param firstIndex the number of earlier reports in `lostWrites`, which do not count
   */
  async hasReportedLostWrites(count: number, firstIndex: number): Promise<boolean> {
    const isReported = () =>
      this.lostWrites.slice(firstIndex).reduce((sum, { commands }) => sum + (commands ?? Infinity), 0) >=
      count;
    const poll = async () => isReported() || this.collectLostWrites().then(isReported);
    // allow-poll: the caller asserts the result, with the cluster's details
    return (await pollUntil(poll, { timeoutMs: 60_000, intervalMs: 1_000 })) !== null;
  }

  /** Moves the reports of `vedette lost-writes` to `lostWrites`. Skips those that cannot be read or deleted yet. */
  async collectLostWrites(): Promise<void> {
    const observer = this.firstHost;
    const { out } = await this.runOn(observer, "lost-writes", "--json");
    const { failovers = [], lostWrites = [] } = JSON.parse(out || "{}") as {
      failovers?: { id: string; answer: string; reason: string }[];
      lostWrites?: LostWrites[];
    };
    const reports = [
      ...lostWrites.map(({ id, commands, incompleteReason, cause }) => ({
        id,
        commands: incompleteReason === null ? commands : null,
        cause,
      })),
      ...failovers
        .filter(({ answer, reason }) => answer === "unknown" && !reason.includes("not been checked"))
        .map(({ id, reason }) => ({ id, commands: null, cause: reason })),
    ];
    for (const report of reports.filter(({ id }) => !this.lostWrites.some((each) => each.id === id))) {
      const { code } = await this.runOn(
        observer,
        "acknowledge",
        report.id,
        "--reason",
        "test",
        "--delete",
        "--yes",
      );
      if (code === 0) this.lostWrites.push(report);
    }
  }
}

/** Lists every provisioned file with its inode and modification time, and every unit with its process. */
export function readProvisionedState(): Promise<string[]> {
  const script = `find /etc/vedette /opt/vedette /usr/local/bin /etc/systemd/system -type f -printf '%p %i %T@\\n' 2>/dev/null | sort
    ls /var/lib/vedette 2>/dev/null || true
    systemctl show --property Id,MainPID 'vedette-*' | grep . | paste - - | sort`;
  return Promise.all(HOST_NAMES.map((host) => runScriptOnHost(host, script)));
}
