import { join } from "node:path";
import { tryReadDir } from "../../../src/base/file-reads.ts";
import type { CurrentServer } from "../../support/servers/current-servers.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { requireSuccess } from "../../support/hosts/test-hosts.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { Checker } from "../checker/checker.ts";
import { isAcknowledged } from "../../workload/data-model.ts";
import { listRoleProblems, queryInfoField } from "../checker/inspect-servers.ts";
import type { PrintedFinding } from "../checker/operator.ts";
import type { Violation } from "../checker/write-rules.ts";
import { FAULTS } from "../crash-points/inject-faults.ts";
import { LocalCluster } from "../crash-points/local-cluster.ts";
import { runCommand, startLoad, type Scenario, type Stage } from "../crash-points/scenario.ts";
import { SCENARIOS } from "../crash-points/scenarios.ts";
import type { Trial } from "../trial-results.ts";
import { CpuQuota } from "./cpu-quota.ts";

const CLUSTER_YAML = "redis: { }\nsentinel: { }\n";
const WAIT_OPTIONS = { timeoutMs: 1_200_000, intervalMs: 2_000 };
/** The findings that a running server contradicts. */
const FAILURE_CODE =
  /^(NODE_(DOWN|UNREACHABLE)|MASTER_DOWN|SENTINEL_DOWN|NO_(QUORUM|MASTER)|APPLICATION_OVERLOAD)$/;

const CRASH_FAILOVER: Scenario = {
  name: "crash-failover",
  async prepare(stage) {
    await startLoad(stage);
    await FAULTS["kill-master"](stage);
    await stage.checker.clients.waitForWrite(WAIT_OPTIONS.timeoutMs);
    const hasRoles = async () => (await listRoleProblems(stage.cluster)).length === 0;
    await waitFor("the old master to rejoin", hasRoles, WAIT_OPTIONS);
    return { args: ["up"] };
  },
};

const ARCHIVE: Scenario = {
  name: "archive",
  getYaml: async () => "backup: { pointInTime: true, archiveInterval: 1m }\n",
  async prepare(stage) {
    await startLoad(stage);
    const hasChain = async () =>
      tryReadDir(join(stage.cluster.dir, "backups")).some((name) => name.endsWith(".json"));
    await waitFor("the first archive run", hasChain, WAIT_OPTIONS);
    const args = ["restore", "--to-time", new Date(Date.now() + 5_000).toISOString(), "--dry-run"];
    const isArchived = async () => (await stage.checker.operator.run(args)).code === 0;
    await waitFor("the archive to cover that time", isArchived, { ...WAIT_OPTIONS, intervalMs: 60_000 });
    return { args };
  },
};

/** The operations that must succeed on a starved host. Each trial also covers `up`. */
export const OVERLOAD_SCENARIOS = [
  CRASH_FAILOVER,
  ...SCENARIOS.filter(({ name }) => ["switchover", "switchover-proxy", "backup", "restore"].includes(name)),
  ARCHIVE,
];

/** Creates a trial in which a new cluster and all commands share a quarter of a core with busy loops. */
export function createOverloadTrial(scenario: Scenario, server: CurrentServer | null): Trial {
  return {
    id: `overload: ${scenario.name} [${server?.name ?? "default server"}]`,
    async run(context) {
      const quota = new CpuQuota();
      const cluster = await LocalCluster.create(
        CLUSTER_YAML + (server?.yaml ?? "") + ((await scenario.getYaml?.()) ?? ""),
      );
      cluster.commandPrefix = quota.commandPrefix;
      const cleanups = [() => cluster.destroy(context.artifactDir)];
      try {
        context.log(requireSuccess("vedette up", await cluster.run(["up"])));
        const random = createSeededRandom(1);
        const checker = await Checker.create(cluster, context, random);
        cleanups.push(() => checker.stop());
        const onCleanup = (cleanUp: () => Promise<void>) => void cleanups.push(cleanUp);
        return await runStarved({ cluster, checker, random, onCleanup }, scenario, quota);
      } finally {
        quota.lift();
        await Promise.all(cleanups.map((cleanUp) => cleanUp()));
        await quota.remove();
      }
    },
  };
}

async function runStarved(stage: Stage, scenario: Scenario, quota: CpuQuota): Promise<Violation[]> {
  const { cluster, checker } = stage;
  const queryReplicaRuns = async () =>
    String(
      await Promise.all(cluster.dataNodes.slice(1).map((node) => queryInfoField(cluster, node, "run_id"))),
    );
  const firstRuns = await queryReplicaRuns();
  const operation = await scenario.prepare(stage);
  await checker.sampleDisks();
  await runCommand(stage, ...operation.args);
  const result = checker.operator.commands.at(-1)!;
  const claims = await listFalseStatusClaims(stage);
  quota.lift();
  const recovery = await checker.operator.recover();
  if (recovery.length > 0) return recovery;
  if (scenario.name !== "restore" && (await queryReplicaRuns()) !== firstRuns)
    return [{ rule: "final-state", detail: "a healthy replica was restarted" }];
  await operation.complete?.();
  const violations = await checker.check();
  claims.push(...((await operation.listFalseClaims?.(result)) ?? []));
  return [...violations, ...claims.map((detail): Violation => ({ rule: "false-success", detail }))];
}

/** Runs `status` while all servers are running, and lists the failures that it reports anyway. */
async function listFalseStatusClaims({ checker: { clients, operator } }: Stage): Promise<string[]> {
  const first = clients.writes.length;
  const { findings, writes } = JSON.parse((await operator.run(["status", "--json"])).out) as {
    findings: PrintedFinding[];
    writes: { ok: boolean | null; endpoints: { ok: boolean | null }[] };
  };
  const finished = clients.writes.slice(first).filter(({ sentAt, endedAt }) => endedAt > sentAt);
  const isContradicted =
    (writes.ok === false || writes.endpoints.some(({ ok }) => ok === false)) &&
    finished.every(isAcknowledged);
  return [
    ...findings.filter(({ code }) => FAILURE_CODE.test(code)).map(({ message }) => `status says: ${message}`),
    ...(isContradicted ? ["status reports a write outage, but every write succeeded"] : []),
  ];
}
