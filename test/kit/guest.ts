import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../../src/clock.ts";
import type { Guide } from "./guides.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** Debian's own, for whose packages it is; another one may come first on the PATH. */
const PYTHON = "/usr/bin/python3";

/** The version of redis-py here, or null. */
export function redisPyVersion(): string | null {
  const done = spawnSync(PYTHON, ["-c", "import redis; print(redis.__version__)"], { encoding: "utf8" });
  return done.status === 0 ? done.stdout.trim() : null;
}

export function hasCelery(): boolean {
  return spawnSync(PYTHON, ["-c", "import celery"]).status === 0;
}

/** A client of somebody else's making: a process that runs a guide's code and tells of its writes. */
export class Guest {
  /** Numbers of writes that it took for written. */
  readonly acknowledged: number[] = [];
  /** The errors that it got instead of an acknowledgement. */
  readonly errors: string[] = [];
  /** The role that it found where it reads. */
  role: string | null = null;
  private said = "";
  private lastMs = performance.now();
  private gapMs = 0;

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
    private readonly dir: string,
  ) {
    if (child.stdout === null || child.stderr === null) throw new Error("a guest is heard");
    createInterface(child.stdout).on("line", (line) => this.hear(line));
    child.stderr.on("data", (data) => void (this.said = `${this.said}${String(data)}`.slice(-4_000)));
  }

  /** @param env what it finds in its environment, beside the PATH */
  static start(
    guide: Guide,
    code: string,
    options: { name?: string; env?: Record<string, string> } = {},
  ): Guest {
    // Beside our own packages, where imports find ioredis and redis.
    mkdirSync(resolve("node_modules/.cache"), { recursive: true });
    const dir = mkdtempSync(resolve("node_modules/.cache/guest-"));
    const [program, file] = interpreter(guide);
    writeFileSync(join(dir, file), code);
    const env = { PATH: process.env["PATH"] ?? "", ...options.env };
    const child = spawn(program, [join(dir, file)], { env, stdio: ["ignore", "pipe", "pipe"] });
    return new Guest(options.name ?? guide, child, dir);
  }

  /** Forgets gaps and errors so far. */
  mark(): void {
    this.gapMs = 0;
    this.lastMs = performance.now();
    this.errors.length = 0;
  }

  /** The longest time without an acknowledgement since `mark`, the present one included: ms. */
  longestGap(): number {
    return Math.max(this.gapMs, this.quietFor());
  }

  quietFor(): number {
    return performance.now() - this.lastMs;
  }

  /** Resolves when it was acknowledged so many writes more. */
  async wrote(count: number, deadlineMs = 60_000): Promise<void> {
    const wanted = this.acknowledged.length + count;
    const done = async () => (this.acknowledged.length >= wanted ? true : this.ended() ? false : null);
    const result = await until(done, { deadlineMs, everyMs: 20 });
    if (result === true) return;
    const details = `errors: ${this.errors.slice(-5).join(", ")}\n${this.said}`;
    if (result === false) throw new Error(`${this.name} has exited; ${details}`);
    throw new WaitTimeoutError(
      `${this.name} did not complete ${count} writes in ${deadlineMs} ms; ${details}`,
    );
  }

  /** The last that it wrote on stderr. */
  words(): string {
    return `--- ${this.name}\n${this.said}`;
  }

  async stop(): Promise<void> {
    if (!this.ended()) {
      const gone = once(this.child, "exit");
      this.child.kill("SIGKILL");
      await gone;
    }
    rmSync(this.dir, { recursive: true, force: true });
  }

  private ended(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  private hear(line: string): void {
    const [what, at = "", ...why] = line.split(" ");
    if (what === "role") this.role = at;
    if (what === "no") this.errors.push(why.join(" "));
    if (what !== "ok") return;
    const now = performance.now();
    this.gapMs = Math.max(this.gapMs, now - this.lastMs);
    this.lastMs = now;
    this.acknowledged.push(Number(at));
  }
}

function interpreter(guide: Guide): [program: string, file: string] {
  if (guide === "redis-py") return [PYTHON, "guest.py"];
  return guide === "cli" ? ["sh", "guest.sh"] : [process.execPath, "guest.mjs"];
}
