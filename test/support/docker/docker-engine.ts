import { execFile, execFileSync, spawn, type ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { pollUntil } from "../../../src/base/clock.ts";
import { listEnginePids, killPids, recordEngineOwner, acquireOrphanedEngines } from "./docker-orphans.ts";
import { waitFor } from "../wait-timeout.ts";

const REQUIRED_BINARIES = ["dockerd", "docker", "docker-compose", "containerd"];
/** The address range that contains the subnets of all test clusters. */
const TEST_NETWORKS = "172.31.0.0/16";

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 30_000;

/** Returns the reason why a test Docker daemon cannot start on this host, or null if it can. */
export function findDockerBlocker(): string | null {
  if (process.platform !== "linux" || process.getuid?.() !== 0)
    return "a dedicated Docker engine requires Linux and root";
  const missing = REQUIRED_BINARIES.filter((binary) => !isInstalled(binary));
  return missing.length === 0
    ? null
    : `${missing.join(", ")} not found: run apt-get install docker.io docker-compose`;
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
 * An isolated Docker daemon for tests. Its socket, images, containers and networks are in one directory,
 * which `stop` deletes.
 *
 * The daemon does not manage iptables, so it cannot disturb another Docker daemon on the host. docker-proxy
 * serves the published ports.
 */
export class DockerEngine {
  private constructor(
    readonly dir: string,
    private process: ChildProcess,
  ) {}

  static async start(): Promise<DockerEngine> {
    for (const orphan of acquireOrphanedEngines()) await DockerEngine.cleanUpOrphan(orphan);
    const dir = mkdtempSync(join(tmpdir(), "vdk-")); // keep it short: socket paths are limited to 107 characters
    recordEngineOwner(dir);
    const engine = new DockerEngine(dir, spawnDaemon(dir));
    updateForwardRule("-I");
    await engine.waitUntilReady();
    return engine;
  }

  /**
   * Cleans up a daemon left behind by a killed test run. Only that daemon knows its networks, so it is
   * restarted to remove them.
   */
  private static async cleanUpOrphan(dir: string): Promise<void> {
    killPids(listEnginePids(dir));
    // allow-poll: a best-effort cleanup, which continues with the processes that remain
    await pollUntil(async () => listEnginePids(dir).length === 0, { timeoutMs: STOP_TIMEOUT_MS });
    const engine = new DockerEngine(dir, respawnDaemon(dir));
    try {
      await engine.waitUntilReady();
    } catch {
      return; // `DockerEngine.waitUntilReady` has deleted the directory; the cause does not affect a new daemon
    }
    await engine.stop();
  }

  private async waitUntilReady(): Promise<void> {
    await waitFor("dockerd to start", () => this.isResponding(), {
      timeoutMs: START_TIMEOUT_MS,
      intervalMs: 50,
      describeState: () => readFileSync(join(this.dir, "log"), "utf8").split("\n").slice(-20).join("\n"),
    });
  }

  get socket(): string {
    return join(this.dir, "sock");
  }

  /** The environment variables that make `docker`, Compose and Vedette use this daemon. */
  get env(): Record<string, string> {
    return { DOCKER_HOST: `unix://${this.socket}`, DOCKER_CONFIG: join(this.dir, "config") };
  }

  async docker(...args: string[]): Promise<string> {
    const options = { env: { ...process.env, ...this.env }, maxBuffer: 10_000_000 };
    return (await promisify(execFile)("docker", args, options)).stdout.trim();
  }

  async compose(cwd: string, ...args: string[]): Promise<string> {
    const options = { cwd, env: { ...process.env, ...this.env }, maxBuffer: 10_000_000 };
    const run = async () => (await promisify(execFile)("docker-compose", args, options)).stdout.trim();
    try {
      return await run();
    } catch (error) {
      // Docker sometimes counts the endpoints of removed containers until it restarts (moby/moby#43286).
      if (!String(error).includes("has active endpoints") || (await this.docker("ps", "-aq")) !== "")
        throw error;
      await this.terminate();
      this.process = respawnDaemon(this.dir);
      await this.waitUntilReady();
      return run();
    }
  }

  /** Removes all containers, stops the daemon and deletes its directory. */
  async stop(): Promise<void> {
    if (!existsSync(this.dir)) return; // a second call would delete another daemon's FORWARD rule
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

  /**
   * Simulates a power failure and reboot: kills the daemon and all containers at once, then starts only the
   * daemon.
   */
  async reboot(): Promise<void> {
    const ids = (await this.docker("ps", "-q")).split("\n");
    const pids = (await this.docker("inspect", "-f", "{{.State.Pid}}", ...ids)).split("\n").map(Number);
    this.signalAll("SIGKILL");
    killPids([...pids, ...listEnginePids(this.dir)]);
    await waitFor("dockerd to exit", async () => this.hasExited(), {
      timeoutMs: STOP_TIMEOUT_MS,
      intervalMs: 20,
    });
    this.process = respawnDaemon(this.dir);
    await this.waitUntilReady();
  }

  private async terminate(): Promise<void> {
    this.signalAll("SIGTERM");
    // allow-poll: a daemon that does not stop in time is killed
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
      // The process group has already exited.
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

/**
 * Restarts the daemon after it was killed, first removing the stale mounts, PID file and exec directory that
 * would block it.
 */
function respawnDaemon(dir: string): ChildProcess {
  for (const mount of listMountsUnder(dir)) execFileSync("umount", ["-l", mount], { stdio: "ignore" });
  rmSync(join(dir, "pid"), { force: true });
  rmSync(join(dir, "exec"), { recursive: true, force: true });
  return spawnDaemon(dir);
}

/**
 * Inserts (`-I`) or deletes (`-D`) the iptables rule that allows traffic between the test subnets. Another
 * Docker daemon on the host may have set the FORWARD chain to drop all unknown traffic.
 */
function updateForwardRule(action: "-I" | "-D"): void {
  const rule = ["-s", TEST_NETWORKS, "-d", TEST_NETWORKS, "-j", "ACCEPT"];
  try {
    execFileSync("iptables", [action, "FORWARD", ...rule], { stdio: "ignore" });
  } catch {
    // Without iptables, no traffic is blocked either.
  }
}

function listMountsUnder(dir: string): string[] {
  const lines = readFileSync("/proc/mounts", "utf8").split("\n");
  const mounts = lines.map((line) => line.split(" ")[1] ?? "").filter((mount) => mount.startsWith(`${dir}/`));
  return mounts.toReversed();
}
