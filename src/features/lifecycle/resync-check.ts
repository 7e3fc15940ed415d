import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { isArchiveLate } from "../../cluster/checks/backup-checks.ts";
import { adaptRemedy } from "../../cluster/advice/adapt-remedy.ts";
import { findReachableMaster } from "../../cluster/cluster-view.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode, RuntimeKind, Topology } from "../../config/topology.ts";
import {
  loadContextForRunningNodes,
  SLOW_QUERY_TIMEOUT_MS,
  withNodeConnection,
  type Context,
} from "../../engine/context.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getMemoryInfo, getPersistenceInfo, getReplicationInfo } from "../../redis/info.ts";
import { estimateMinLoadMs, readLastLoadMs } from "./restart-warnings.ts";
import {
  estimateDurations,
  findResyncProblem,
  parseReplicationLimits,
  REPLICATION_LIMIT_SETTINGS,
  type Estimate,
  type NodeDurations,
  type ResyncProblem,
} from "./resync-decision.ts";

/** The write rate is measured for one window. Only a problem justifies the further ones, which tell a burst from a steady rate. */
const RATE_WINDOW_MS = 1_000;
const CONFIRMING_WINDOWS = 4;
/** If even this rate causes no problem, as with little data, the rate is not measured. */
const MAX_BYTES_PER_SECOND = 500e6;

/** The nodes that an operation takes away from their master. Sentinels are ignored. */
export interface AbsentNodes {
  restarted?: readonly NodeId[];
  /** These start without data. */
  rebuilt?: readonly NodeId[];
  /** Only warns, for an operation that may itself change the data size or the limits. */
  isAdvisory?: boolean;
}

/**
 * Checks that replicas can return to the master at the present write rate (`findResyncProblem`), and that the archive does
 * not need their files. Changes nothing.
 *
 * @returns the warnings, which it has also reported. They need no confirmation, because the operation may well finish.
 * @throws {VedetteError} with the setting to change, if a full resync could not finish
 */
export async function checkReplicasCanResync(
  ctx: Context,
  snapshot: Snapshot,
  activity: string,
  absent: AbsentNodes,
): Promise<string[]> {
  const problem = await observeResyncProblem(ctx, snapshot, absent).catch(describeError);
  const archiveWarning = describeUnarchivedWrites(ctx.topology, snapshot, absent);
  const warnings = archiveWarning === null ? [] : [archiveWarning];
  if (typeof problem !== "string" && problem?.severity === "refusal")
    throw createRefusalError(`${activity}: ${problem.reason}`, adviseOnResync(ctx, problem));
  if (problem !== null)
    warnings.push(
      typeof problem === "string"
        ? `could not compare the write rate with the replication buffers: ${problem}`
        : `${problem.reason}; ${formatAdvice(adaptRemedy(ctx.topology, adviseOnResync(ctx, problem)))}`,
    );
  for (const warning of warnings) ctx.report(`warning: ${warning}`, { level: "warn" });
  return warnings;
}

/** Returns a warning if the archive is late, because a node that starts as a replica releases the files that it holds for it. */
export function describeUnarchivedWrites(
  topology: Topology,
  { archive, observedAt }: Pick<Snapshot, "archive" | "observedAt">,
  { restarted = [], rebuilt = [] }: AbsentNodes,
): string | null {
  const hasDataNode = topology.redis.nodes.some(({ id }) => [...restarted, ...rebuilt].includes(id));
  if (!topology.backup.pointInTime || !hasDataNode || archive?.restorableUntil == null) return null;
  if (!isArchiveLate(topology.backup, { archive: { ...archive, error: null }, observedAt })) return null;
  const advice = formatAdvice(adaptRemedy(topology, advise`run ${vedette`backup archive`} first`));
  return `the AOF archive ends at ${formatUtcTime(archive.restorableUntil)}, and each node that restarts discards the later writes that it holds for it, which can leave a gap; ${advice}`;
}

/** Returns true for the refusal of `checkReplicasCanResync`, also if another process has reported it. */
export function isResyncRefusal({ code, remedy }: VedetteError): boolean {
  const namesLimit = remedy?.some(
    (part) => typeof part !== "string" && "key" in part && part.key.endsWith(".client-output-buffer-limit"),
  );
  return code === "REFUSED" && namesLimit === true;
}

/** A rollout changes the master last, so it needs the new limit beforehand. */
const APPLIES_SETTINGS_BY_RESTART: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  hosts: false,
  kubernetes: true,
};

