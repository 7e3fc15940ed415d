import { pollUntil } from "../../src/clock.ts";
import type { Diagnosis } from "../../src/cluster/doctor/diagnosis.ts";
import type { Context } from "../../src/operations/context.ts";
import type { DiagnosticsOptions } from "../../src/operations/examine/examine.ts";
import { collectDiagnoses, applyRemedies } from "../../src/operations/doctor.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** The findings that the machine of the test may have, whatever the cluster does. */
const HOST_FINDING_CODES: ReadonlySet<string> = new Set([
  "OVERCOMMIT_OFF",
  "HUGE_PAGES",
  "SOMAXCONN_LOW",
  "OUTSIDE_SERVICE",
  "VERSION_OUTDATED",
  "VERSION_UNVERIFIED",
]);

/** How long a finding may take to come or go. What one test has left behind must not cost each later one as much: ms. */
const FINDING_TIMEOUT_MS = { initial: 30_000, afterTimeout: 5_000 };
let findingTimeoutMs = FINDING_TIMEOUT_MS.initial;

/** A cluster under the eyes of the doctor: what it has beside the findings that it had when it came. */
export class DoctorHarness {
  private constructor(
    readonly cluster: LiveCluster,
    private baseline: string[],
    private readonly options: Partial<DiagnosticsOptions>,
  ) {}

  /** As it is now is how it should be again; nothing above advice but what `grave` allows. */
  static async create(
    cluster: LiveCluster,
    expectedProblems: string[] = [],
    options: Partial<DiagnosticsOptions> = {},
  ): Promise<DoctorHarness> {
    const harness = new DoctorHarness(cluster, [], { sampleIntervalMs: 200, ...options });
    await harness.waitForFindings(expectedProblems, undefined, (diagnosis) => diagnosis.severity !== "info");
    harness.baseline = listSortedLabels(await harness.listFindings());
    return harness;
  }

  /** After its topology has changed: it should be as it was, and the one finding less. */
  withCluster(cluster: LiveCluster, resolvedFinding?: string): DoctorHarness {
    return new DoctorHarness(
      cluster,
      this.baseline.filter((label) => label !== resolvedFinding),
      this.options,
    );
  }

  async listFindings(ctx: Context = this.cluster.ctx): Promise<Diagnosis[]> {
    return (await collectDiagnoses(ctx, this.options)).filter(
      ({ code }) => this.options.root !== undefined || !HOST_FINDING_CODES.has(code),
    );
  }

  /** Waits until it has just this beside what it came with, in such words, and gives it back. */
  async waitForOnlyFinding(finding: string, messagePattern = /^/): Promise<Diagnosis> {
    const isMatch = (diagnosis: Diagnosis) =>
      formatLabel(diagnosis) === finding && messagePattern.test(diagnosis.message);
    const found = await this.waitForFindings([...this.baseline, finding], (all) => all.some(isMatch));
    return found.find(isMatch) as Diagnosis;
  }

  /** As `shows`, of what has others in its train: they may come and go. */
  async waitForFinding(finding: string, messagePattern = /^/): Promise<Diagnosis> {
    const isMatch = (diagnosis: Diagnosis) =>
      formatLabel(diagnosis) === finding && messagePattern.test(diagnosis.message);
    const [found] = await this.waitForFindings([finding], undefined, isMatch);
    return found as Diagnosis;
  }

  /** Waits until it is as it came. */
  async waitForBaseline(): Promise<void> {
    await this.waitForFindings(this.baseline);
  }

  /** Does what `doctor --fix` would. */
  async applyRemedy({ remedy }: Diagnosis): Promise<void> {
    if (remedy === null) throw new Error("there is nothing that mends it by itself");
    await applyRemedies(this.cluster.ctx, [remedy]);
  }

  /** Waits for these findings and no others; of those that `counts` leaves out it may have any. */
  private async waitForFindings(
    expected: string[],
    isAcceptable: (found: Diagnosis[]) => boolean = () => true,
    isIncluded: (diagnosis: Diagnosis) => boolean = () => true,
  ): Promise<Diagnosis[]> {
    let last: Diagnosis[] = [];
    const sorted = expected.toSorted().join(", ");
    // On a busy machine any command may be slow, and stands in the log for an hour.
    const isRelevant = (diagnosis: Diagnosis) =>
      diagnosis.code !== "SLOW_COMMANDS" || expected.includes(formatLabel(diagnosis));
    const pollFindings = async () => {
      last = (await this.listFindings()).filter(
        (diagnosis) => isRelevant(diagnosis) && isIncluded(diagnosis),
      );
      return listSortedLabels(last).join(", ") === sorted && isAcceptable(last) ? last : null;
    };
    const found = await pollUntil(pollFindings, { timeoutMs: findingTimeoutMs, intervalMs: 200 });
    if (found !== null) return found;
    findingTimeoutMs = FINDING_TIMEOUT_MS.afterTimeout;
    const lines = last.map((diagnosis) => `  ${formatLabel(diagnosis)}: ${diagnosis.message}`);
    throw new WaitTimeoutError(`expected ${sorted}, found\n${lines.join("\n")}`);
  }
}

/** `SETTING_DRIFT redis-slave-1`, or `ONE_HOST`. */
function formatLabel({ code, node }: Diagnosis): string {
  return node === null ? code : `${code} ${node}`;
}

function listSortedLabels(found: readonly Diagnosis[]): string[] {
  return found.map(formatLabel).toSorted();
}
