import type { KeyCensusSummary } from "../../../cluster/key-groups/key-census.ts";
import type { NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { KEY_CENSUS_DETAILS_RECORD, KEY_CENSUS_RECORD } from "../../../state/memory-records.ts";
import { correctOverestimate, summarizeCensus, type KeyCensusRun } from "./census-history.ts";
import { scanKeys, type KeyScanOptions } from "./scan-keys.ts";

const QUERY_TIMEOUT_MS = 10_000;

/**
 * Takes a key census on a node and records it. An incomplete census replaces the previous one only if it explains more
 * memory.
 *
 * @param master the master's memory now, and whether it grows steadily
 * @throws {RedisError} if the node does not accept the connection
 */
export async function takeCensus(
  ctx: ObservingContext,
  node: NodeId,
  master: Pick<KeyCensusRun, "memory" | "isGrowing">,
  options: KeyScanOptions,
): Promise<KeyCensusSummary> {
  const { clock, runtime } = ctx;
  const startedAt = clock.monotonic();
  const scan = correctOverestimate(
    await withNodeConnection(ctx, node, (redis) => scanKeys(redis, options), QUERY_TIMEOUT_MS),
  );
  const run = {
    time: clock.now(),
    durationMs: Math.round(clock.monotonic() - startedAt),
    node,
    ...master,
    scan,
  };
  const earlier = await runtime.store.read(KEY_CENSUS_DETAILS_RECORD);
  const { summary, details } = summarizeCensus(run, earlier?.history ?? []);
  const previous = await runtime.store.read(KEY_CENSUS_RECORD);
  if (scan.stopReason !== null && scan.keyBytes <= (previous?.keyBytes ?? -1)) return summary;
  await runtime.store.write(KEY_CENSUS_DETAILS_RECORD, details, { synced: false });
  await runtime.store.write(KEY_CENSUS_RECORD, summary, { synced: false });
  return summary;
}