function adviseOnResync({ topology }: Context, { directive, value }: ResyncProblem): Advice {
  const key =
    directive === "repl-backlog-size"
      ? setting("redis.config.repl-backlog-size", value)
      : setting("redis.config.client-output-buffer-limit", value);
  const first = APPLIES_SETTINGS_BY_RESTART[topology.runtime]
    ? advise`run ${vedette`connect-master -- CONFIG SET ${directive} ${value}`}, then `
    : "";
  const cost = directive === "repl-backlog-size" ? "counts toward" : "can need that much memory besides";
  return advise`${first}set ${key} in ${CONFIG_FILE} (it ${cost} maxmemory) and run ${APPLY_CONFIG}, or wait for a time with fewer writes`;
}

async function observeResyncProblem(
  planned: Context,
  snapshot: Snapshot,
  { restarted = [], rebuilt = [], isAdvisory = false }: AbsentNodes,
): Promise<ResyncProblem | null> {
  const absent = planned.topology.redis.nodes.filter(({ id }) => [...restarted, ...rebuilt].includes(id));
  const master = findReachableMaster(snapshot);
  if (master === undefined || absent.length === 0) return null;
  const ctx = await loadContextForRunningNodes(planned);
  const replicas = snapshot.nodes.filter(({ node, state }) => node !== master.node && state === "up");
  const durations = await Promise.all([master, ...replicas].map((status) => readDurations(ctx, status)));
  const minLoadMs = Math.max(...absent.map((node) => estimateMinLoadMs(node, master)));
  const evaluate = async (redis: RedisConnection) => {
    const facts = {
      ...estimateDurations(durations, { memoryBytes: master.memoryBytes ?? 0, minLoadMs }),
      limits: await readLimits(redis),
      canResume: absent.every((node) => !rebuilt.includes(node.id) && savesOffsetAtShutdown(node)),
    };
    const decide = (bytesPerSecond: Estimate) => findResyncProblem({ ...facts, bytesPerSecond });
    if (decide({ least: 0, expected: MAX_BYTES_PER_SECOND }) === null) return null;
    if (decide(await measureWriteRate(ctx, redis, 1)) === null) return null;
    const rate = await measureWriteRate(ctx, redis, CONFIRMING_WINDOWS);
    return decide(isAdvisory ? { ...rate, least: 0 } : rate);
  };
  return withNodeConnection(ctx, master.node, evaluate, stretchTimeout(SLOW_QUERY_TIMEOUT_MS));
}

/** Only an RDB file has the offset. A node with an AOF writes one only if it has save points (`persistBeforeStop`). */
function savesOffsetAtShutdown({ appendOnly, directives }: RedisNode): boolean {
  return !appendOnly || directives.findLast(({ name }) => name === "save")?.args.join("") !== "";
}

async function readDurations(ctx: Context, { node }: RedisStatus): Promise<NodeDurations> {
  const info = await withNodeConnection(
    ctx,
    node,
    (redis) => queryInfo(redis),
    stretchTimeout(SLOW_QUERY_TIMEOUT_MS),
  );
  const { lastSaveSeconds, lastAofRewriteSeconds } = getPersistenceInfo(info);
  const saves = [lastSaveSeconds, lastAofRewriteSeconds].filter((seconds) => seconds !== null);
  const { usedBytes, peakBytes } = getMemoryInfo(info);
  return {
    saveMs: saves.length === 0 ? null : 1000 * Math.max(...saves),
    loadMs: await readLastLoadMs(ctx, node, "rdb").catch(() => null),
    shareOfPeak: Math.min(1, (usedBytes ?? 0) / (peakBytes || Infinity)),
  };
}

async function readLimits(redis: RedisConnection) {
  const reply = (await redis.call("CONFIG", "GET", ...REPLICATION_LIMIT_SETTINGS)) as string[];
  const limits = parseReplicationLimits(
    new Map(
      reply.flatMap((name, index) => (index % 2 === 0 ? [[name, reply[index + 1] ?? ""] as const] : [])),
    ),
  );
  if (limits === null) throw new VedetteError("the master does not report client-output-buffer-limit");
  return limits;
}

/** Returns the mean rate of several windows, and that of the slowest one, in bytes per second. */
async function measureWriteRate(
  { clock }: Context,
  redis: RedisConnection,
  windows: number,
): Promise<Estimate> {
  const sample = async () => ({
    offset: getReplicationInfo(await queryInfo(redis, "replication")).masterOffset ?? 0,
    at: clock.monotonic(),
  });
  const rates: number[] = [];
  for (let before = await sample(); rates.length < windows;) {
    await clock.sleep(RATE_WINDOW_MS);
    const after = await sample();
    rates.push((1000 * Math.max(0, after.offset - before.offset)) / (after.at - before.at));
    before = after;
  }
  return { least: Math.min(...rates), expected: rates.reduce((sum, rate) => sum + rate) / windows };
}
