import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { renderAdvice } from "../../../src/base/remedy.ts";
import { findMaster, withServer } from "../../workload/cluster-access.ts";
import { getReceipt } from "../../workload/actions.ts";
import { listProcedures } from "../checker/read-advice.ts";
import { DATA_SET_KEY, readData } from "../../workload/read-data.ts";
import { fillCluster, INITIAL_KEYS, runCommand, startLoad, type Scenario, type Stage } from "./scenario.ts";

/** Creates a scenario in which the backup has the data set `restored`, and the cluster has the data set `previous`. */
function createRestoreScenario(name: string, argument: string): Scenario {
  return {
    name,
    async prepare(stage) {
      const { cluster, checker } = stage;
      await fillCluster(stage);
      await labelDataSet(stage, "restored");
      await runCommand(stage, "backup");
      await labelDataSet(stage, "previous");
      await checker.clients.writeBatch(cluster.dataNodes[0]!, 20);
      checker.clients.start();
      if (argument !== "latest") await runCommand(stage, "restore", "latest");
      return {
        args: ["restore", argument],
        async complete() {
          if (argument !== "latest") await finishRestore(stage, argument);
          else await checkRollback(stage);
        },
        listFalseClaims: () => listFalseRestoreClaims(stage),
      };
    },
  };
}

/** A restore promises that it can be rolled back, and no fault erases every node's disk. Half of the trials do roll back. */
async function checkRollback(stage: Stage): Promise<void> {
  const findings = await stage.checker.operator.readFindings();
  if (!findings.some(({ code }) => code === "RESTORE_NOT_COMMITTED")) return;
  const { code, err } = await stage.cluster.run(["restore", "--rollback", "--dry-run"]);
  if (code !== 0 && !err.includes("--rollback --node")) throw new Error(`no rollback is possible: ${err}`);
  if (stage.random() < 0.5) await finishRestore(stage, "--rollback");
}

/** Commits or rolls back a pending restore if `status` still offers it, and otherwise runs what `status` offers. */
async function finishRestore(stage: Stage, flag: string): Promise<void> {
  const finding = (await stage.checker.operator.readFindings()).find(
    ({ code }) => code === "RESTORE_NOT_COMMITTED",
  );
  if (finding === undefined) return;
  const offered = listProcedures(renderAdvice(finding.remedy));
  const wanted = offered.find(({ commands }) => commands[0]!.args!.includes(flag));
  await stage.checker.operator.follow(wanted ?? offered[0]!);
}

async function listFalseRestoreClaims({ cluster, checker }: Stage): Promise<string[]> {
  const { dataSet } = await readData(cluster, (await findMaster(cluster))!);
  const restores = checker.operator.commands.filter(
    ({ args }) => args[0] === "restore" && args[1] !== "--commit" && !args.includes("--keys"),
  );
  const { args, code } = restores.at(-1)!;
  const expected = args.includes("--rollback") ? "previous" : "restored";
  if (dataSet === null) return ["the cluster has neither the previous nor the restored data"];
  return code === 0 && dataSet !== expected
    ? [`${args.join(" ")} succeeded, but the cluster has the ${dataSet} data`]
    : [];
}

/** Checks that at least `minCount` backups are listed as verified, and that each of them has the initial keys. */
async function listFalseBackupClaims(stage: Stage, minCount: number): Promise<string[]> {
  const { backups } = JSON.parse(await runCommand(stage, "backup", "list", "--json")) as {
    backups: { id: string; target: string; verified: boolean }[];
  };
  const files = backups
    .filter(({ verified }) => verified)
    .map(({ id, target }) => join(target, `${id}.rdb.gz`));
  const isComplete = (file: string) => {
    const rdb = existsSync(file) ? gunzipSync(readFileSync(file)) : Buffer.alloc(0);
    return stage.checker.clients.writes
      .slice(0, INITIAL_KEYS)
      .every((write) => rdb.includes(getReceipt(write)));
  };
  return [
    ...(files.length < minCount ? [`${files.length} backups are verified instead of ${minCount}`] : []),
    ...files
      .filter((file) => !isComplete(file))
      .map((file) => `${file} is listed as verified, but lacks keys`),
  ];
}

export const BACKUP_SCENARIOS: Scenario[] = [
  createRestoreScenario("restore", "latest"),
  createRestoreScenario("restore-commit", "--commit"),
  createRestoreScenario("restore-rollback", "--rollback"),
  {
    name: "backup",
    async prepare(stage) {
      await startLoad(stage);
      return {
        args: ["backup"],
        complete: async () => void (await runCommand(stage, "backup")),
        listFalseClaims: ({ code }) => listFalseBackupClaims(stage, code === 0 ? 2 : 1),
      };
    },
  },
  {
    name: "prune",
    getYaml: async () => "backup: { keep: { hourly: 1, daily: 0, weekly: 0, monthly: 0 } }\n",
    async prepare(stage) {
      await startLoad(stage);
      for (let count = 0; count < 3; count++) await runCommand(stage, "backup");
      // Retention keeps manual backups. `asScheduledJob` would also affect the trials that run concurrently.
      for (const { id, target } of JSON.parse(await runCommand(stage, "backup", "list", "--json")).backups) {
        const file = join(target, `${id}.json`);
        writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), isScheduled: true }));
      }
      return { args: ["backup", "prune", "--apply"], listFalseClaims: () => listFalseBackupClaims(stage, 1) };
    },
  },
];

/** Sets the label of the data set on all nodes. */
async function labelDataSet({ cluster }: Stage, label: string): Promise<void> {
  await withServer(cluster, cluster.dataNodes[0]!, async (redis) => {
    await redis.set(DATA_SET_KEY, label);
    await redis.wait(cluster.confirmingReplicas, 0);
  });
}
