import type { ChildProcess } from "node:child_process";

import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import * as z from "zod";
import { DAY_MS } from "../../base/units.ts";
import type { Topology } from "../../config/topology.ts";
import { spawnSupervisedCommand, waitForCommand } from "../../engine/cli-subprocess.ts";

/** An idle worker exits, for example on a host that no longer leads, in ms. */
const MAX_IDLE_MS = 120_000;

/** A worker that has run for this long is replaced, which also bounds its log. */
const MAX_AGE_MS = DAY_MS;

interface Worker {
  child: ChildProcess;
  replies: AsyncIterator<string>;
  /** Resolves when the process has exited, with the reason. */
  exit: Promise<string | null>;
  startedAt: number;
}

/** The supervisor's side of `runArchiveWorker`. The process is detached, so a run continues if the supervisor exits. */
export class ArchiveWorkerProcess {
  private worker: Worker | null = null;
  private idleTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly topology: Topology,
    private readonly logFile: string,
  ) {}

  /** Runs the archiver once. Returns null on success, otherwise the reason for the failure. */
  async run(): Promise<string | null> {
    clearTimeout(this.idleTimer);
    const { child, startedAt = 0 } = this.worker ?? {};
    const hasExited = child?.exitCode !== null || child.signalCode !== null;
    if (hasExited || performance.now() - startedAt > MAX_AGE_MS) this.close();
    const worker = (this.worker ??= this.start());
    worker.child.stdin?.write("\n");
    const reply = await worker.replies.next();
    if (reply.done === true) {
      this.close();
      return (await worker.exit) ?? "the archiver has exited";
    }
    this.idleTimer = setTimeout(() => this.close(), MAX_IDLE_MS).unref();
    return z.string().nullable().parse(JSON.parse(reply.value));
  }

  /** Makes the worker exit after its current run. */
  close(): void {
    this.worker?.child.stdin?.end();
    this.worker = null;
  }

  private start(): Worker {
    const child = spawnSupervisedCommand(
      this.topology,
      this.logFile,
      ["backup", "archive", "--worker"],
      "pipe",
    );
    // The exit reports why the pipe has closed.
    child.stdin?.on("error", () => {});
    const replies = createInterface({ input: child.stdout ?? Readable.from([]) })[Symbol.asyncIterator]();
    return { child, replies, exit: waitForCommand(child, this.logFile), startedAt: performance.now() };
  }
}
