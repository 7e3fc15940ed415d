import { readdirSync, statSync, existsSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorCode } from "../../errors.ts";
import type { NodeId, RedisNode, SentinelNode, Topology, ClusterNode } from "../../topology/model.ts";
import { HEAD_BYTES } from "../data-format.ts";
import { redisRecord, sentinelRecord, type Records } from "../records.ts";
import type { Placed } from "../readdress.ts";
import { readText } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { readPositions } from "../state/supervision.ts";
import { movedFrom, readMarker, realPath } from "../state/state-dir.ts";
import { withFile, bytesAt } from "../file-reads.ts";
import { LocalCopy } from "./working-copy.ts";
import { NO_SECRETS } from "../secrets.ts";
import type { Places } from "../unread-data.ts";

const PLACES: Places = { size: sizeOf, real: realPath, head: headOf, mentions: aofMentions };

/** Reads what every node and Sentinel of this machine has written down of itself. */
export function readRecords(topology: Topology, paths: StatePaths, placed: readonly Placed[]): Records {
  // Passwords say nothing of roles and data.
  const copyOf = (node: ClusterNode) => new LocalCopy({ topology, paths, secrets: NO_SECRETS }, node);
  const here = (conf: string | null) => (conf === null ? null : whereItIsNow(conf, topology, paths));
  const ofRedis = (node: RedisNode) => {
    const copy = copyOf(node);
    const { conf, started } = copy.readdressed(placed);
    return redisRecord(node, {
      conf: here(conf),
      next: here(copy.next()),
      started,
      dataId: dataIdOf(node),
      ...PLACES,
    });
  };
  const ofSentinel = (node: SentinelNode) =>
    sentinelRecord(node.id, topology.name, copyOf(node).readdressed(placed).conf);
  return {
    redis: topology.redis.nodes.map(ofRedis),
    sentinels: topology.sentinel.nodes.map(ofSentinel),
    positions: readPositions(paths),
  };
}

/** The names of the data sets that Redis nodes hold. */
export function readDataSets(topology: Topology): Record<NodeId, string | null> {
  return Object.fromEntries(topology.redis.nodes.map((node) => [node.id, dataIdOf(node)?.trim() || null]));
}

function dataIdOf({ dataDir }: RedisNode): string | null {
  return readText(join(dataDir, "vedette-data-id"));
}

/** A configuration whose `dir` is where a project that was moved or copied has it: the old one may be another cluster's. */
function whereItIsNow(conf: string, { baseDir }: Topology, paths: StatePaths): string {
  const root = movedFrom(paths);
  const file = readMarker(paths)?.topology;
  if (root === null || file === undefined) return conf;
  const places: [from: string, to: string][] = [
    [root, paths.root],
    [dirname(join(root, file)), baseDir],
  ];
  return conf.replace(/^dir "?([^"\n]*)"?$/m, (line, dir: string) => {
    const [from, to] = places.find(([old]) => dir.startsWith(`${old}/`)) ?? [];
    return from === undefined ? line : `dir "${to}${dir.slice(from.length)}"`;
  });
}

function sizeOf(path: string): number {
  try {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat?.isDirectory() ? readdirSync(path).length : (stat?.size ?? 0);
  } catch (error) {
    if (errorCode(error) === "ENOTDIR") return 0; // there is a file in the place of its directory
    throw error;
  }
}

function headOf(path: string): string {
  try {
    return withFile(path, (fd) => bytesAt(fd, 0, HEAD_BYTES)).toString("latin1");
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(errorCode(error) ?? "")) return "";
    throw error;
  }
}

const CHUNK_BYTES = 4 * 1024 * 1024;

/** Whether an append-only file in a directory has this command: a server that does not know it cannot start from them. */
export function aofMentions(dir: string, command: string): boolean {
  if (!existsSync(dir)) return false;
  const files = readdirSync(dir).filter((name) => name.endsWith(".aof"));
  const wanted = `\r\n${command.toLowerCase()}\r\n`;
  return files.some((name) => withFile(join(dir, name), (fd) => mentions(fd, wanted)));
}

function mentions(fd: number, wanted: string): boolean {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  let before = "";
  for (;;) {
    const bytes = readSync(fd, chunk);
    if (bytes === 0) return false;
    const text = before + chunk.toString("latin1", 0, bytes).toLowerCase();
    if (text.includes(wanted)) return true;
    before = text.slice(-wanted.length); // it may lie across two chunks
  }
}
