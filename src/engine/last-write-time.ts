import { text } from "node:stream/consumers";
import { getDirectiveValue, type RedisNode } from "../config/topology.ts";
import type { NodeDataFileManager } from "../runtimes/interface/node-data.ts";

/** The start script's record of the AOF's state; see assets/lib/file-evidence.sh. */
const AOF_STATE_FILE = "vedette-aof-state";

/**
 * Returns when the files that a node loads were last written (Unix ms), or null if it has none. The RDB file counts if the
 * node has no AOF or an outdated one (`prefer_newer_rdb` in assets/lib/rdb-start.sh).
 *
 * @throws if the node's files cannot be read
 */
export async function readLastWriteTime(
  data: Pick<NodeDataFileManager, "list" | "read">,
  node: RedisNode,
): Promise<number | null> {
  const files = await data.list(node.id, ".");
  const aofDir = getDirectiveValue(node, "appenddirname") ?? "appendonlydir";
  const aofFiles = node.appendOnly ? await data.list(node.id, aofDir) : [];
  const hasState = node.appendOnly && files.some(({ name }) => name === AOF_STATE_FILE);
  const countsRdb =
    !node.appendOnly ||
    aofFiles.some(({ name }) => name.endsWith(".incr")) ||
    (hasState && (await text(await data.read(node.id, AOF_STATE_FILE, 0, 64))).startsWith("outdated"));
  const rdbName = getDirectiveValue(node, "dbfilename") ?? "dump.rdb";
  const times = [
    ...aofFiles.filter(({ name }) => /\.(?:aof|rdb)$/.test(name)),
    ...files.filter(({ name }) => countsRdb && name === rdbName),
  ].flatMap(({ bytes, modifiedAtMs }) => (bytes > 0 ? modifiedAtMs : []));
  return times.length === 0 ? null : Math.max(...times);
}
