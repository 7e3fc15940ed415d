// Waits for state that reaches the disk some time after a write is acknowledged. A test that kills every node must
// wait for the state that it expects to survive.
import { readFileSync } from "node:fs";
import type { NodeId } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

/**
 * Waits until the key is in the node's AOF. While an fsync is in progress, `everysec` buffers
 * writes in memory for up to 2 s (`flushAppendOnlyFile`), and a kill would lose them.
 * @param key is searched as a substring, so it must not occur in the files for another reason
 */
export async function waitForKeyInAof(cluster: LiveCluster, node: NodeId, key: string): Promise<void> {
  const dir = cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  const aofDir = `${dir}/appendonlydir`;
  // Check only the files in the manifest, which Redis loads at startup. While the AOF is being recreated,
  // writes go to another file.
  const isKeyWritten = async () => {
    try {
      const manifest = readFileSync(`${aofDir}/appendonly.aof.manifest`, "utf8");
      const files = [...manifest.matchAll(/^file (\S+) /gm)].map(([, file = ""]) => `${aofDir}/${file}`);
      return files.some((file) => readFileSync(file).includes(key));
    } catch {
      return null; // A file was replaced after the manifest was read.
    }
  };
  await waitFor("the key to be written to the AOF", isKeyWritten, { timeoutMs: 10_000 });
}

/**
 * Waits until the supervisor has recorded a replication position with `keyCount` keys for every data node.
 *
 * The supervisor observes the cluster every 1 to 2 s, so `up` can return before it has seen a replica in sync.
 * After a full restart, it makes no replica eligible for promotion unless every replica has a recorded position.
 */
export async function waitForRecordedPositions(cluster: LiveCluster, keyCount: number): Promise<void> {
  const areAllPositionsRecorded = async () => {
    const { positions } = await cluster.runtime.nodeRecords.read();
    return cluster.listDataNodeIds().every((id) => positions?.nodes[id]?.keys === keyCount);
  };
  await waitFor(`the recorded positions of all nodes to have ${keyCount} keys`, areAllPositionsRecorded, {
    timeoutMs: 30_000,
    describeState: () => cluster.runtime.nodeRecords.read(),
  });
}
