import { execFile, execFileSync, spawn, type ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { pollUntil } from "../../src/clock.ts";
import { listEnginePids, killPids, recordEngineOwner, acquireOrphanedEngines } from "./docker-orphans.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

const REQUIRED_BINARIES = ["dockerd", "docker", "docker-compose", "containerd"];
/** The subnets of test clusters are within. */
const TEST_NETWORKS = "172.31.0.0/16";

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 30_000;

/** Why no Docker engine can be started here, or null. */
export function findDockerBlocker(): string | null {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    return "an engine of its own needs Linux and root";
  const missing = REQUIRED_BINARIES.filter((binary) => !isInstalled(binary));
  return missing.length === 0
    ? null
    : `${missing.join(", ")} not found: apt-get install docker.io docker-compose`;
}

function isInstalled(binary: string): boolean {
  try {
    execFileSync("sh", ["-c", `command -v ${binary}`], { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

/**
 * A Docker engine of its own: socket, images, containers and networks in one directory, which `stop` deletes. It leaves
 * the firewall alone, so that it disturbs no engine that this machine has; published ports are served by docker-proxy.
 */
export class DockerEngine {
  private constructor(
    readonly dir: string,
    private process: ChildProcess,
  ) {}

  static async start(): Promise<DockerEngine> {
    for (const orphan of acquireOrphanedEngines()) await DockerEngine.cleanUpOrphan(orphan);
    const dir = mkdtempSync(join(tmpdir(), "vdk-")); // short: a socket's path may have 107 characters
    recordEngineOwner(dir);
    const engine = new DockerEngine(dir, spawnDaemon(dir));
    updateForwardRule("-I");
    await engine.waitUntilReady();
    return engine;
  }

  /** Ends what a killed test run left. Only its engine knows its networks: it is started again, to remove them. */
  private static async cleanUpOrphan(dir: string): Promise<void> {
    killPids(listEnginePids(dir));
    await pollUntil(async () => listEnginePids(dir).length === 0, { timeoutMs: STOP_TIMEOUT_MS });
    const engine = new DockerEngine(dir, respawnDaemon(dir));
    try {
      await engine.waitUntilReady();
    } catch {
      return; // `ready` has deleted it; a new engine does not need to know why the old one was broken
    }
    await engine.stop();
  }

  private async waitUntilReady(): Promise<void> {
    if (await pollUntil(() => this.isResponding(), { timeoutMs: START_TIMEOUT_MS, intervalMs: 50 })) return;
    const logTail = readFileSync(join(this.dir, "log"), "utf8").split("\n").slice(-20).join("\n");
    await this.stop();
    throw new WaitTimeoutError(`dockerd did not come up:\n${logTail}`);
  }

  get socket(): string {
    return join(this.dir, "sock");
  }

  /** The environment variables that make `docker`, Compose and Vedette use this engine. */
  get env(): Record<string, string> {
    return { DOCKER_HOST: `unix://${this.socket}`, DOCKER_CONFIG: join(this.dir, "config") };
  }

  async docker(...args: string[]): Promise<string> {
    const options = { env: { ...process.env, ...this.env }, maxBuffer: 10_000_000 };
    return (await promisify(execFile)("docker", args, options)).stdout.trim();
  }

  async compose(cwd: string, ...args: string[]): Promise<string> {
    const options = { cwd, env: { ...process.env, ...this.env }, maxBuffer: 10_000_000 };
    return (await promisify(execFile)("docker-compose", args, options)).stdout.trim();
  }

  /** Ends all containers and the engine, and deletes everything. */
  async stop(): Promise<void> {
    if (!existsSync(this.dir)) return; // a second time would take away the forwarding of another engine
    if (await this.isResponding()) {
      const ids = (await this.docker("ps", "-aq")).split("\n").filter((id) => id !== "");
      if (ids.length > 0) await this.docker("rm", "-f", ...ids);
      await this.docker("network", "prune", "-f");
    }
    await this.terminate();
    killPids(listEnginePids(this.dir));
    updateForwardRule("-D");
    for (const mount of listMountsUnder(this.dir)) execFileSync("umount", ["-l", mount], { stdio: "ignore" });
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** As a machine that goes down without a word and comes back: every process at once, then the engine alone. */
  async reboot(): Promise<void> {
    const ids = (await this.docker("ps", "-q")).split("\n");
    const pids = (await this.docker("inspect", "-f", "{{.State.Pid}}", ...ids)).split("\n").map(Number);
    this.signalAll("SIGKILL");
    killPids([...pids, ...listEnginePids(this.dir)]);
    await pollUntil(async () => this.hasExited(), { timeoutMs: STOP_TIMEOUT_MS, intervalMs: 20 });
    this.process = respawnDaemon(this.dir);
    await this.waitUntilReady();
  }

  private async terminate(): Promise<void> {
    this.signalAll("SIGTERM");
    if (
      (await pollUntil(async () => this.hasExited(), { timeoutMs: STOP_TIMEOUT_MS, intervalMs: 50 })) === null
    )
      this.signalAll("SIGKILL");
  }

  private hasExited(): boolean {
    return this.process.exitCode !== null || this.process.signalCode !== null;
  }

  private signalAll(signal: NodeJS.Signals): void {
    try {
      process.kill(-(this.process.pid ?? NaN), signal);
    } catch {
      // it has ended
    }
  }

  private isResponding(): Promise<boolean> {
    return new Promise((resolve) => {
      const ping = request({ socketPath: this.socket, path: "/_ping", timeout: 2_000 }, (response) => {
        response.resume();
        resolve(response.statusCode === 200);
      });
      ping.once("timeout", () => ping.destroy());
      ping.once("error", () => resolve(false));
      ping.end();
    });
  }
}

function spawnDaemon(dir: string): ChildProcess {
  const log = openSync(join(dir, "log"), "a");
  const args = ["--host", `unix://${dir}/sock`, "--data-root", `${dir}/data`, "--exec-root", `${dir}/exec`];
  args.push("--pidfile", `${dir}/pid`, "--iptables=false", "--ip6tables=false", "--bridge=none");
  return spawn("dockerd", args, { stdio: ["ignore", log, log], detached: true });
}

/** After an end without a word: what it would have tidied up is in the way. */
function respawnDaemon(dir: string): ChildProcess {
  for (const mount of listMountsUnder(dir)) execFileSync("umount", ["-l", mount], { stdio: "ignore" });
  rmSync(join(dir, "pid"), { force: true });
  rmSync(join(dir, "exec"), { recursive: true, force: true });
  return spawnDaemon(dir);
}

/**
 * Lets containers of the tests' subnets speak with each other (`-I`), or no longer (`-D`): another engine of this
 * machine may have forbidden everything that it does not know.
 */
function updateForwardRule(action: "-I" | "-D"): void {
  const rule = ["-s", TEST_NETWORKS, "-d", TEST_NETWORKS, "-j", "ACCEPT"];
  try {
    execFileSync("iptables", [action, "FORWARD", ...rule], { stdio: "ignore" });
  } catch {
    // no iptables: then nothing is forbidden either
  }
}

function listMountsUnder(dir: string): string[] {
  const lines = readFileSync("/proc/mounts", "utf8").split("\n");
  const mounts = lines.map((line) => line.split(" ")[1] ?? "").filter((mount) => mount.startsWith(`${dir}/`));
  return mounts.toReversed();
}
