import { setTimeout as delay } from "node:timers/promises";
import { pollLastValue } from "../../../src/base/clock.ts";
import { renderAdvice } from "../../../src/base/remedy.ts";
import { getKeyPrefix, getReceipt } from "../../workload/actions.ts";
import { requireMaster } from "../../workload/cluster-access.ts";
import type { Baseline } from "../../workload/data-model.ts";
import { readData, type NodeData } from "../../workload/read-data.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import type { TrialContext } from "../trial-results.ts";
import { checkAdviceResult } from "./advice-rules.ts";
import { checkArchive, observeQuietPeriod, type QuietPeriod } from "./archive-rule.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { DiskHistory, type DiskPeriod } from "./disk-history.ts";
import { checkIncidents, isAboutLoss, type PrintedIncident } from "./incident-rules.ts";
import {
  listChangedSettings,
  listDataDifferences,
  listRewrites,
  listRoleProblems,
  readSettings,
  type Settings,
} from "./inspect-servers.ts";
import {
  getLossReport,
  summarizeListedCommands,
  type LossReport,
  type LostWritesOutput,
} from "./loss-report.ts";
import { Operator } from "./operator.ts";
import { findDataRecovery, type DataRecovery } from "./read-advice.ts";
import {
  checkWrites,
  hasMissingWrites,
  listLostWrites,
  type Exposure,
  type Violation,
  type WriteEvidence,
} from "./write-rules.ts";

/** How long the supervisor may take to restore a setting or to report a loss after `status` is healthy. */
const SETTLE_OPTIONS = { timeoutMs: 45_000, intervalMs: 500, maxIntervalMs: 4_000 };
/** The pause between two searches of a disk is ten times as long as a search, within these limits. */
const SAMPLE_PAUSE_MS = { min: 250, max: 1_500 };
/** The shortest quiet period in which the archive is checked. */
const MIN_QUIET_MS = 8_000;

export interface CheckOptions {
  /** The number of faults and mistakes, each of which may have one incident. */
  eventCount?: number;
  /** How long the clients keep writing to the healthy cluster. Vedette has this time to open a false incident. */
  quietMs?: number;
}

interface Reports extends LossReport {
  incidents: PrintedIncident[];
  listedCommands: Map<string, string[]>;
}

/**
 * Checks one trial; test/faults/README.md lists the rules. A trial has these phases:
 *
 * 1. `Checker.create`, on a healthy cluster without loss reports, and `clients.start`.
 * 2. The faults. Each calls `allowLoss` if the durability page allows one, and `allowErasure` if it erases data itself.
 *    `sampleDisks` follows them.
 * 3. `operator.recover`, and `check` if that has succeeded.
 * 4. `stop`, in any case.
 */
export class Checker {
  readonly operator: Operator;
  private readonly exposures: Exposure[] = [];
  private readonly diskHistory = new DiskHistory();
  private readonly createdAt = Date.now();
  private isStopped = false;

  private constructor(
    private readonly cluster: ClusterUnderTest,
    readonly clients: RecordingClients,
    private readonly baseline: Baseline & { settings: Settings },
    private readonly context: TrialContext,
    random: () => number,
  ) {
    this.operator = new Operator(cluster, context.log, random);
  }

  /**
   * Creates a checker, which samples the disks until `stop`.
   * @param clients the stopped clients of the earlier rounds, or those of a particular workload
   */
  static async create(
    cluster: ClusterUnderTest,
    context: TrialContext,
    random: () => number,
    clients = new RecordingClients(cluster),
  ): Promise<Checker> {
    const { values } = await readMasterData(cluster);
    const baseline = { values, firstWrite: clients.writes.length, settings: await readSettings(cluster) };
    const checker = new Checker(cluster, clients, baseline, context, random);
    for (const disk of cluster.disks) void checker.sampleUntilStopped(disk);
    return checker;
  }

  /** Stops the clients and the sampling of the disks. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.clients.stop();
  }

  /** Allows the loss of the writes in a period. Vedette must still report it. */
  allowLoss(exposure: Exposure): void {
    this.exposures.push(exposure);
  }

