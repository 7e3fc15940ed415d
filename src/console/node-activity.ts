import { queryNodeBatch } from "../cluster/status/batch-query.ts";
import type { ClusterNode } from "../config/topology.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../engine/context.ts";
import { readLogTail, sanitizeLog } from "../features/diagnostics/support-bundle/collect-logs.ts";
import { collectSecretsToRedact } from "../features/diagnostics/support-bundle/known-secrets.ts";
import { createRedactor } from "../features/diagnostics/support-bundle/redact.ts";
import { redactSlowlog } from "../features/diagnostics/support-bundle/redact-user-data.ts";

/**
 * A node's recent slow commands and log lines. Users of the read-only link can see them, so they are redacted
 * as in a support bundle.
 */
export interface NodeActivity {
  /** Newest first. Null for a Sentinel, or if the node did not return its slow log. */
  slowLog: ReturnType<typeof redactSlowlog> | null;
  /** Oldest first. */
  logLines: string[];
}

const SLOW_LOG_ENTRIES = 10;
const LOG_LINES = 100;
const LOG_TAIL_BYTES = 32 * 1024;

/** Reads a node's slow log and the end of its log. Throws if the runtime cannot provide the log. */
export async function readNodeActivity(ctx: Context, node: ClusterNode): Promise<NodeActivity> {
  const [slowLog, logLines] = await Promise.all([readSlowLog(ctx, node), readLogLines(ctx, node)]);
  return { slowLog, logLines };
}

async function readSlowLog(ctx: Context, node: ClusterNode): Promise<NodeActivity["slowLog"]> {
  if (node.kind !== "redis") return null;
  const options = { ...ctx, timeoutMs: QUERY_TIMEOUT_MS };
  const response = await queryNodeBatch(node, [["SLOWLOG", "GET", SLOW_LOG_ENTRIES]], options);
  return "error" in response ? null : redactSlowlog(response.replies[0]);
}

async function readLogLines({ topology, secrets, runtime }: Context, { id }: ClusterNode): Promise<string[]> {
  const { bytes } = await readLogTail(await runtime.logs.listFiles(id), LOG_TAIL_BYTES);
  const { text } = sanitizeLog(bytes.toString().split("\n"), { node: id, isServer: true }, -Infinity);
  // Collect the secrets for each read, because passwords can be rotated while the console runs.
  const redact = createRedactor(collectSecretsToRedact(topology, secrets, process.env).encodedValues);
  const lines = redact(Buffer.from(text)).bytes.toString().split("\n");
  return lines.filter((line) => line !== "").slice(-LOG_LINES);
}
