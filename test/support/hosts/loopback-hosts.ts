import { spawn, type ChildProcess } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { tryOrNull } from "../../../src/base/errors.ts";
import { listAuxServices } from "../../../src/config/aux-services.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";
import { AGENT_KEY_FILE, LOCAL_HOST_FILE } from "../../../src/config/settings/host-settings.ts";
import { isOnLocalHost, listAllNodes, type Topology } from "../../../src/config/topology.ts";
import { createContext, type Context } from "../../../src/engine/context.ts";
import { readSecrets } from "../../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { resolvePackageFile } from "../../../src/runtimes/control-plane/package-files.ts";
import { HostGroup, listHostValues } from "../../../src/runtimes/hosts/host-group.ts";
import { createHostsRuntime } from "../../../src/runtimes/hosts/hosts-runtime.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { runVedetteAsync, type CliResult } from "../cli.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";
import { listUnitScriptArgs } from "../../../src/render/systemd/host-layout.ts";
import { copyClusterLogs } from "../runner/kept-logs.ts";

const RESTART_DELAY_MS = 200;

/** Runs a command like a systemd unit with `Restart=always` and `KillMode=mixed`. */
class SimulatedUnit {
  private child: ChildProcess | null = null;
  private restartTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly command: readonly [string, ...string[]],
    private readonly stopCommand: readonly [string, ...string[]] | null,
  ) {}

  start(): void {
    if (this.child !== null) return;
    const [file, ...args] = this.command;
    const child = spawn(file, args, { detached: true, stdio: "ignore" });
    this.child = child;
    child.once("exit", () => {
      signalGroup(child, "SIGKILL");
      if (this.child !== child) return;
      this.child = null;
      this.restartTimer = setTimeout(() => this.start(), RESTART_DELAY_MS);
    });
  }

  /** Stops the unit like `systemctl stop`, or kills all its processes without a warning. */
  async stop(mode: "graceful" | "kill"): Promise<void> {
    const { child, stopCommand } = this;
    clearTimeout(this.restartTimer);
    this.child = null;
    if (child === null) return;
    const exited = once(child, "exit");
    if (mode === "graceful" && stopCommand !== null) {
      const env = { ...process.env, MAINPID: String(child.pid) };
      await once(spawn(stopCommand[0], stopCommand.slice(1), { env, stdio: "ignore" }), "exit");
    }
    if (mode === "graceful") child.kill("SIGTERM");
    else signalGroup(child, "SIGKILL");
    await exited;
  }
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid !== undefined) tryOrNull(() => process.kill(-pid, signal));
}

/**
 * A cluster with the `hosts` runtime on this machine, without SSH or systemd. Each host is a directory and a loopback
 * address, and runs the real agent and the real unit script. Call `destroy` to stop everything.
 */
export class LoopbackHosts {
  /** The units of each host in their start order, by process ID. */
  private readonly units = new Map<string, Map<string, SimulatedUnit>>();
  private readonly key = randomBytes(32).toString("hex");

  private constructor(
    readonly dir: string,
    public names: readonly string[],
    private readonly settings: Record<string, unknown>,
  ) {}

  /**
   * Creates the hosts `a`, `b` and `c` and starts their units. The cluster starts with `vedette up`.
   * @param yaml additional keys of `vedette.yaml`; `PORT0` to `PORT9` are replaced with free ports
   */
  static async create(yaml = ""): Promise<LoopbackHosts> {
    const dir = mkdtempSync(join(process.env["TEST_CLUSTERS_IN"] ?? tmpdir(), "vedette-hosts-"));
    const port = await reserveTestPorts(13);
    const given = (parse(yaml.replaceAll(/PORT(\d)/g, (_, n) => String(port + 3 + Number(n)))) ??
      {}) as Record<string, object>;
    const names = ["a", "b", "c"];
    const hosts = new LoopbackHosts(dir, names, {
      name: "shop",
      hosts: names.map((name, index) => ({ ssh: name, address: `127.0.0.${index + 2}` })),
      agentPort: port + 2,
      monitoring: "off",
      console: "off",
      ...given,
      redis: { port, ...given["redis"] },
      sentinel: {
        port: port + 1,
        periods: { info: "500ms", publish: "500ms", tilt: "5s" },
        ...given["sentinel"],
      },
    });
    for (const name of names) hosts.install(name);
    await Promise.all(names.map((name) => hosts.boot(name)));
    return hosts;
  }

  getHostDir(name: string): string {
    return join(this.dir, name);
  }

  getTopology(name: string): Topology {
    return loadTopology(null, this.getHostDir(name)).topology;
  }

