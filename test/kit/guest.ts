import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { pollUntil } from "../../src/clock.ts";
import type { RunnableGuide } from "./guides.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** Debian's own, for whose packages it is; another one may come first on the PATH. */
const PYTHON = "/usr/bin/python3";

/** The version of redis-py here, or null. */
export function getRedisPyVersion(): string | null {
  const result = spawnSync(PYTHON, ["-c", "import redis; print(redis.__version__)"], { encoding: "utf8" });
  return result.status === 0 ? result.stdout.trim() : null;
}

export function hasCelery(): boolean {
  return spawnSync(PYTHON, ["-c", "import celery"]).status === 0;
}

/** A client of somebody else's making: a process that runs a guide's code and tells of its writes. */
export class ExampleClient {
  /** Numbers of writes that it took for written. */
  readonly acknowledged: number[] = [];
  /** The errors that it got instead of an acknowledgement. */
  readonly errors: string[] = [];
  /** The role that it found where it reads. */
  role: string | null = null;
  private stderrTail = "";
  private lastAckAt = performance.now();
  private maxGapMs = 0;

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
    private readonly dir: string,
  ) {
    if (child.stdout === null || child.stderr === null) throw new Error("a guest is heard");
    createInterface(child.stdout).on("line", (line) => this.handleLine(line));
    child.stderr.on(
      "data",
      (data) => void (this.stderrTail = `${this.stderrTail}${String(data)}`.slice(-4_000)),
    );
  }

  /** @param env what it finds in its environment, beside the PATH */
  static start(
    guide: RunnableGuide,
    code: string,
    options: { name?: string; env?: Record<string, string> } = {},
  ): ExampleClient {
    // Beside our own packages, where imports find ioredis and redis.
    mkdirSync(resolve("node_modules/.cache"), { recursive: true });
    const dir = mkdtempSync(resolve("node_modules/.cache/guest-"));
    const [interpreterPath, file] = selectInterpreter(guide);
    writeFileSync(join(dir, file), code);
    const env = { PATH: process.env["PATH"] ?? "", ...options.env };
    const child = spawn(interpreterPath, [join(dir, file)], { env, stdio: ["ignore", "pipe", "pipe"] });
    return new ExampleClient(options.name ?? guide, child, dir);
  }

  /** Forgets gaps and errors so far. */
  resetStats(): void {
    this.maxGapMs = 0;
    this.lastAckAt = performance.now();
    this.errors.length = 0;
  }

  /** The longest time without an acknowledgement since `mark`, the present one included: ms. */
  getLongestGapMs(): number {
    return Math.max(this.maxGapMs, this.getMsSinceLastAck());
  }

  getMsSinceLastAck(): number {
    return performance.now() - this.lastAckAt;
  }

  /** Resolves when it was acknowledged so many writes more. */
  async waitForWrites(count: number, timeoutMs = 60_000): Promise<void> {
    const target = this.acknowledged.length + count;
    const checkProgress = async () =>
      this.acknowledged.length >= target ? true : this.hasExited() ? false : null;
    const result = await pollUntil(checkProgress, { timeoutMs, intervalMs: 20 });
    if (result === true) return;
    const details = `errors: ${this.errors.slice(-5).join(", ")}\n${this.stderrTail}`;
    if (result === false) throw new Error(`${this.name} has exited; ${details}`);
    throw new WaitTimeoutError(
      `${this.name} did not complete ${count} writes in ${timeoutMs} ms; ${details}`,
    );
  }

  /** The last that it wrote on stderr. */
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
