import type { JsonHeader } from "../../../base/json-header.ts";
import { queryNodeBatch } from "../../../cluster/status/batch-query.ts";
import { parseInfo, getReplicationInfo, getServerInfo, type ParsedInfo } from "../../../redis/info.ts";
import type { ClusterNode } from "../../../config/topology.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../../../engine/context.ts";

/** The `INFO` output of one node, or the error that prevented reading it. */
export interface NodeInfoReply {
  node: ClusterNode;
  /** The role that the node currently reports, regardless of its name. */
  role: "master" | "replica" | "sentinel" | null;
  /** The requested sections, or null if the node did not reply. */
  info: ParsedInfo | null;
  error: string | null;
}

/**
 * Fetches the `INFO` output and the role of a node. A connection error is returned in the result.
 * @param section the argument for `INFO`, or null for the default sections
 */
export async function fetchNodeInfoReply(
  ctx: Context,
  node: ClusterNode,
  section: string | null,
): Promise<NodeInfoReply> {
  const { access, clock } = ctx;
  const infoCommand: [string, ...string[]] = section === null ? ["INFO"] : ["INFO", section];
  // The plain `INFO` provides the role, which the requested section may not contain.
  const response = await queryNodeBatch(node, [["INFO"], infoCommand], {
    access,
    timeoutMs: QUERY_TIMEOUT_MS,
    clock,
  });
  if ("error" in response) return { node, role: null, info: null, error: response.error.message };
  const [defaultInfo = "", requestedInfo = ""] = response.replies.map((reply) =>
    typeof reply === "string" ? reply : "",
  );
  return {
    node,
    role: getReportedRole(parseInfo(defaultInfo)),
    info: parseInfoWithEmptySections(requestedInfo),
    error: null,
  };
}

/**
 * Parses `INFO` output like `parseInfo`, but keeps sections without fields, such as `keyspace` on an empty
 * node.
 */
function parseInfoWithEmptySections(text: string): ParsedInfo {
  const info = parseInfo(text);
  for (const [, name = ""] of text.matchAll(/^# (\w+)\r?$/gm)) {
    if (!info.has(name.toLowerCase())) info.set(name.toLowerCase(), new Map());
  }
  return info;
}

function getReportedRole(info: ParsedInfo): NodeInfoReply["role"] {
  return getServerInfo(info).mode === "sentinel" ? "sentinel" : getReplicationInfo(info).role;
}

/** The output of `vedette info --json`. */
export interface NodeInfoJson extends JsonHeader {
  /** The data nodes and Sentinels. */
  nodes: {
    node: string;
    /** The name of its entry in `hosts`. Null with other runtimes. */
    hostName: string | null;
    host: string;
    port: number;
    kind: ClusterNode["kind"];
    role: NodeInfoReply["role"];
    /** Why the query failed. */
    error: string | null;
    /** The `INFO` fields, by lowercase section name. All values are strings. */
    info: Record<string, Record<string, string>> | null;
  }[];
}

/**
 * Returns the `INFO` output of the nodes in the form for `--json`. Values stay strings, exactly as the server
 * sent them.
 */
export function toNodeInfoReplyJson(cluster: string, infos: readonly NodeInfoReply[]): NodeInfoJson {
  return {
    schema: 1,
    cluster,
    nodes: infos.map(({ node, role, info, error }) => ({
      node: node.id,
      hostName: node.hostName ?? null,
      host: node.host,
      port: node.port,
      kind: node.kind,
      role,
      error,
      info:
        info === null
          ? null
          : Object.fromEntries([...info].map(([name, fields]) => [name, Object.fromEntries(fields)])),
    })),
  };
}
