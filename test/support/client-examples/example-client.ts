import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { RunnableGuide } from "./client-guides.ts";
import { waitFor } from "../wait-timeout.ts";

export type CommandLine = readonly [program: string, ...args: string[]];

/** Debian's Python, which the apt packages are installed for. Another Python may come first on the PATH. */
const PYTHON = "/usr/bin/python3";

/**
 * A child process that runs a client guide's example with a third-party Redis client and reports the result
 * of each write.
 */
export class ExampleClient {
  /** The sequence numbers of the writes that the client reported as successful. */
  readonly acknowledged: number[] = [];
  /** The sequence numbers of the jobs that the client has submitted. */
  readonly submitted: number[] = [];
  /** The values that the client's subscriber and blocked reader have received. */
  readonly received = new Set<string>();
  /** The errors of the writes that failed. */
  readonly errors: string[] = [];
  /** The role of the node that the client reads from. */
  role: string | null = null;
  private stderrTail = "";
  private lastAckAt = performance.now();
  private maxGapMs = 0;

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
    private readonly dir: string,
  ) {
    if (child.stdout === null || child.stderr === null)
      throw new Error("the client's stdout and stderr must be piped");
    createInterface(child.stdout).on("line", (line) => this.handleLine(line));
    child.stderr.on(
      "data",
      (data) => void (this.stderrTail = `${this.stderrTail}${String(data)}`.slice(-4_000)),
    );
  }

  /**
   * Starts `code` with the interpreter for this guide. The process inherits only PATH; `options.env` adds
   * more variables.
   */
  static start(
    guide: RunnableGuide,
    code: string,
    options: { name?: string; env?: Record<string, string> } = {},
  ): ExampleClient {
    // Place the script under `node_modules`, so that its imports of ioredis and redis resolve.
    mkdirSync(resolve("node_modules/.cache"), { recursive: true });
    const dir = mkdtempSync(resolve("node_modules/.cache/client-"));
    const [interpreterPath, file] = selectInterpreter(guide);
    writeFileSync(join(dir, file), code);
    return ExampleClient.spawn(options.name ?? guide, [interpreterPath, file], dir, options.env);
  }

  /** Starts a program in `dir`, with only PATH and `variables` in its environment. `stop` deletes `dir`. */
  static spawn(
    name: string,
    [program, ...args]: CommandLine,
    dir: string,
    variables: Record<string, string> = {},
  ): ExampleClient {
    const env = { PATH: process.env["PATH"] ?? "", ...variables };
    const child = spawn(program, args, { cwd: dir, env, stdio: ["ignore", "pipe", "pipe"] });
    return new ExampleClient(name, child, dir);
  }

  /** Resets the recorded write gaps and errors. */
  resetStats(): void {
    this.maxGapMs = 0;
    this.lastAckAt = performance.now();
    this.errors.length = 0;
  }

  /**
   * Returns the longest time without an acknowledged write since `ExampleClient.resetStats`, including the
   * current gap, in ms.
   */
  getLongestGapMs(): number {
    return Math.max(this.maxGapMs, this.getMsSinceLastAck());
  }

  getMsSinceLastAck(): number {
    return performance.now() - this.lastAckAt;
  }

  /** Waits until `count` more writes are acknowledged. Throws if the process exits or the timeout expires. */
  async waitForWrites(count: number, timeoutMs = 60_000): Promise<void> {
    const target = this.acknowledged.length + count;
    const describeState = () => `errors: ${this.errors.slice(-5).join(", ")}\n${this.stderrTail}`;
    const hasProgressed = async () => {
      if (this.acknowledged.length >= target) return true;
      if (this.hasExited()) throw new Error(`${this.name} has exited; ${describeState()}`);
      return false;
    };
    await waitFor(`${count} writes by ${this.name}`, hasProgressed, {
      timeoutMs,
      intervalMs: 20,
      describeState,
    });
  }

  /** Returns the end of the client's stderr, under a header with its name. */
  formatStderr(): string {
    return `--- ${this.name}\n${this.stderrTail}`;
  }

  async stop(): Promise<void> {
    if (!this.hasExited()) {
      const exited = once(this.child, "exit");
      this.child.kill("SIGKILL");
      await exited;
    }
    rmSync(this.dir, { recursive: true, force: true });
  }

  private hasExited(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  private handleLine(line: string): void {
    const [kind, value = "", ...reason] = line.split(" ");
    if (kind === "role") this.role = value;
    if (kind === "sent") this.submitted.push(Number(value));
    if (kind === "received") this.received.add(value);
    if (kind === "no") this.errors.push(reason.join(" "));
    if (kind !== "ok") return;
    const now = performance.now();
    this.maxGapMs = Math.max(this.maxGapMs, now - this.lastAckAt);
    this.lastAckAt = now;
    this.acknowledged.push(Number(value));
  }
}

function selectInterpreter(guide: RunnableGuide): [program: string, file: string] {
  if (guide === "redis-py") return [PYTHON, "guest.py"];
  return guide === "cli" ? ["sh", "guest.sh"] : [process.execPath, "guest.mjs"];
}
