import { hash } from "node:crypto";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createRefusalError, describeError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { isRedisOnlyRdbHeader } from "../../cluster/versions/version-compatibility.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import { hasRelaxedRdbCheck, type NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import {
  isUnsupportedDataFormat,
  assertDataFormatSupported,
  assertDataWillBeLoaded,
  type LoadableDataFormats,
} from "./start-preconditions.ts";
import { runRdbCheck } from "../../engine/run-rdb-check.ts";
import { detectInstalledServerBuild } from "../../engine/installed-server.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";

/**
 * Refuses to start nodes that could not load their data, because a setting has changed or a newer server
 * wrote it.
 *
 * Runs the server's own `redis-check-rdb` once per format and server, because only the server knows what a
 * fork or a future version can read.
 * @throws {VedetteError} with a remediation; nothing was changed
 */
export async function assertServerCanLoadData(
  ctx: Context,
  state: { records: ClusterOnDiskState; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): Promise<void> {
  assertDataWillBeLoaded(ctx.topology, state, starting);
  const withData = state.records.redis.filter(
    ({ node, format }) => starting.includes(node) && format !== null,
  );
  if (withData.length === 0) return;
  const sandbox = await ctx.runtime.binaries.getValidationSandbox();
  const formats = [...new Set(withData.flatMap(({ format }) => format?.rdbHeader ?? []))].toSorted();
  const inParts = withData.some(({ format }) => format?.isMultiPartAof === true);
  const cacheKey = hash(
    "sha256",
    JSON.stringify(["loads", sandbox.serverBuildId, formats, inParts, hasRelaxedRdbCheck(ctx.topology)]),
  );
  if (sandbox.readCache(cacheKey) !== null) return;
  const { reader, isConclusive } = await probeRdbSupport(ctx, formats);
  assertDataFormatSupported(ctx.topology, reader, withData);
  if (isConclusive) sandbox.writeCache(cacheKey, formats.join(" "));
}

/**
 * Refuses to remove `rdb-version-check relaxed` while a node needs it for its next start. Valkey keeps an RDB that it has
 * received from Redis as the base of its AOF, until the next rewrite.
 */
export async function assertRelaxedCheckKept(ctx: Context, { redis }: ClusterOnDiskState): Promise<void> {
  const changed: NodeId[] = [];
  for (const { node, format } of redis) {
    if (!isRedisOnlyRdbHeader(format?.rdbHeader ?? "")) continue;
    const changes = await ctx.runtime.config.getPendingChanges(node);
    if (changes.some(({ name, from }) => name === "rdb-version-check" && from.length > 0)) changed.push(node);
  }
  const blocked = changed.length === 0 ? [] : await findNodesWithTooNewDataFormat(ctx, changed);
  if (blocked.length === 0) return;
  throw createRefusalError(
    `changing rdb-version-check: ${formatList(blocked)} could not start again, because the files still have the RDB format of Redis`,
    advise`set ${setting("redis.config.rdb-version-check", "relaxed")} in ${CONFIG_FILE} again; before you remove it, run ${vedette`connect NODE -- BGREWRITEAOF`} for each of these nodes (BGSAVE without an AOF)`,
  );
}

/** Returns those of the given nodes whose data format is too new for the installed server. */
export async function findNodesWithTooNewDataFormat(
  ctx: Context,
  nodes: readonly NodeId[],
): Promise<NodeId[]> {
  const { redis } = await ctx.runtime.nodeRecords.read();
  const withData = redis.flatMap(({ node, format }) =>
    format && nodes.includes(node) ? [{ node, format }] : [],
  );
  if (withData.length === 0) return [];
  const { reader } = await probeRdbSupport(ctx, [
    ...new Set(withData.flatMap(({ format }) => format.rdbHeader ?? [])),
  ]);
  return withData.filter(({ format }) => isUnsupportedDataFormat(reader, format)).map(({ node }) => node);
}

/**
 * Tests which RDB formats the installed server rejects. `isConclusive` is false if `redis-check-rdb` could
 * not be run; the server then reports any problem when it starts.
 */
async function probeRdbSupport(
  ctx: Context,
  formats: readonly string[],
): Promise<{ reader: LoadableDataFormats; isConclusive: boolean }> {
  await using dir = await mkdtempDisposable(join(tmpdir(), "vedette-read-"));
  const results = new Map<string, boolean | null>();
  for (const format of formats) results.set(format, await canReadRdbFormat(ctx, dir.path, format));
  const refuses = new Set(formats.filter((format) => results.get(format) === false));
  const { version } = await detectInstalledServerBuild(ctx, "checking the data format");
  return {
    reader: { version, unsupportedFormats: refuses },
    isConclusive: ![...results.values()].includes(null),
  };
}

/**
 * Tests whether the server can read an RDB format, using an empty RDB file: the header, the EOF opcode and a
 * zero checksum. Returns null if the result is inconclusive.
 */
async function canReadRdbFormat(ctx: Context, dir: string, format: string): Promise<boolean | null> {
  const file = join(dir, `${format}.rdb`);
  await writeFile(file, Buffer.concat([Buffer.from(format), Buffer.from([0xff]), Buffer.alloc(8)]));
  try {
    const output = await runRdbCheck(ctx, `reading ${format}`, file);
    // valkey-check-rdb exits with 0 for a Redis format that the server only loads with this setting.
    return hasRelaxedRdbCheck(ctx.topology) || !output.includes("rdb-version-check relaxed");
  } catch (error) {
    // allow-text-match: the output of redis-check-rdb
    return /\[info\] \d+ keys read/.test(describeError(error)) ? false : null;
  }
}
