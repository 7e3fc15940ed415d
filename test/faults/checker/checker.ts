import { setTimeout as delay } from "node:timers/promises";
import { pollLastValue } from "../../../src/base/clock.ts";
import type { TrialContext } from "../trial-results.ts";
import { findMaster } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { DiskHistory, type DiskPeriod } from "./disk-history.ts";
import {
  listChangedSettings,
  listDataDifferences,
  listRewrites,
  listRoleProblems,
  readData,
  readSettings,
  type Settings,
} from "./inspect-servers.ts";
import { getLossReport, type LossEvidence, type LossReport, type LostWritesOutput } from "./loss-report.ts";
import { Operator } from "./operator.ts";
import { RecordingClients } from "../../workload/recording-clients.ts";
import {
  checkWrites,
  listLostWrites,
  type Exposure,
  type Violation,
  type WriteEvidence,
} from "./write-rules.ts";

/** How long the supervisor may take to restore a setting or to report a loss after `status` is healthy. */
const SETTLE_OPTIONS = { timeoutMs: 45_000, intervalMs: 500, maxIntervalMs: 4_000 };
/** The pause between two searches of a disk is ten times as long as a search, within these limits. */
const SAMPLE_PAUSE_MS = { min: 250, max: 1_500 };

/**
 * Checks one trial; docs/concepts/fault-testing.md lists the rules. A trial has these phases:
 *
 * 1. `Checker.create`, on a healthy cluster without recorded writes or loss reports, and `clients.start`.
 * 2. The faults. Each calls `allowLoss` if the durability page allows one, and `allowErasure` if it erases data itself.
 *    `sampleDisks` follows them.
 * 3. `operator.recover`, and `check` if that has succeeded.
 * 4. `stop`, in any case.
 */
export class Checker {
  readonly clients: RecordingClients;
  readonly operator: Operator;
  /** The labels of the data sets whose deletion the operator has confirmed. */
  readonly discardedDataSets = new Set<string>();
  private readonly exposures: Exposure[] = [];
  private readonly diskHistory = new DiskHistory();
  private readonly createdAt = Date.now();
  private isStopped = false;

  private constructor(
    private readonly cluster: ClusterUnderTest,
    private readonly baseline: Settings,
    private readonly context: TrialContext,
    random: () => number,
  ) {
    this.clients = new RecordingClients(cluster);
    this.operator = new Operator(cluster, context.log, random);
  }

  /** Creates a checker, which samples the disks until `stop`. */
  static async create(
    cluster: ClusterUnderTest,
    context: TrialContext,
    random: () => number,
  ): Promise<Checker> {
    const checker = new Checker(cluster, await readSettings(cluster), context, random);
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

  /** Stops the clients, and returns the violated rules. Call it once `status` is healthy. */
  async check(): Promise<Violation[]> {
    const availability = await this.clients.waitForWrite().then(
      (): Violation[] => [],
      (): Violation[] => [{ rule: "false-success", detail: "status is healthy, but no client can write" }],
    );
    await this.clients.stop();
    const problems = await pollLastValue(
      () => this.listFinalStateProblems().catch((error: unknown) => [String(error)]),
      (last) => last.length === 0,
      SETTLE_OPTIONS,
    );
    const finalState = problems.map((detail): Violation => ({ rule: "final-state", detail }));
    return [...(await this.checkData()), ...availability, ...finalState];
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
      ...(await listChangedSettings(this.cluster, this.baseline)),
      ...(await this.cluster.listLeftovers()),
    ];
  }

  private async checkData(): Promise<Violation[]> {
    const { log, recordAnswer } = this.context;
    if (recordAnswer === null && checkWrites(await this.collectEvidence(new Set())).length === 0) return [];
    const { answer, entryIds, evidence, violations } = await pollLastValue(
      async () => {
        const report = await this.readLossReport();
        const evidence = await this.collectEvidence(report.keys);
        return { ...report, evidence, violations: checkWrites(evidence) };
      },
      (last) => last.violations.length !== 1 || last.violations[0]!.rule !== "unreported-loss",
      { ...SETTLE_OPTIONS, intervalMs: 4_000 },
    );
    const lostCount = listLostWrites(evidence).length;
    log(`${lostCount} of ${evidence.writes.length} writes are lost; the answer is "${answer}"`);
    recordAnswer?.({ answer, hasLostWrites: lostCount > 0 });
    if (violations.length > 0 || lostCount === 0) return violations;
    // A replay is the only way in which Vedette itself could apply a write twice, or over a newer one.
    for (const id of entryIds) await this.operator.run(["lost-writes", id, "--apply"]);
    return checkWrites(await this.collectEvidence("any"));
  }

  private async collectEvidence(reportedKeys: LossReport["keys"]): Promise<WriteEvidence> {
    const { cluster } = this;
    const master = await findMaster(cluster);
    if (master === null) throw new Error("reading the final data: no Sentinel reports a master");
    return {
      ...(await readData(cluster, master)),
      writes: this.clients.writes,
      exposures: this.exposures.map((each) =>
        this.hasForcedMaster() ? { ...each, safeReplicas: Infinity } : each,
      ),
      keysOnDiskBefore: this.diskHistory.listSurvivingKeys(),
      keysOnDiskAfter: new Set(
        (await Promise.all(cluster.disks.map((disk) => cluster.searchDisk(disk)))).flat(),
      ),
      discardedDataSets: this.discardedDataSets,
      reportedKeys,
    };
  }

  private hasForcedMaster(): boolean {
    return this.operator.commands.some(
      ({ args }) => args.includes("--force-master") || args.includes("--as-master"),
    );
  }

  private async readLossReport(): Promise<LossReport & { entryIds: string[] }> {
    // This command also checks the failovers, and so records their incidents.
    const { out } = await this.operator.run(["lost-writes", "--json"]);
    const history = await this.operator.run(["history", "--incidents", "--json"]);
    const output = JSON.parse(out) as LostWritesOutput;
    const report = getLossReport({
      ...output,
      incidents: (JSON.parse(history.out) as Pick<LossEvidence, "incidents">).incidents,
      hasForcedMaster: this.hasForcedMaster(),
      since: this.createdAt,
    });
    return { ...report, entryIds: output.lostWrites.map(({ id }) => id) };
  }
}
