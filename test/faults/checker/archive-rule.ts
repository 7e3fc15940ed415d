import { getReceipt } from "../../workload/actions.ts";
import { isAcknowledged, type Write } from "../../workload/data-model.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { queryInfoField } from "./inspect-servers.ts";
import type { Operator } from "./operator.ts";
import type { Violation } from "./write-rules.ts";

// Checks that the archive can restore every second in which a node served and no fault was active.

/** A period in Unix ms. Both ends belong to it. */
export interface Period {
  from: number;
  until: number;
}

export interface QuietPeriod extends Period {
  /** The highest number of AOF rewrites on one node. */
  rewriteCount: number;
}

/** An AOF has one timestamp per second, and the archived node can be a replica. */
const TIMESTAMP_ERROR_MS = 2_000;

/** Returns the whole seconds of a period (Unix ms) that are in none of the archive's spans. */
export function listMissingSeconds({ from, until }: Period, spans: readonly Period[]): number[] {
  const first = Math.ceil(from / 1_000);
  return Array.from(
    { length: Math.floor(until / 1_000) - first + 1 },
    (_, index) => (first + index) * 1_000,
  ).filter((second) => !spans.some((span) => span.from <= second && second <= span.until));
}

/** Returns the periods that can be restored, from the output of `vedette backup list --json`. */
export function parseArchiveSpans(json: string): Period[] {
  const { archive } = JSON.parse(json) as { archive: { spans: { from: string; until: string }[] } };
  return archive.spans.map(({ from, until }) => ({ from: Date.parse(from), until: Date.parse(until) }));
}

/** Runs `wait` on a healthy cluster whose clients are writing, and returns that period. */
export async function observeQuietPeriod(
  cluster: ClusterUnderTest,
  wait: () => Promise<unknown>,
): Promise<QuietPeriod> {
  const countRewrites = () =>
    Promise.all(
      cluster.dataNodes.map(async (node) => Number(await queryInfoField(cluster, node, "aof_rewrites"))),
    );
  const before = await countRewrites();
  const from = Date.now();
  await wait();
  // The last seconds can still lack the timestamp that closes them.
  const until = Date.now() - TIMESTAMP_ERROR_MS;
  const after = await countRewrites();
  return { from, until, rewriteCount: Math.max(...after.map((count, index) => count - before[index]!)) };
}

/**
 * Archives the latest writes, and checks that the archive lists every second of the period. Also loads one of those seconds,
 * and compares its receipts with the writes until then.
 *
 * @param applied the writes that the master has. No advice may have replayed any.
 */
export async function checkArchive(
  operator: Operator,
  period: QuietPeriod,
  applied: readonly Write[],
): Promise<Violation[]> {
  const fail = (detail: string): Violation[] => [{ rule: "archive-gap", detail }];
  const archived = await operator.run(["backup", "archive"]);
  if (archived.code !== 0) return fail(`backup archive failed: ${archived.err}`);
  const spans = parseArchiveSpans((await operator.run(["backup", "list", "--json"])).out);
  const seconds = listMissingSeconds(period, []);
  if (!spans.some(({ until }) => until >= seconds.at(-1)!))
    return fail(`the archive has stopped: it has nothing since ${formatSecond(seconds.at(-1)!)}`);
  const missing = listMissingSeconds(period, spans);
  if (missing.length > 0)
    return fail(
      `${missing.length} of ${seconds.length} seconds cannot be restored, from ${formatSecond(missing[0]!)} to ${formatSecond(missing.at(-1)!)}; a node rewrote its AOF ${period.rewriteCount} times`,
    );

  const second = seconds[Math.floor(seconds.length / 2)]!;
  const args = ["restore", "--to-time", formatSecond(second), "--keys", "write:*", "--dry-run", "--json"];
  const { code, out, err } = await operator.run(args);
  if (code !== 0) return fail(`${formatSecond(second)} is listed, but cannot be restored: ${err}`);
  const counts = JSON.parse(out) as Record<"missing" | "different" | "equal", number>;
  const required = applied.filter((write) => isRequiredAt(write, second));
  const possible = applied.filter((write) => isPossibleAt(write, second));
  const surplus = counts.missing + counts.different;
  if (surplus === 0 && counts.equal >= required.length && counts.equal <= possible.length) return [];
  return fail(
    `${formatSecond(second)} has ${counts.equal} of the master's receipts and ${surplus} others, instead of ${required.length} to ${possible.length} and none; ${getReceipt(required.at(-1) ?? { number: 0 })} is the last that it needs`,
  );
}

const isRequiredAt = (write: Write, second: number) =>
  isAcknowledged(write) && write.endedAt < second - TIMESTAMP_ERROR_MS;
const isPossibleAt = ({ sentAt }: Write, second: number) => sentAt < second + 1_000 + TIMESTAMP_ERROR_MS;

/** Lists the receipts that data restored to `second` (Unix ms) lacks although it needs them, or has although they are later. */
export function listWrongReceipts(
  writes: readonly Write[],
  values: ReadonlyMap<string, string>,
  second: number,
): string[] {
  const isWrong = (write: Write) =>
    values.has(getReceipt(write)) ? !isPossibleAt(write, second) : isRequiredAt(write, second);
  return writes.filter(isWrong).map(getReceipt);
}

function formatSecond(time: number): string {
  return new Date(time).toISOString().replace(".000", "");
}