  /** Returns a context like that of a command on the host, with the host's current secrets. */
  openContext(name: string, excludedHosts: readonly string[] = []): Context {
    const topology = this.getTopology(name);
    const secrets = readSecrets(topology);
    return createContext(topology, createHostsRuntime(topology, secrets, excludedHosts), secrets);
  }

  /** Runs a `vedette` command on a host. */
  run(name: string, ...args: string[]): Promise<CliResult> {
    return runVedetteAsync(this.getHostDir(name), ...args);
  }

  /** Starts a host's units, and waits until its agent replies. */
  async boot(name: string): Promise<void> {
    for (const unit of this.getUnits(name).values()) unit.start();
    const group = new HostGroup(this.getTopology(name));
    const isReady = async () =>
      listHostValues(await group.observe((api) => api.nodes.inspect(), [group.local])).length > 0;
    await waitFor(`the agent of host ${name} to start`, isReady, { timeoutMs: 30_000, intervalMs: 100 });
  }

  /** Stops a host's units in order, like a shutdown. */
  async shutDown(name: string): Promise<void> {
    for (const unit of [...this.getUnits(name).values()].toReversed()) await unit.stop("graceful");
  }

  /** Kills all of a host's processes, or only the given ones, which then stay down until `boot`. */
  async kill(name: string, ...ids: string[]): Promise<void> {
    const units = [...this.getUnits(name)].filter(([id]) => ids.length === 0 || ids.includes(id));
    await Promise.all(units.map(([, unit]) => unit.stop("kill")));
  }

  /** Kills a node's process with SIGKILL. Its unit keeps running, and starts it again. */
  async crash(node: string): Promise<void> {
    const processes = await this.openContext(this.names[0] ?? "").runtime.nodes.inspect();
    const pid = processes.find((each) => each.node === node)?.pid ?? null;
    if (pid === null) throw new Error(`${node} is not running`);
    process.kill(pid, "SIGKILL");
  }

  /** Kills a host, deletes its state and data, and installs it again. */
  async wipe(name: string): Promise<void> {
    await this.kill(name);
    await removeTree(this.getHostDir(name));
    this.install(name);
  }

  /**
   * Deploys a new `hosts` list, as a workstation does before it runs `vedette up`. Kills the hosts that it omits,
   * installs the new ones, and restarts every agent.
   */
  async setHosts(hosts: readonly { ssh: string; address: string; witness?: boolean }[]): Promise<void> {
    const names = hosts.map(({ ssh }) => ssh);
    for (const name of this.names) await this.kill(name, ...(names.includes(name) ? ["agent"] : []));
    this.names = names;
    this.settings["hosts"] = hosts;
    for (const name of names) this.install(name);
    await Promise.all(names.map((name) => this.boot(name)));
  }

  async destroy(): Promise<void> {
    await Promise.all(this.names.map((name) => this.kill(name)));
    await copyClusterLogs(this.dir);
    await removeTree(this.dir);
  }

  private getUnits(name: string): Map<string, SimulatedUnit> {
    const units = this.units.get(name);
    if (units === undefined) throw new Error(`there is no host ${name}`);
    return units;
  }

  private install(name: string): void {
    const dir = this.getHostDir(name);
    mkdirSync(dir, { mode: 0o700, recursive: true });
    const backup = {
      dir: join(dir, "backups"),
      schedule: "off",
      ...(this.settings["backup"] as object | undefined),
    };
    writeFileSync(
      join(dir, "vedette.yaml"),
      stringify({ ...this.settings, stateDir: join(dir, "state"), backup }),
    );
    writeFileSync(join(dir, LOCAL_HOST_FILE), `${name}\n`);
    writeFileSync(join(dir, AGENT_KEY_FILE), `${this.key}\n`);
    const topology = this.getTopology(name);
    const script = resolvePackageFile("assets/systemd-unit.sh");
    const createUnit = (id: string) =>
      [
        id,
        new SimulatedUnit(
          ["sh", script, "run", ...listUnitScriptArgs(topology, id)],
          ["sh", script, "stop", ...listUnitScriptArgs(topology, id)],
        ),
      ] as const;
    // The data node is last, so that it stops first.
    const ids = [...listAuxServices(topology), ...listAllNodes(topology).toReversed()]
      .filter((each) => isOnLocalHost(topology, each))
      .map(({ id }) => id);
    const agent = new SimulatedUnit(
      [process.execPath, resolvePackageFile("dist/agent.js"), "-f", join(dir, "vedette.yaml")],
      null,
    );
    // Keep the existing units, which may be running.
    const existing = this.units.get(name) ?? [];
    this.units.set(name, new Map([["agent", agent], ...["supervisor", ...ids].map(createUnit), ...existing]));
  }
}
