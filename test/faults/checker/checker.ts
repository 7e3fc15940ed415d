import { pollLastValue } from "../../../src/base/clock.ts";
import { findMaster, type ClusterUnderTest } from "./cluster-under-test.ts";
import {
  listChangedSettings,
  listDataDifferences,
  listRoleProblems,
  readData,
  readSettings,
  type Settings,
} from "./inspect-servers.ts";
import { Operator } from "./operator.ts";
import { RecordingClients } from "./recording-clients.ts";
import { checkWrites, type Exposure, type Violation, type WriteEvidence } from "./write-rules.ts";

/** How long the supervisor may take to restore a setting or to report a loss after `status` is healthy. */
const SETTLE_OPTIONS = { timeoutMs: 45_000, intervalMs: 500, maxIntervalMs: 4_000 };

interface LostWritesOutput {
  failovers: { answer: string; at: string; reason: string }[];
  lostWrites: { id: string; commands: number; incompleteReason: string | null }[];
}

/**
 * Checks one trial; docs/concepts/fault-testing.md lists the rules. A trial has these phases:
 *
 * 1. `Checker.create`, on a healthy cluster without recorded writes or loss reports, and `clients.start`.
 * 2. The faults. Each calls `allowLoss` if the durability page allows one, and then `recordDisks`.
 * 3. `operator.recover`, and `check` if that has succeeded.
 */
export class Checker {
  readonly clients: RecordingClients;
  readonly operator: Operator;
  /** The labels of the data sets whose deletion the operator has confirmed. */
  readonly discardedDataSets = new Set<string>();
  private readonly exposures: Exposure[] = [];
  private readonly createdAt = Date.now();
  private keysOnDisk = new Set<string>();

  private constructor(
    private readonly cluster: ClusterUnderTest,
    private readonly baseline: Settings,
    log: (line: string) => void,
    random: () => number,
  ) {
    this.clients = new RecordingClients(cluster);
    this.operator = new Operator(cluster, log, random);
  }

  static async create(
    cluster: ClusterUnderTest,
    log: (line: string) => void,
    random: () => number,
  ): Promise<Checker> {
    return new Checker(cluster, await readSettings(cluster), log, random);
  }

  /** Allows the loss of the writes in a period. Vedette must still report it. */
  allowLoss(exposure: Exposure): void {
    this.exposures.push(exposure);
  }

  /** Records the writes that are on the disks now, which must still exist at the end. Replaces the previous record. */
  async recordDisks(): Promise<void> {
    this.keysOnDisk = new Set(await this.cluster.listKeysOnDisk());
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

  private async listFinalStateProblems(): Promise<string[]> {
    const roleProblems = await listRoleProblems(this.cluster);
    if (roleProblems.length > 0) return roleProblems;
    return [
      ...(await listDataDifferences(this.cluster)),
      ...(await listChangedSettings(this.cluster, this.baseline)),
      ...(await this.cluster.listLeftovers()),
    ];
  }

  private async checkData(): Promise<Violation[]> {
    if (checkWrites(await this.collectEvidence(0)).length === 0) return [];
    const violations = await pollLastValue(
      async () => checkWrites(await this.collectEvidence(await this.countReportedLosses())),
      (last) => last.length !== 1 || last[0]!.rule !== "unreported-loss",
      { ...SETTLE_OPTIONS, intervalMs: 4_000 },
    );
    if (violations.length > 0) return violations;
    // A replay is the only way in which Vedette itself could apply a write twice.
    for (const { id } of (await this.readLostWrites()).lostWrites)
      await this.operator.run(["lost-writes", id, "--apply"]);
    return checkWrites(await this.collectEvidence(Infinity));
  }

  private async collectEvidence(reportedCount: number): Promise<WriteEvidence> {
    const master = await findMaster(this.cluster);
    if (master === null) throw new Error("reading the final data: no Sentinel reports a master");
    return {
      ...(await readData(this.cluster, master)),
      writes: this.clients.writes,
      exposures: this.exposures.map((each) =>
        this.hasForcedMaster() ? { ...each, keepsConfirmed: false } : each,
      ),
      keysOnDiskBefore: this.keysOnDisk,
      keysOnDiskAfter: new Set(await this.cluster.listKeysOnDisk()),
      discardedDataSets: this.discardedDataSets,
      reportedCount,
    };
  }

  private hasForcedMaster(): boolean {
    return this.operator.commands.some(
      ({ args }) => args.includes("--force-master") || args.includes("--as-master"),
    );
  }

  private async countReportedLosses(): Promise<number> {
    if (this.hasForcedMaster()) return Infinity; // its confirmation names the loss
    const { failovers, lostWrites } = await this.readLostWrites();
    // An unchecked failover is "unknown" too, but its final answer could be a false "none".
    const answered = failovers.filter(
      ({ at, reason }) => Date.parse(at) >= this.createdAt && !reason.includes("not been checked"),
    );
    const isUnknown =
      answered.some(({ answer }) => answer === "unknown") ||
      lostWrites.some(({ incompleteReason }) => incompleteReason !== null) ||
      (await this.operator.readFindings()).some(
        ({ code }) => code === "NEWER_DATA_KEPT" || code === "KEPT_FILES_UNVERIFIED",
      );
    return isUnknown ? Infinity : lostWrites.reduce((sum, { commands }) => sum + commands, 0);
  }

  private async readLostWrites(): Promise<LostWritesOutput> {
    return JSON.parse((await this.operator.run(["lost-writes", "--json"])).out) as LostWritesOutput;
  }
}
