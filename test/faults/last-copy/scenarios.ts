import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../../support/wait-timeout.ts";
import { findMaster, withServer, type Server } from "../../workload/cluster-access.ts";
import { FAULTS } from "../crash-points/inject-faults.ts";
import { fillCluster, runCommand, type Stage } from "../crash-points/scenario.ts";

/** A sequence of faults after which some writes are on only one or two nodes, which Redis then resynchronizes. */
export interface LastCopyScenario {
  name: string;
  /** The settings of individual nodes, as a flow mapping for `redis.nodes`. */
  nodesYaml?: string;
  /** Injects the faults into a cluster that has its initial keys, and no running clients. */
  inject: (stage: Stage) => Promise<void>;
}

const LARGE_VALUE_BYTES = 100_000;
const UNREPLICATED_WRITES = 200;
const WAIT_OPTIONS = { timeoutMs: 120_000, intervalMs: 250 };

/**
 * Changes the length of a value in the middle of a node's AOF after a clean stop. The other nodes have every write, so none
 * may be lost. Redis takes a length that exceeds the file for an incomplete last command, and cuts the file there.
 */
async function damageAof(stage: Stage, nodeIndex: number, length: number): Promise<void> {
  const { cluster, checker } = stage;
  await withServer(cluster, cluster.dataNodes[0]!, (redis) =>
    redis.set("large", "x".repeat(LARGE_VALUE_BYTES)),
  );
  await fillCluster(stage);
  await runCommand(stage, "down");
  const dir = join(cluster.topology.redis.nodes[nodeIndex]!.dataDir, "appendonlydir");
  const header = `$${LARGE_VALUE_BYTES}\r\n`;
  const file = readdirSync(dir)
    .map((name) => join(dir, name))
    .find((path) => readFileSync(path).includes(header));
  if (file === undefined) throw new Error(`damaging the AOF: no file in ${dir} has the large value`);
  writeFileSync(
    file,
    readFileSync(file, "latin1").replace(header, () => `$${length}\r\n`),
    "latin1",
  );
  await checker.sampleDisks();
  await checker.operator.run(["up"]); // it may fail, if `status` then shows a way out
}

/** Sends writes to the master that the `lagging` replicas never receive. Those replicas resume after `failMaster`. */
async function writeAhead(
  { cluster, checker }: Stage,
  lagging: readonly Server[],
  failMaster: (master: Server) => unknown,
): Promise<void> {
  const [master, from] = [cluster.dataNodes[0]!, Date.now()];
  const resumes = lagging.map((node) => cluster.stallNode(node));
  // A stalled replica would later read the writes from its socket.
  await withServer(cluster, master, (redis) => redis.call("CLIENT", "KILL", "TYPE", "replica"));
  const replicaCount = cluster.dataNodes.length - 1;
  await checker.clients.writeBatch(master, UNREPLICATED_WRITES, replicaCount - lagging.length);
  checker.allowLoss({ from, to: Date.now(), safeReplicas: replicaCount });
  await failMaster(master);
  await checker.sampleDisks();
  for (const resume of resumes) await resume();
  const isReplaced = async () => ((await findMaster(cluster)) ?? master).id !== master.id;
  await waitFor("the failover", isReplaced, WAIT_OPTIONS);
}

/** The master returns after the failover, and is demoted while it is running. */
async function stallMasterAhead(stage: Stage): Promise<void> {
  const { cluster } = stage;
  let resume: (() => Promise<void>) | undefined;
  await writeAhead(stage, cluster.dataNodes.slice(1), (master) => (resume = cluster.stallNode(master)));
  await resume?.();
}

export const LAST_COPY_SCENARIOS: readonly LastCopyScenario[] = [
  { name: "master-aof-cut", inject: (stage) => damageAof(stage, 0, 9 * LARGE_VALUE_BYTES) },
  { name: "master-aof-unreadable", inject: (stage) => damageAof(stage, 0, LARGE_VALUE_BYTES + 7) },
  { name: "replica-aof-cut", inject: (stage) => damageAof(stage, 1, 9 * LARGE_VALUE_BYTES) },
  {
    name: "replica-ahead",
    nodesYaml: "{ redis-slave-2: { config: { replica-priority: 0 } } }",
    inject: (stage) =>
      writeAhead(stage, [stage.cluster.dataNodes[1]!], () => FAULTS["lose-master-disk"](stage)),
  },
  {
    name: "master-ahead-crashed",
    inject: (stage) =>
      writeAhead(stage, stage.cluster.dataNodes.slice(1), (master) => stage.cluster.killNode(master)),
  },
  { name: "master-ahead-stalled", inject: stallMasterAhead },
  {
    name: "master-ahead-unsupervised",
    inject: (stage) => stage.cluster.killSupervisor().then(() => stallMasterAhead(stage)),
  },
];
