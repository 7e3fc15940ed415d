import { withServer } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "../checker/cluster-under-test.ts";
import { queryInfoField } from "../checker/inspect-servers.ts";
import type { Operator } from "../checker/operator.ts";
import type { Violation } from "../checker/write-rules.ts";

/** The values that a successful operation changes for good, whatever faults follow it. */
export interface OperationTraces {
  epoch: number;
  runIds: Map<string, string | null>;
}

/** Reads the config epoch and each node's run ID from a healthy cluster. */
export async function readOperationTraces(cluster: ClusterUnderTest): Promise<OperationTraces> {
  const fields = (await withServer(cluster, cluster.sentinels[0]!, (redis) =>
    redis.call("SENTINEL", "MASTER", cluster.name),
  )) as string[];
  const runIds = cluster.dataNodes.map(
    async (node) => [node.id, await queryInfoField(cluster, node, "run_id")] as const,
  );
  return {
    epoch: Number(fields[fields.indexOf("config-epoch") + 1]),
    runIds: new Map(await Promise.all(runIds)),
  };
}

/** Returns a violation for each command of `operator` that reported success without its effect. */
export async function checkOperationClaims(
  cluster: ClusterUnderTest,
  operator: Operator,
  before: OperationTraces,
): Promise<Violation[]> {
  const after = await readOperationTraces(cluster);
  const hasRestarted = (id: string) => before.runIds.get(id) !== after.runIds.get(id);
  const hasEffect = async ([command, argument]: readonly string[], out: string) => {
    if (command === "switchover") return after.epoch !== before.epoch;
    if (command === "restart" || command === "reinit")
      return cluster.dataNodes.every(({ id }) => id !== (argument ?? id) || hasRestarted(id));
    if (command !== "backup" || argument !== undefined) return true;
    return (await operator.run(["backup", "verify", /dump-[\w-]+/.exec(out)?.[0] ?? "latest"])).code === 0;
  };
  const violations: Violation[] = [];
  for (const { args, out } of operator.commands.filter(({ code }) => code === 0))
    if (!(await hasEffect(args, out)))
      violations.push({
        rule: "false-success",
        detail: `vedette ${args.join(" ")} succeeded without its effect`,
      });
  return violations;
}
