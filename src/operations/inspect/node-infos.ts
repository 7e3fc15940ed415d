import { queryNodeBatch } from "../../cluster/ask.ts";
import { parseInfo, getReplicationInfo, getServerInfo, type ParsedInfo } from "../../redis/info.ts";
import type { ClusterNode } from "../../topology/model.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../context.ts";

/** INFO of one node, or why there is none. */
export interface NodeInfo {
  node: ClusterNode;
  /** The role that the node says it has now, whatever its name. */
  role: "master" | "replica" | "sentinel" | null;
  /** The sections asked for; null when the node did not answer. */
  info: ParsedInfo | null;
  error: string | null;
}

/** `section` as INFO takes it; null gives what INFO gives by default. */
export async function fetchNodeInfo(
  ctx: Context,
  node: ClusterNode,
  section: string | null,
): Promise<NodeInfo> {
  const { access, clock } = ctx;
  const infoCommand: [string, ...string[]] = section === null ? ["INFO"] : ["INFO", section];
  // The first for the role: a section alone does not say it.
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

/** As parseInfo, with the sections that have a heading and nothing below: `keyspace` of an empty node. */
function parseInfoWithEmptySections(text: string): ParsedInfo {
  const info = parseInfo(text);
  for (const [, name = ""] of text.matchAll(/^# (\w+)\r?$/gm)) {
    if (!info.has(name.toLowerCase())) info.set(name.toLowerCase(), new Map());
  }
  return info;
}

function getReportedRole(info: ParsedInfo): NodeInfo["role"] {
  return getServerInfo(info).mode === "sentinel" ? "sentinel" : getReplicationInfo(info).role;
}

/** For `--json`: values as the server writes them. */
export function toNodeInfoJson(cluster: string, infos: readonly NodeInfo[]) {
  return {
    schema: 1,
    cluster,
    nodes: infos.map(({ node, role, info, error }) => ({
      node: node.id,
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
