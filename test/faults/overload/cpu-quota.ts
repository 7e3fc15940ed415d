import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tryOrNull } from "../../../src/base/errors.ts";
import { pollUntil } from "../../../src/base/clock.ts";

const CGROUP_ROOT = "/sys/fs/cgroup";
const IS_V1 = existsSync(join(CGROUP_ROOT, "cpu/cpu.cfs_quota_us"));
/** Per period of 100 ms. */
const QUOTA_US = 25_000;
/** With these busy loops, a process gets about 3% of a core. */
const BUSY_LOOP_COUNT = 5;

/** A cgroup that starves its processes without loading this machine. Requires root. */
export class CpuQuota {
  private readonly dir = mkdtempSync(join(CGROUP_ROOT, IS_V1 ? "cpu" : "", "vedette-overload-"));
  private readonly lifted = new AbortController();
  /** The words that run a command in the cgroup. */
  readonly commandPrefix = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(this.dir, "cgroup.procs")];

  constructor() {
    if (!IS_V1) writeFileSync(join(CGROUP_ROOT, "cgroup.subtree_control"), "+cpu");
    this.write(QUOTA_US);
    // Each loop also ends if this process is killed.
    const args = [...this.commandPrefix.slice(1), "sh", "-c", `while kill -0 ${process.pid}; do :; done`];
    for (let count = 0; count < BUSY_LOOP_COUNT; count++)
      spawn("sh", args, { stdio: "ignore", signal: this.lifted.signal }).on("error", () => {});
  }

  lift(): void {
    this.lifted.abort();
    this.write(IS_V1 ? -1 : "max");
  }

  /** Deletes the cgroup once its processes have exited. */
  async remove(): Promise<void> {
    // allow-poll: a timeout must not replace the result of the trial
    await pollUntil(async () => tryOrNull(() => (rmdirSync(this.dir), true)), { timeoutMs: 10_000 });
  }

  private write(quota: number | "max"): void {
    writeFileSync(join(this.dir, IS_V1 ? "cpu.cfs_quota_us" : "cpu.max"), String(quota));
  }
}
