import { setTimeout as delay } from "node:timers/promises";
import type { Redis } from "ioredis";
import { pollUntil } from "../../../src/base/clock.ts";
import { renderAdvice, type Remedy } from "../../../src/base/remedy.ts";
import type { CliResult } from "../../support/cli.ts";
import { findMaster, withServer } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { listRoleProblems } from "./inspect-servers.ts";
import { listProcedures, type AdvisedCommand, type AdvisedProcedure } from "./read-advice.ts";
import type { Violation } from "./write-rules.ts";

export interface PrintedFinding {
  code: string;
  severity: string;
  node: string | null;
  message: string;
  remedy: Remedy;
}

/** A Vedette command that ran in a trial. Its `code` is null if it was killed. */
export interface CommandRecord extends CliResult {
  args: readonly string[];
}

/** Sentinel resolves these findings after about 10 s, and would disconnect a remedy that a person could not have typed yet. */
const SELF_RESOLVING = ["TWO_MASTERS", "STALE_MASTER"];

/** How long a finding must persist before the operator runs its remedy, and before the operator runs a fallback. */
const ADVICE_DELAY_MS = { remedy: 2_000, fallback: 40_000 };
/** How long the operator waits for the cluster after the last command. */
const RECOVERY_TIMEOUT_MS = 120_000;
/** Advice that is still printed after this many runs leads in a circle. */
const MAX_RUNS = 2;

class RecoveryError extends Error {}

/** An operator who knows only what Vedette prints, and answers every prompt with "yes". */
export class Operator {
  readonly commands: CommandRecord[] = [];
  private readonly runCounts = new Map<string, number>();

  /** @param random chooses between equal remedies, such as resuming and rolling back */
  constructor(
    private readonly cluster: ClusterUnderTest,
    private readonly log: (line: string) => void,
    private readonly random: () => number,
  ) {}

  /** Runs and records a Vedette command. `start` replaces the usual way to run it. */
  async run(
    args: readonly string[],
    start = (all: readonly string[]) => this.cluster.run(all),
  ): Promise<CommandRecord> {
    this.log(`running vedette ${args.join(" ")}`);
    const record = { args, ...(await start(["--yes", ...args])) };
    this.log(`vedette ${args.join(" ")} exited with ${record.code}\n${record.err}${record.out}`.trimEnd());
    this.commands.push(record);
    return record;
  }

  /** Returns the findings of `vedette status`. Throws if the command prints no status. */
  async readFindings(): Promise<PrintedFinding[]> {
    const { out, err } = await this.cluster.run(["status", "--json"]);
    const { findings } = JSON.parse(out || "{}") as { findings?: PrintedFinding[] };
    if (findings === undefined) throw new RecoveryError(`status failed: ${out}${err}`);
    return findings;
  }

  /** Follows the remedies of `vedette status` until it reports no error and no warning. Returns why that failed, if it did. */
  async recover(): Promise<Violation[]> {
    this.runCounts.clear();
    try {
      for (let next = await this.waitForAdvice(); next !== null; next = await this.waitForAdvice())
        await this.follow(next);
      return [];
    } catch (error) {
      if (error instanceof RecoveryError) return [{ rule: "recovery", detail: error.message }];
      throw error;
    }
  }

  /** Returns the next procedure that is due, or null once the cluster is healthy. */
  private async waitForAdvice(): Promise<AdvisedProcedure | null> {
    const startedAt = Date.now();
    let firstSeen = new Map<string, number>();
    let lateReads = 0;
    for (;;) {
      const isDown = (await findMaster(this.cluster)) === null;
      // These queries cost far less CPU time than a run of `status`.
      const hasRoles = async () => (await listRoleProblems(this.cluster)).length === 0;
      // allow-poll: `status` reports what is still wrong
      if (!isDown) await pollUntil(hasRoles, { timeoutMs: 4_000, intervalMs: 500 });
      const open = (await this.readFindings())
        .filter(({ severity }) => severity !== "info")
        .map(({ code, message, remedy }) => ({ code, message, advice: renderAdvice(remedy) }));
      const summary = open
        .map(({ code, message, advice }) => `\n  ${code}: ${message} -> ${advice}`)
        .join("");
      this.log(`status:${summary || " healthy"}`);
      if (open.length === 0) return null;
      const now = Date.now();
      firstSeen = new Map(open.map(({ advice }) => [advice, firstSeen.get(advice) ?? now]));
      for (const { code, advice } of open) {
        const since = firstSeen.get(advice)!;
        const isDue = ({ isFallback }: AdvisedProcedure) =>
          isFallback || SELF_RESOLVING.includes(code)
            ? now - since >= ADVICE_DELAY_MS.fallback
            : isDown || now - since >= ADVICE_DELAY_MS.remedy;
        const procedure = this.choose(listProcedures(advice).filter(isDue));
        if (procedure !== null) return procedure;
      }
      // On a slow machine, advice can first appear at the deadline.
      if (now - startedAt > RECOVERY_TIMEOUT_MS && ++lateReads > 1)
        throw new RecoveryError(`the cluster does not recover, and no advice remains to try:${summary}`);
      await delay(Math.max(ADVICE_DELAY_MS.remedy, (now - startedAt) / 4));
    }
  }

  private choose(procedures: readonly AdvisedProcedure[]): AdvisedProcedure | null {
    const untried = procedures.filter(
      ({ commands }) => (this.runCounts.get(commands[0]!.line) ?? 0) < MAX_RUNS,
    );
    const preferred = untried.filter(({ isFallback }) => !isFallback);
    return preferred[Math.floor(this.random() * preferred.length)] ?? untried[0] ?? null;
  }

  /**
   * Runs a procedure. A command can find a problem that `status` cannot see, such as missing files. It may therefore fail
   * if its error names another command, which must then succeed.
   */
  async follow({ commands }: AdvisedProcedure, mayRedirect = true): Promise<void> {
    for (const command of commands) {
      this.runCounts.set(command.line, (this.runCounts.get(command.line) ?? 0) + 1);
      const { code, err } = await this.runAdvised(command);
      if (code === 0) continue;
      if (command.onFailure) return this.follow({ commands: [command.onFailure], isFallback: true });
      const error = err.slice(Math.max(0, err.lastIndexOf("vedette: "))).trim();
      const next = listProcedures(error.split("\n").at(-1)!).find(
        (each) => each.commands[0]!.line !== command.line,
      );
      if (!mayRedirect || next === undefined)
        throw new RecoveryError(`the advised command \`${command.line}\` failed: ${error}`);
      return this.follow(next, false);
    }
  }

  private async runAdvised({ line, args, host }: AdvisedCommand): Promise<CliResult> {
    if (args === null) {
      this.log(`running ${line}`);
      return this.cluster.runShell(line, host);
    }
    const node = args.includes("NODE") ? await this.findNodeWithMostWrites() : "";
    return this.run(args.map((word) => (word === "NODE" ? node : word)));
  }

  /** No write lowers the number of receipts, so this running node has the newest data. */
  private async findNodeWithMostWrites(): Promise<string> {
    const { dataNodes } = this.cluster;
    const countReceipts = async (redis: Redis) => (await redis.keys("write:*")).length;
    const counts = await Promise.all(
      dataNodes.map((node) => withServer(this.cluster, node, countReceipts).catch(() => -1)),
    );
    return dataNodes[counts.indexOf(Math.max(...counts))]!.id;
  }
}
