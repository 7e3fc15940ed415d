import type { Diagnosis } from "../../../src/features/diagnostics/doctor/diagnosis.ts";
import type { Context } from "../../../src/engine/context.ts";
import type { DiagnosticsOptions } from "../../../src/features/diagnostics/doctor/collect/collect-diagnostics.ts";
import { collectDiagnoses, applyDoctorFixes } from "../../../src/features/diagnostics/doctor/doctor.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

/** Codes of findings that depend on the test host rather than on the cluster. */
const HOST_FINDING_CODES: ReadonlySet<string> = new Set(["OVERCOMMIT_OFF", "HUGE_PAGES", "OUTSIDE_SERVICE"]);
/** Codes of findings that depend on the installed server's patch release. */
const VERSION_FINDING_CODES: ReadonlySet<string> = new Set(["VERSION_OUTDATED", "VERSION_UNVERIFIED"]);

/** How long to wait for a finding to appear or clear. */
const FINDING_TIMEOUT_MS = 30_000;

/**
 * Runs the `doctor` checks on a test cluster and compares the findings with a baseline recorded at creation.
 */
export class DoctorHarness {
  private constructor(
    readonly cluster: LiveCluster,
    private baseline: string[],
    private readonly options: Partial<DiagnosticsOptions>,
  ) {}

  /**
   * Waits until the findings above `info` severity are exactly those in `expectedProblems`, then records them
   * and the current `info` findings as the baseline.
   */
  static async create(
    cluster: LiveCluster,
    expectedProblems: string[] = [],
    options: Partial<DiagnosticsOptions> = {},
  ): Promise<DoctorHarness> {
    const harness = new DoctorHarness(cluster, [], { sampleIntervalMs: 200, ...options });
    await harness.waitForFindings(expectedProblems, undefined, (diagnosis) => diagnosis.severity !== "info");
    // A transient problem or an incidental slow command must not become part of the baseline.
    const advice = (await harness.listFindings()).filter(
      ({ severity, code }) => severity === "info" && code !== "SLOW_COMMANDS",
    );
    harness.baseline = [...expectedProblems, ...listSortedLabels(advice)];
    return harness;
  }

  /** Returns a harness with the same baseline for the cluster after a topology change. */
  withCluster(cluster: LiveCluster): DoctorHarness {
    return new DoctorHarness(cluster, this.baseline, this.options);
  }

  /** Returns the current findings. Findings about the host are omitted unless the `root` option is set. */
  async listFindings(ctx: Context = this.cluster.ctx): Promise<Diagnosis[]> {
    return (await collectDiagnoses(ctx, this.options)).filter(
      ({ code }) =>
        !VERSION_FINDING_CODES.has(code) &&
        (this.options.root !== undefined || !HOST_FINDING_CODES.has(code)),
    );
  }

  /**
   * Waits until the findings are exactly the baseline plus `finding`, with a message that matches
   * `messagePattern`. Returns that finding.
   */
  async waitForOnlyFinding(finding: string, messagePattern = /^/): Promise<Diagnosis> {
    const isMatch = (diagnosis: Diagnosis) =>
      formatLabel(diagnosis) === finding && messagePattern.test(diagnosis.message);
    const found = await this.waitForFindings([...this.baseline, finding], (all) => all.some(isMatch));
    return found.find(isMatch) as Diagnosis;
  }

  /**
   * Waits for `finding` with a matching message and returns it, ignoring all other findings. Use this for
   * faults that also cause secondary findings.
   */
  async waitForFinding(finding: string, messagePattern = /^/): Promise<Diagnosis> {
    const isMatch = (diagnosis: Diagnosis) =>
      formatLabel(diagnosis) === finding && messagePattern.test(diagnosis.message);
    const [found] = await this.waitForFindings([finding], undefined, isMatch);
    return found as Diagnosis;
  }

  /** Waits until the findings match the baseline again. */
  async waitForBaseline(): Promise<void> {
    await this.waitForFindings(this.baseline);
  }

  /** Applies the finding's remedy, as `doctor --fix` would. Throws if the finding has none. */
  async applyRemedy({ fix }: Diagnosis): Promise<void> {
    if (fix === null) throw new Error("the finding has no automatic fix");
    await applyDoctorFixes(this.cluster.ctx, [fix]);
  }

  /**
   * Waits until the findings are exactly `expected` and satisfy `isAcceptable`. Findings that `isIncluded`
   * rejects are ignored.
   */
  private async waitForFindings(
    expected: string[],
    isAcceptable: (found: Diagnosis[]) => boolean = () => true,
    isIncluded: (diagnosis: Diagnosis) => boolean = () => true,
  ): Promise<Diagnosis[]> {
    let last: Diagnosis[] = [];
    const sorted = expected.toSorted().join(", ");
    // On a busy host any command can be slow, and is then reported from the slow log for an hour.
    const isRelevant = (diagnosis: Diagnosis) =>
      diagnosis.code !== "SLOW_COMMANDS" || expected.includes(formatLabel(diagnosis));
    const pollFindings = async () => {
      last = (await this.listFindings()).filter(
        (diagnosis) => isRelevant(diagnosis) && isIncluded(diagnosis),
      );
      return listSortedLabels(last).join(", ") === sorted && isAcceptable(last) ? last : null;
    };
    return waitFor(`exactly the findings [${sorted}]`, pollFindings, {
      timeoutMs: FINDING_TIMEOUT_MS,
      intervalMs: 200,
      describeState: () => last.map((diagnosis) => `${formatLabel(diagnosis)}: ${diagnosis.message}`),
    });
  }
}

/** Returns the finding's code followed by its node, if any: `SETTING_DRIFT redis-slave-1` or `ONE_HOST`. */
function formatLabel({ code, node }: Diagnosis): string {
  return node === null ? code : `${code} ${node}`;
}

function listSortedLabels(found: readonly Diagnosis[]): string[] {
  return found.map(formatLabel).toSorted();
}