  /** Allows writes to disappear from a disk during a fault. Every other write that was on a disk must exist at the end. */
  allowErasure(period: DiskPeriod): void {
    this.diskHistory.addErasure(period);
  }

  /** Samples the disks now. Call it after a fault, because a resync can erase a copy before the next periodic sample. */
  async sampleDisks(): Promise<void> {
    await Promise.all(this.cluster.disks.map((disk) => this.sampleDisk(disk)));
  }

  /**
   * Stops the clients, and returns the violated rules. After a real loss, it also
   * follows the advice of the incidents, which changes the data. Call it once `status` is healthy.
   */
  async check({ eventCount = 1, quietMs = 0 }: CheckOptions = {}): Promise<Violation[]> {
    const { cluster } = this;
    const availability = await this.clients.waitForWrite().then(
      (): Violation[] => [],
      (): Violation[] => [{ rule: "false-success", detail: "status is healthy, but no client can write" }],
    );
    const quietPeriod = cluster.hasArchive
      ? await observeQuietPeriod(cluster, () => delay(Math.max(quietMs, MIN_QUIET_MS)))
      : await delay(quietMs, null);
    await this.clients.stop();
    const problems = await pollLastValue(
      () => this.listFinalStateProblems().catch((error: unknown) => [String(error)]),
      (last) => last.length === 0,
      SETTLE_OPTIONS,
    );
    const finalState = problems.map((detail): Violation => ({ rule: "final-state", detail }));
    return [...(await this.checkData(eventCount, quietPeriod)), ...availability, ...finalState];
  }

  private async sampleDisk(disk: string): Promise<void> {
    const from = Date.now();
    const keys = await this.cluster.searchDisk(disk);
    this.diskHistory.addSample({ disk, from, to: Date.now() }, keys);
  }

  private async sampleUntilStopped(disk: string): Promise<void> {
    while (!this.isStopped) {
      const startedAt = Date.now();
      await this.sampleDisk(disk).catch(() => {}); // a fault has stopped the host
      const pauseMs = 10 * (Date.now() - startedAt);
      await delay(Math.min(Math.max(pauseMs, SAMPLE_PAUSE_MS.min), SAMPLE_PAUSE_MS.max));
    }
  }

  private async listFinalStateProblems(): Promise<string[]> {
    const roleProblems = await listRoleProblems(this.cluster);
    if (roleProblems.length > 0) return roleProblems;
    return [
      ...(await listRewrites(this.cluster)),
      ...(await listDataDifferences(this.cluster)),
      ...(await listChangedSettings(this.cluster, this.baseline.settings)),
      ...(await this.cluster.listLeftovers()),
    ];
  }

  private async checkData(eventCount: number, quietPeriod: QuietPeriod | null): Promise<Violation[]> {
    const { log, recordAnswer } = this.context;
    const { reports, evidence, violations } = await pollLastValue(
      async () => {
        const reports = await this.readReports();
        const evidence = await this.collectEvidence(reports.keys);
        return { reports, evidence, violations: checkWrites(evidence) };
      },
      (last) => {
        const rules = last.violations.map(({ rule }) => rule);
        return rules.includes("lost-write") || !rules.includes("unreported-loss");
      },
      { ...SETTLE_OPTIONS, intervalMs: 4_000 },
    );
    const { writes, values, baseline } = evidence;
    const lostCount = listLostWrites(evidence).length;
    log(`${lostCount} of ${writes.length} writes are lost; the answer is "${reports.answer}"`);
    recordAnswer({ answer: reports.answer, hasLostWrites: lostCount > 0 });
    // The other rules compare with the data, so they would only repeat this failure.
    if (violations.length > 0) return violations;

    const applied = writes.filter((write) => values.has(getReceipt(write)));
    const hasMistakenFlush = applied.some(
      ({ number, action }) =>
        number >= baseline.firstWrite && action.kind === "flush-cache" && action.isMistake,
    );
    const losses = { hasMissingWrites: hasMissingWrites(evidence), hasMistakenFlush };
    return [
      ...checkIncidents({ ...reports, ...losses, eventCount }),
      ...(quietPeriod === null ? [] : await checkArchive(this.operator, quietPeriod, applied)),
      ...(lostCount > 0 || hasMistakenFlush ? await this.followIncidents(reports.incidents) : []),
    ];
  }

