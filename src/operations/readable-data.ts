import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { explain } from "../errors.ts";
import type { Records } from "../runtimes/records.ts";
import { settingOf, type NodeId } from "../topology/model.ts";
import type { Context } from "./context.ts";
import { isStrange, refuseNewer, refuseUnread, type Reader } from "./plans/refuse-start.ts";
import { runProgram } from "./programs.ts";
import { installedServer } from "./inspect/installed.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";

/**
 * Refuses to start nodes that would not read their data: since a setting was changed, or a newer server has written it. Asks the server's own
 * redis-check-rdb, once for each format and server: nobody else knows what forks and versions to come can read.
 *
 * @throws VedetteError with what cures it; nothing was touched
 */
export async function assertReadable(
  ctx: Context,
  found: { records: Records; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): Promise<void> {
  refuseUnread(ctx.topology, found, starting);
  const held = found.records.redis.filter(({ node, format }) => starting.includes(node) && format !== null);
  if (held.length === 0) return;
  const stage = await ctx.runtime.stage();
  const formats = [...new Set(held.flatMap(({ format }) => format?.rdb ?? []))].toSorted();
  const inParts = held.some(({ format }) => format?.inParts === true);
  const mark = createHash("sha256")
    .update(JSON.stringify(["loads", stage.server, formats, inParts, hasRelaxedRdbCheck(ctx)]))
    .digest("hex");
  if (stage.recall(mark) !== null) return;
  const { reader, sure } = await readerOf(ctx, formats);
  refuseNewer(ctx.topology, reader, held);
  if (sure) stage.remember(mark, formats.join(" "));
}

/** Those of these nodes whose data is too new for their server. */
export async function unreadable(ctx: Context, among: readonly NodeId[]): Promise<NodeId[]> {
  const { redis } = await ctx.runtime.records();
  const held = redis.flatMap(({ node, format }) =>
    format && among.includes(node) ? [{ node, format }] : [],
  );
  if (held.length === 0) return [];
  const { reader } = await readerOf(ctx, [...new Set(held.flatMap(({ format }) => format.rdb ?? []))]);
  return held.filter(({ format }) => isStrange(reader, format)).map(({ node }) => node);
}

/** `sure`: false where redis-check-rdb cannot be asked; then the server will tell. */
async function readerOf(
  ctx: Context,
  formats: readonly string[],
): Promise<{ reader: Reader; sure: boolean }> {
  const dir = await mkdtemp(join(tmpdir(), "vedette-read-"));
  try {
    const answers = new Map<string, boolean | null>();
    for (const format of formats) answers.set(format, await reads(ctx, dir, format));
    const refuses = new Set(formats.filter((format) => answers.get(format) === false));
    const { version } = await installedServer(ctx, "looking at the data");
    return { reader: { version, refuses }, sure: ![...answers.values()].includes(null) };
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** Of an RDB without a key: its head, the mark of its end, and no checksum. Null when nobody can tell. */
async function reads(ctx: Context, dir: string, format: string): Promise<boolean | null> {
  const file = join(dir, `${format}.rdb`);
  await writeFile(file, Buffer.concat([Buffer.from(format), Buffer.from([0xff]), Buffer.alloc(8)]));
  try {
    const output = await runProgram(
      `reading ${format}`,
      await ctx.runtime.program("redis-check-rdb", { dir }),
      [file],
    );
    // valkey-check-rdb exits with 0 for a Redis format that the server only loads with this setting.
    return hasRelaxedRdbCheck(ctx) || !output.includes("rdb-version-check relaxed");
  } catch (error) {
    return /\[info\] \d+ keys read/.test(explain(error)) ? false : null;
  }
}

function hasRelaxedRdbCheck({ topology }: Context): boolean {
  return topology.redis.nodes.every((node) => settingOf(node, "rdb-version-check") === "relaxed");
}
