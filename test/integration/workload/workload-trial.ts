import { tmpdir } from "node:os";
import { expect } from "vitest";
import type { CheckOptions } from "../../faults/checker/checker.ts";
import { listRoleProblems } from "../../faults/checker/inspect-servers.ts";
import type { Violation } from "../../faults/checker/write-rules.ts";
import { LocalCluster } from "../../faults/crash-points/local-cluster.ts";
import type { Stage } from "../../faults/crash-points/scenario.ts";
import { withStage } from "../../faults/crash-points/with-stage.ts";
import { runTrial, type Trial, type TrialResult } from "../../faults/trial-results.ts";
import { getSelectedServer } from "../../support/servers/current-servers.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import type { WorkloadShape } from "../../workload/application.ts";
import { findMaster, requireMaster, type Server } from "../../workload/cluster-access.ts";
import { readData } from "../../workload/read-data.ts";

export const WAIT_OPTIONS = { timeoutMs: 90_000, intervalMs: 250 };

/** Longer than the supervisor takes to open an incident. */
const QUIET_MS = 10_000;

export interface WorkloadTrial extends CheckOptions {
  /** The value of `redis.config`, as a flow mapping. */
  redisConfig?: string;
  /** The value of `redis.nodes`, as a flow mapping. */
  nodesYaml?: string;
  /** The default is longer than any stall of a busy host. */
  downAfter?: string;
  /** Additional keys of `vedette.yaml`. */
  yaml?: string;
  workload?: Partial<WorkloadShape>;
  /** Acts on a filled cluster. Its clients start afterward, unless this calls `stage.checker.clients.start`. */
  act(stage: Stage, master: Server): Promise<void>;
  /** Asserts on the master's values once the checker has followed the advice, because its rules only forbid harm. */
  expectValues?(values: ReadonlyMap<string, string>): void;
}

/** Runs a trial of the fault harness on a new local cluster, and expects no violation. */
export async function expectTrialToPass(settings: WorkloadTrial): Promise<TrialResult> {
  const result = await runTrial(
    createTrial(settings, (stage, master) => actAndCheck(settings, stage, master)),
    tmpdir(),
  );
  expect(result.violations, `the timeline and the logs are in ${result.artifactDir}`).toEqual([]);
  return result;
}

/** Waits until the Sentinels report another master, and returns it. */
export function waitForFailover({ cluster }: Stage, master: Server): Promise<Server> {
  const findNewMaster = async () => {
    const current = await findMaster(cluster);
    return current?.id !== master.id && current;
  };
  return waitFor(`the replacement of ${master.id}`, findNewMaster, {
    ...WAIT_OPTIONS,
    describeState: () => listRoleProblems(cluster),
  });
}

/** Waits until every node replicates from the master. */
export async function waitForRoles({ cluster }: Stage): Promise<void> {
  const hasRoles = async () => (await listRoleProblems(cluster)).length === 0;
  await waitFor("all nodes to follow one master", hasRoles, {
    ...WAIT_OPTIONS,
    describeState: () => listRoleProblems(cluster),
  });
}

type ClusterSettings = Omit<WorkloadTrial, "act">;

/** Runs a test on a new, filled cluster, without the final check, for a scenario that the checker's rules do not describe. */
export async function withWorkloadCluster(
  settings: ClusterSettings,
  test: (stage: Stage) => Promise<void>,
): Promise<void> {
  const result = await runTrial(
    createTrial(settings, (stage) => test(stage).then(() => [])),
    tmpdir(),
  );
  expect(result.violations, `the timeline and the logs are in ${result.artifactDir}`).toEqual([]);
}

async function actAndCheck(settings: WorkloadTrial, stage: Stage, master: Server): Promise<Violation[]> {
  const { cluster, checker } = stage;
  await settings.act(stage, master);
  await checker.clients.stop();
  const recovery = await checker.operator.recover();
  if (recovery.length > 0) return recovery;
  checker.clients.start();
  const violations = await checker.check({ quietMs: QUIET_MS, ...settings });
  if (violations.length === 0)
    settings.expectValues?.((await readData(cluster, await requireMaster(cluster))).values);
  return violations;
}

function createTrial(
  settings: ClusterSettings,
  run: (stage: Stage, master: Server) => Promise<Violation[]>,
): Trial {
  const { redisConfig = "{}", nodesYaml = "{}", downAfter = "20s", yaml = "", workload = {} } = settings;
  const clusterYaml = `redis: { config: ${redisConfig}, nodes: ${nodesYaml} }
sentinel: { downAfter: ${downAfter}, failoverTimeout: 10s, periods: { info: 1s, publish: 1s, tilt: 5s } }
${getSelectedServer(process.env)?.yaml ?? ""}${yaml}`;
  return {
    id: expect.getState().currentTestName ?? "workload",
    async run(context) {
      const cluster = await LocalCluster.create(clusterYaml);
      return withStage({ cluster, context, random: createSeededRandom(1), workload }, async (stage) => {
        const master = await requireMaster(cluster);
        await stage.checker.clients.fillServer(master);
        return run(stage, master);
      });
    },
  };
}
