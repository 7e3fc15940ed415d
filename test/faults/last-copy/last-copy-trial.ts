import { setTimeout as delay } from "node:timers/promises";
import type { CurrentServer } from "../../support/servers/current-servers.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { withServer } from "../../workload/cluster-access.ts";
import { listRewrites } from "../checker/inspect-servers.ts";
import type { Violation } from "../checker/write-rules.ts";
import { LocalCluster } from "../crash-points/local-cluster.ts";
import { fillCluster, type Stage } from "../crash-points/scenario.ts";
import { withStage } from "../crash-points/with-stage.ts";
import type { Trial } from "../trial-results.ts";
import type { LastCopyScenario } from "./scenarios.ts";

const SENTINEL_YAML =
  "sentinel: { downAfter: 5s, failoverTimeout: 5s, periods: { info: 1s, publish: 1s, tilt: 5s } }\n";
/** How long the nodes and the supervisor have to delete a copy that they should keep. */
const RETENTION_MS = 15_000;

/** Creates a trial that runs a scenario on a new local cluster. */
export function createLastCopyTrial(scenario: LastCopyScenario, server: CurrentServer | null): Trial {
  return {
    id: `last-copy: ${scenario.name} [${server?.name ?? "default server"}]`,
    async run(context) {
      const cluster = await LocalCluster.create(
        `redis: { nodes: ${scenario.nodesYaml ?? "{}"} }\n${SENTINEL_YAML}${server?.yaml ?? ""}`,
      );
      const random = createSeededRandom(1);
      return withStage({ cluster, context, random }, (stage) => runScenario(stage, scenario));
    },
  };
}

async function runScenario(stage: Stage, scenario: LastCopyScenario): Promise<Violation[]> {
  const { cluster, checker } = stage;
  await fillCluster(stage);
  await scenario.inject(stage);
  checker.clients.start();
  const recovery = await checker.operator.recover();
  if (recovery.length > 0) return recovery;
  // A copy must also outlast the next replacement of the node's files.
  const isIdle = async () => (await listRewrites(cluster)).length === 0;
  await waitFor("the end of the AOF rewrites", isIdle, { timeoutMs: 60_000, intervalMs: 250 });
  for (const node of cluster.dataNodes) await withServer(cluster, node, (redis) => redis.bgrewriteaof());
  await delay(RETENTION_MS);
  return checker.check();
}
