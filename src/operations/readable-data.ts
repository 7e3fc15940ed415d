import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeError } from "../errors.ts";
import type { NodeRecords } from "../runtimes/records.ts";
import { getDirectiveValue, type NodeId } from "../topology/model.ts";
import type { Context } from "./context.ts";
import {
  isUnsupportedDataFormat,
  assertDataFormatSupported,
  assertDataWillBeLoaded,
  type ServerFormatSupport,
} from "./plans/refuse-start.ts";
import { runBinary } from "./programs.ts";
import { detectInstalledServer } from "./inspect/installed.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";

/**
 * Refuses to start nodes that would not read their data: since a setting was changed, or a newer server has written it. Asks the server's own
 * redis-check-rdb, once for each format and server: nobody else knows what forks and versions to come can read.
 *
 * @throws VedetteError with what cures it; nothing was touched
 */
export async function assertDataReadable(
  ctx: Context,
  state: { records: NodeRecords; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): Promise<void> {
  assertDataWillBeLoaded(ctx.topology, state, starting);
  const withData = state.records.redis.filter(
    ({ node, format }) => starting.includes(node) && format !== null,
  );
  if (withData.length === 0) return;
  const sandbox = await ctx.runtime.getValidationSandbox();
  const formats = [...new Set(withData.flatMap(({ format }) => format?.rdb ?? []))].toSorted();
  const inParts = withData.some(({ format }) => format?.inParts === true);
  const cacheKey = createHash("sha256")
    .update(JSON.stringify(["loads", sandbox.serverBuildId, formats, inParts, hasRelaxedRdbCheck(ctx)]))
    .digest("hex");
  if (sandbox.readCache(cacheKey) !== null) return;
  const { reader, sure: isConclusive } = await probeRdbSupport(ctx, formats);
  assertDataFormatSupported(ctx.topology, reader, withData);
  if (isConclusive) sandbox.writeCache(cacheKey, formats.join(" "));
}

/** Those of these nodes whose data is too new for their server. */
export async function findNodesWithUnreadableData(ctx: Context, nodes: readonly NodeId[]): Promise<NodeId[]> {
  const { redis } = await ctx.runtime.readRecords();
  const withData = redis.flatMap(({ node, format }) =>
    format && nodes.includes(node) ? [{ node, format }] : [],
  );
  if (withData.length === 0) return [];
  const { reader } = await probeRdbSupport(ctx, [
    ...new Set(withData.flatMap(({ format }) => format.rdb ?? [])),
  ]);
  return withData.filter(({ format }) => isUnsupportedDataFormat(reader, format)).map(({ node }) => node);
}

/** `sure`: false where redis-check-rdb cannot be asked; then the server will tell. */
async function probeRdbSupport(
  ctx: Context,
  formats: readonly string[],
): Promise<{ reader: ServerFormatSupport; sure: boolean }> {
  const dir = await mkdtemp(join(tmpdir(), "vedette-read-"));
  try {
    const results = new Map<string, boolean | null>();
    for (const format of formats) results.set(format, await canReadRdbFormat(ctx, dir, format));
    const refuses = new Set(formats.filter((format) => results.get(format) === false));
    const { version } = await detectInstalledServer(ctx, "looking at the data");
    return { reader: { version, refuses }, sure: ![...results.values()].includes(null) };
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** Of an RDB without a key: its head, the mark of its end, and no checksum. Null when nobody can tell. */
async function canReadRdbFormat(ctx: Context, dir: string, format: string): Promise<boolean | null> {
  const file = join(dir, `${format}.rdb`);
  await writeFile(file, Buffer.concat([Buffer.from(format), Buffer.from([0xff]), Buffer.alloc(8)]));
  try {
    const output = await runBinary(
      `reading ${format}`,
      await ctx.runtime.resolveBinary("redis-check-rdb", { dir }),
      [file],
    );
    // valkey-check-rdb exits with 0 for a Redis format that the server only loads with this setting.
    return hasRelaxedRdbCheck(ctx) || !output.includes("rdb-version-check relaxed");
  } catch (error) {
    return /\[info\] \d+ keys read/.test(describeError(error)) ? false : null;
  }
}

function hasRelaxedRdbCheck({ topology }: Context): boolean {
  return topology.redis.nodes.every((node) => getDirectiveValue(node, "rdb-version-check") === "relaxed");
}