  /** Runs the advice of each incident, and checks what it has changed. */
  private async followIncidents(incidents: readonly PrintedIncident[]): Promise<Violation[]> {
    const recoveries = incidents
      .filter(isAboutLoss)
      .flatMap(({ remedy }) => findDataRecovery(renderAdvice(remedy)) ?? []);
    const isReplay = ({ apply }: DataRecovery) => apply[0] === "lost-writes";
    const violations: Violation[] = [];
    // A key restore brings back receipts without the rest of their transactions, so the model cannot follow it.
    const before = (await readMasterData(this.cluster)).values;
    for (const replay of recoveries.filter(isReplay)) violations.push(...(await this.recoverData(replay)));
    if (recoveries.some(isReplay)) {
      // A replay is the only way in which Vedette itself could apply a write twice, or over a newer one. It skips some
      // transactions by design, which leaves only the records, and the keys that it has overwritten, predictable.
      const evidence = await this.collectEvidence("any");
      const isModeled = (key: string) =>
        getKeyPrefix(key) === "record" || (before.has(key) && before.get(key) !== evidence.values.get(key));
      violations.push(...checkWrites(evidence, isModeled));
    }
    for (const restore of recoveries.filter((each) => !isReplay(each)))
      violations.push(...(await this.recoverData(restore)));
    return violations;
  }

  private async recoverData({ preparations, preview, apply }: DataRecovery): Promise<Violation[]> {
    const before = (await readMasterData(this.cluster)).values;
    const outputs: string[] = [];
    for (const args of [...preparations, preview, apply]) {
      const { code, out, err } = await this.operator.run(args);
      // A replay skips writes by design, and must then say so.
      if (code !== (args.includes("--apply") && /^not recovered: /m.test(out) ? 1 : 0))
        return [
          { rule: "recovery", detail: `the advised command \`${args.join(" ")}\` failed: ${err}${out}` },
        ];
      outputs.push(err + out);
    }
    return checkAdviceResult({
      command: apply.join(" "),
      preview: outputs.at(-2)!,
      writes: this.clients.writes,
      before,
      after: (await readMasterData(this.cluster)).values,
    });
  }

  private async collectEvidence(reportedKeys: LossReport["keys"]): Promise<WriteEvidence> {
    const { cluster } = this;
    return {
      ...(await readMasterData(cluster)),
      writes: this.clients.writes,
      baseline: this.baseline,
      exposures: this.exposures.map((each) =>
        this.hasForcedMaster() ? { ...each, safeReplicas: Infinity } : each,
      ),
      keysOnDiskBefore: this.diskHistory.listSurvivingKeys(),
      keysOnDiskAfter: new Set(
        (await Promise.all(cluster.disks.map((disk) => cluster.searchDisk(disk)))).flat(),
      ),
      reportedKeys,
    };
  }

  private hasForcedMaster(): boolean {
    return this.operator.commands.some(
      ({ args }) => args.includes("--force-master") || args.includes("--as-master"),
    );
  }

  private async readReports(): Promise<Reports> {
    // This command also checks the failovers, and so records their incidents.
    const { out } = await this.operator.run(["lost-writes", "--json"]);
    const history = await this.operator.run(["history", "--incidents", "--json"]);
    const output = JSON.parse(out) as LostWritesOutput;
    const { incidents } = JSON.parse(history.out) as Pick<Reports, "incidents">;
    const report = getLossReport({
      ...output,
      incidents,
      hasForcedMaster: this.hasForcedMaster(),
      since: this.createdAt,
    });
    return { ...report, incidents, listedCommands: summarizeListedCommands(output) };
  }
}

async function readMasterData(cluster: ClusterUnderTest): Promise<NodeData> {
  return readData(cluster, await requireMaster(cluster));
}
