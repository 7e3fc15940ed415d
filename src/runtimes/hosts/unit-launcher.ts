import { existsSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { pollUntil } from "../../base/clock.ts";
import { syncToDisk } from "../../base/disk-sync.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { findNode, type NodeId, type Topology } from "../../config/topology.ts";
import { runsAsServerUser } from "../../config/server-user.ts";
import { replaceFileIfChanged } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { readStandaloneScript } from "../control-plane/package-files.ts";
import type { GetAccess } from "../local/server-access.ts";
import { installLaunchFile } from "../local/start-files.ts";
import type { ProcessLauncher, StartScriptSpec } from "../local/process-launcher.ts";

/** How long a unit may take to start its process, in ms. An idle unit looks for its launch file every second. */
const LAUNCH_TIMEOUT_MS = 5_000;

/**
 * Starts and stops processes through their systemd units, without privileges. Each unit runs
 * assets/systemd-unit.sh, which executes the process's launch file whenever that file exists.
 */
export class UnitLauncher implements ProcessLauncher {
  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
    private readonly getAccess: GetAccess,
  ) {}

  async launch({ id, script, dir, env = {} }: StartScriptSpec): Promise<number | null> {
    const isDataNode = findNode(this.topology, id)?.kind === "redis";
    this.writeLaunchFile(
      id,
      ["sh", ...(isDataNode ? [this.installNodeRunner(), dir, "serve"] : script)],
      dir,
      env,
    );
    const getPid = async () => (await this.getAccess(id).processes.inspect(id)).pid;
    return pollUntil(getPid, { timeoutMs: LAUNCH_TIMEOUT_MS, stretches: true, intervalMs: 10 });
  }

  /** Makes the unit of `id` run a command, now and after every exit or reboot. Does not affect a running process. */
  writeLaunchFile(id: string, command: readonly string[], dir: string, env: Record<string, string>): void {
    const lines = [
      ...Object.entries(env).map(([name, value]) => `export ${name}=${shellQuote(value)}`),
      `cd ${shellQuote(dir)} && exec ${command.map(shellQuote).join(" ")}`,
    ];
    const [file, content] = [this.paths.launch(id), `${lines.join("\n")}\n`];
    if (runsAsServerUser(this.topology, id)) installLaunchFile(this.topology, file, content);
    else replaceFileIfChanged(file, content);
  }

  async cancelRestarts(id: NodeId): Promise<void> {
    if (!(await this.deleteLaunchFile(id))) return;
    // The unit may have read the file already. Wait until its process appears, so that the caller can stop it.
    const { processes } = this.getAccess(id);
    const isSettled = async () =>
      !(await processes.isRecordedAlive(this.paths.launched(id))) ||
      (await processes.inspect(id)).pid !== null;
    await pollUntil(isSettled, { timeoutMs: LAUNCH_TIMEOUT_MS, stretches: true, intervalMs: 10 });
  }

  /** Deletes a launch file durably. Returns false if there was none. */
  async deleteLaunchFile(id: string): Promise<boolean> {
    if (!existsSync(this.paths.launch(id))) return false;
    rmSync(this.paths.launch(id), { force: true });
    await syncToDisk(dirname(this.paths.launch(id)));
    return true;
  }

  /** Copies the script next to the start script, which it runs, so that an upgrade of Vedette cannot remove it. */
  private installNodeRunner(): string {
    const file = join(this.paths.launchDir, "node-runner.sh");
    installLaunchFile(this.topology, file, readStandaloneScript("node-runner.sh"));
    return file;
  }
}
