import type { ChildProcess } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { LOCK_TTL_MS } from "../../../src/runtimes/hosts/agent-locks.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { findMaster, withServer, type Server } from "../../workload/cluster-access.ts";
import { LOCAL_DISK } from "./process-cluster.ts";
import type { Scenario, Stage } from "./scenario.ts";

/** The age of the writes that a crashed master may not have written to its AOF or sent to a replica. */
const UNSAFE_WRITE_AGE_MS = 2_000;

const REPLICA_LAG_MS = 1_500;
/** With this delay per key, an AOF rewrite takes about 10 s. */
const SLOW_REWRITE_DELAY_US = 15_000;

interface FaultContext extends Stage {
  command: ChildProcess;
  log: (line: string) => void;
}

/** The faults that can follow a crash point. "Master" and "replica" are the roles at the start of the trial. */
export const FAULTS = {
  async "kill-command"({ cluster, command, random, log }: FaultContext) {
    if (random() < 0.5) {
      log("killing the supervisor too");
      await cluster.killSupervisor();
    }
    command.kill("SIGKILL");
  },

  async "crash-host"({ cluster, checker, command, random, log }: FaultContext) {
    const [from, openFiles] = [Date.now() - UNSAFE_WRITE_AGE_MS, cluster.listOpenAofFiles()];
    command.kill("SIGKILL");
    await cluster.crashHost();
    // A confirmed write survives the crash of one of several hosts, but not that of all nodes.
    const safeReplicas = cluster.topology.runtime === "hosts" ? cluster.confirmingReplicas : Infinity;
    checker.allowLoss({ from, to: Date.now(), safeReplicas });
    if (random() >= 0.5) {
      log("appending null bytes to the open AOF files");
      cluster.padAofFiles(openFiles);
    }
    await cluster.bootHost();
  },

  // The command continues after each of the following faults.
  "lose-master-disk": (stage: Stage) => failNode(stage, 0, "loseDisk"),
  "lose-replica-disk": (stage: Stage) => failNode(stage, 1, "loseDisk"),
  "kill-master": (stage: Stage) => failNode(stage, 0, "killNode"),
  "kill-replica": (stage: Stage) => failNode(stage, 1, "killNode"),

  /** A write pause keeps a replica from applying the replication stream, but it still answers. */
  async "delay-replica"({ cluster, checker, log }: FaultContext) {
    await withServer(cluster, cluster.dataNodes[1]!, (redis) =>
      redis.call("CLIENT", "PAUSE", REPLICA_LAG_MS, "WRITE"),
    ).catch((error: unknown) => log(`no effect: ${String(error)}`));
    await checker.clients
      .waitForWrite(REPLICA_LAG_MS / 5)
      .catch(() => log("no client can write at this point"));
  },

  /** The command's lock expires, and the operator recovers the cluster as if the command had died. */
  async "stall-command"({ checker }: Stage) {
    await delay(LOCK_TTL_MS + 2_000);
    const [violation] = await checker.operator.recover();
    if (violation !== undefined) throw new Error(`recovering next to a stalled command: ${violation.detail}`);
  },
};

export type FaultName = keyof typeof FAULTS;

async function failNode(
  { cluster, checker }: Stage,
  index: number,
  how: "loseDisk" | "killNode",
): Promise<void> {
  const from = Date.now();
  await cluster[how](cluster.dataNodes[index]!);
  const to = Date.now();
  checker.allowLoss({ from: from - UNSAFE_WRITE_AGE_MS, to, safeReplicas: cluster.confirmingReplicas });
  if (how === "loseDisk") checker.allowErasure({ disk: LOCAL_DISK, from, to });
}

/** Lists the faults for a crash point, the severe ones first. `turn` varies their order from one point to the next. */
export function listFaults({ isOnHosts }: Scenario, turn: number): FaultName[] {
  const rotate = (names: FaultName[]) => names.map((_, index) => names[(index + turn) % names.length]!);
  return [
    ...rotate(["kill-command", "crash-host", "lose-master-disk", "lose-replica-disk"]),
    // A local lock never expires while its process exists.
    ...rotate([
      "kill-master",
      "kill-replica",
      "delay-replica",
      ...(isOnHosts ? (["stall-command"] as const) : []),
    ]),
  ];
}

/** Forces a full resync of each running replica. Returns while the AOF rewrites that follow are still in progress. */
export async function resyncReplicas({ cluster }: Stage): Promise<void> {
  const master = await findMaster(cluster);
  if (master === null) throw new Error("forcing a resync: no Sentinel reports a master");
  const resync = (node: Server) =>
    withServer(cluster, node, async (redis) => {
      const setting = (await redis.call("CONFIG", "GET", "rdb-key-save-delay")) as [string, string];
      await redis.call("CONFIG", "SET", setting[0], SLOW_REWRITE_DELAY_US);
      // A promotion changes the replication ID, which rules out a partial resync.
      await redis.multi().replicaof("NO", "ONE").replicaof(master.host, master.port).exec();
      const isLinked = async () => (await redis.info("replication")).includes("master_link_status:up");
      await waitFor(`the resync of ${node.id}`, isLinked, { timeoutMs: 60_000, intervalMs: 50 });
      await redis.call("CONFIG", "SET", ...setting); // the forked rewrite keeps its value
    }).catch((error: unknown) => {
      if (!String(error).includes("Connection is closed")) throw error; // the node is not running
    });
  await Promise.all(cluster.dataNodes.filter(({ id }) => id !== master.id).map(resync));
  await delay(UNSAFE_WRITE_AGE_MS); // some writes that no fault may lose are then missing from the outdated files
}
