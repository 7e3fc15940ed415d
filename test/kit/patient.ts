import { until } from "../../src/clock.ts";
import type { Diagnosis } from "../../src/cluster/doctor/diagnosis.ts";
import type { Context } from "../../src/operations/context.ts";
import type { ExamineOptions } from "../../src/operations/examine/examine.ts";
import { diagnosesOf, applyRemedies } from "../../src/operations/doctor.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** The findings that the machine of the test may have, whatever the cluster does. */
const OF_THE_HOST: ReadonlySet<string> = new Set([
  "OVERCOMMIT_OFF",
  "HUGE_PAGES",
  "SOMAXCONN_LOW",
  "OUTSIDE_SERVICE",
  "VERSION_OUTDATED",
  "VERSION_UNVERIFIED",
]);

/** How long a finding may take to come or go. What one test has left behind must not cost each later one as much: ms. */
const PATIENCE_MS = { first: 30_000, later: 5_000 };
let patienceMs = PATIENCE_MS.first;

/** A cluster under the eyes of the doctor: what it has beside the findings that it had when it came. */
export class Patient {
  private constructor(
    readonly cluster: LiveCluster,
    private calm: string[],
    private readonly options: Partial<ExamineOptions>,
  ) {}

  /** As it is now is how it should be again; nothing above advice but what `grave` allows. */
  static async come(
    cluster: LiveCluster,
    grave: string[] = [],
    options: Partial<ExamineOptions> = {},
  ): Promise<Patient> {
    const patient = new Patient(cluster, [], { apartMs: 200, ...options });
    await patient.has(grave, undefined, (each) => each.severity !== "info");
    patient.calm = names(await patient.look());
    return patient;
  }

  /** After its topology has changed: it should be as it was, and the one finding less. */
  after(cluster: LiveCluster, gone?: string): Patient {
    return new Patient(
      cluster,
      this.calm.filter((each) => each !== gone),
      this.options,
    );
  }

  async look(ctx: Context = this.cluster.ctx): Promise<Diagnosis[]> {
    return (await diagnosesOf(ctx, this.options)).filter(
      ({ code }) => this.options.root !== undefined || !OF_THE_HOST.has(code),
    );
  }

  /** Waits until it has just this beside what it came with, in such words, and gives it back. */
  async shows(finding: string, words = /^/): Promise<Diagnosis> {
    const isIt = (each: Diagnosis) => name(each) === finding && words.test(each.message);
    const found = await this.has([...this.calm, finding], (all) => all.some(isIt));
    return found.find(isIt) as Diagnosis;
  }

  /** As `shows`, of what has others in its train: they may come and go. */
  async finds(finding: string, words = /^/): Promise<Diagnosis> {
    const isIt = (each: Diagnosis) => name(each) === finding && words.test(each.message);
    const [found] = await this.has([finding], undefined, isIt);
    return found as Diagnosis;
  }

  /** Waits until it is as it came. */
  async isWell(): Promise<void> {
    await this.has(this.calm);
  }

  /** Does what `doctor --fix` would. */
  async mend({ remedy }: Diagnosis): Promise<void> {
    if (remedy === null) throw new Error("there is nothing that mends it by itself");
    await applyRemedies(this.cluster.ctx, [remedy]);
  }

  /** Waits for these findings and no others; of those that `counts` leaves out it may have any. */
  private async has(
    wanted: string[],
    accepts: (found: Diagnosis[]) => boolean = () => true,
    counts: (each: Diagnosis) => boolean = () => true,
  ): Promise<Diagnosis[]> {
    let last: Diagnosis[] = [];
    const sorted = wanted.toSorted().join(", ");
    // On a busy machine any command may be slow, and stands in the log for an hour.
    const matters = (each: Diagnosis) => each.code !== "SLOW_COMMANDS" || wanted.includes(name(each));
    const look = async () => {
      last = (await this.look()).filter((each) => matters(each) && counts(each));
      return names(last).join(", ") === sorted && accepts(last) ? last : null;
    };
    const found = await until(look, { deadlineMs: patienceMs, everyMs: 200 });
    if (found !== null) return found;
    patienceMs = PATIENCE_MS.later;
    const seen = last.map((each) => `  ${name(each)}: ${each.message}`);
    throw new WaitTimeoutError(`expected ${sorted}, found\n${seen.join("\n")}`);
  }
}

/** `SETTING_DRIFT redis-slave-1`, or `ONE_HOST`. */
function name({ code, node }: Diagnosis): string {
  return node === null ? code : `${code} ${node}`;
}

function names(found: readonly Diagnosis[]): string[] {
  return found.map(name).toSorted();
}
