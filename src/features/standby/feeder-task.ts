import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { isOnLocalHost, type NodeId } from "../../config/topology.ts";
import { spawnSupervisedCommand, waitForCommand } from "../../engine/cli-subprocess.ts";
import { requireNode, type Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { selectFedNode } from "./plan-feeding.ts";

/** How long a fed node may be unresponsive before another one is fed, in ms. A reload blocks it while it frees its data. */
const UNRESPONSIVE_GRACE_MS = 30_000;

/** How long the feeder may take to exit, in ms. If it hangs, as on the store of a lost site, its lock blocks a promotion. */
const EXIT_TIMEOUT_MS = 10_000;

/** The feeder allocates mostly buffers, which only a garbage collection frees. With this V8 option, those are frequent. */
const NODE_OPTIONS = ["--optimize-for-size"];

/** A supervisor task that runs the feeder while the fed node is on this host. */
export class FeederTask implements SupervisorTask {
  readonly name = "standby";
  readonly timeoutMs = 60_000;
  private worker: { node: NodeId; child: ChildProcess } | null = null;
  private repliedAt = 0;
  private failure: string | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly logFile: string,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { topology } = this.ctx;
    const node = snapshot.standby?.phase === "following" ? this.selectNode(snapshot) : null;
    if (this.worker?.node !== node) this.close();
    if (this.worker === null && node !== null && isOnLocalHost(topology, requireNode(topology, node)))
      this.start(node);
    const { failure } = this;
    this.failure = null;
    if (failure !== null) throw new Error(failure);
  }

  close(): void {
    if (this.worker === null) return;
    const { child } = this.worker;
    this.worker = null;
    child.stdin?.end();
    setTimeout(() => child.kill("SIGKILL"), EXIT_TIMEOUT_MS).unref();
  }

  private selectNode(snapshot: Snapshot): NodeId | null {
    const now = this.ctx.clock.monotonic();
    const fed = snapshot.nodes.find(({ node }) => node === this.worker?.node);
    if (fed?.state !== "unreachable") this.repliedAt = now;
    else if (now - this.repliedAt < UNRESPONSIVE_GRACE_MS) return fed.node;
    return selectFedNode(this.ctx.topology, snapshot);
  }

  private start(node: NodeId): void {
    const { topology, report } = this.ctx;
    const child = spawnSupervisedCommand(
      topology,
      this.logFile,
      ["feed-standby", node],
      "pipe",
      NODE_OPTIONS,
    );
    child.stdin?.on("error", () => {}); // The exit reports why the pipe has closed.
    if (child.stdout !== null)
      createInterface({ input: child.stdout }).on("line", (line) => report(line, { task: this.name }));
    this.worker = { node, child };
    void waitForCommand(child, this.logFile).then((failure) => {
      if (this.worker?.child !== child) return;
      this.worker = null;
      this.failure = failure;
    });
  }
}

/** Returns a task that does nothing while the cluster is a standby, because it needs a master or writes to the backup store. */
export function unlessStandby(task: SupervisorTask): SupervisorTask {
  return {
    name: task.name,
    timeoutMs: task.timeoutMs,
    observe: (snapshot) => void (snapshot.standby ?? task.observe?.(snapshot)),
    run: async (snapshot, signal) => void (snapshot.standby ?? (await task.run(snapshot, signal))),
    close: () => task.close?.(),
  };
}
