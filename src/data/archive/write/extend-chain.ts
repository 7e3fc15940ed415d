import { join } from "node:path";
import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import type { DataFile } from "../../../runtimes/interface/node-data.ts";
import type { BackupOrigin } from "../../../state/backup-origin.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { isStoreNameTaken, type BackupStore } from "../../store/backup-store.ts";
import type { Context } from "../../../engine/context.ts";
import { AofScanner } from "../../commands/aof-scanner.ts";
import {
  CHAIN_SCHEMA_VERSION,
  countSegments,
  getCommandBytes,
  getLastArchivedCommandTime,
  selectNextIncrementalAofFiles,
  type ArchiveChain,
  type ChainSegment,
  type StoredAofChainFile,
} from "../format/archive-chain.ts";
import { assertLocalFreeSpace } from "../../store/free-space.ts";
import {
  HELD_DIR,
  holdAofFiles,
  listHeldIncrements,
  releaseStoredFiles,
  sumReplacedBytes,
  type ChainBase,
} from "./held-files.ts";
import { toChainEncoding } from "./encoding-policy.ts";
import { assertStoreSpace } from "../../store/store-space.ts";
import { addDelaysToChain } from "./delay-decision.ts";
import { REPLICATION_DELAYS_RECORD } from "../../../state/state-records.ts";
import { getArchiveUploadOwner, writeAofChainManifest } from "../format/chain-store.ts";
import { pageSegments } from "../format/chain-index.ts";
import {
  getRecoverableUntil,
  findReasonToCloseAofChain,
  type AofStatus,
  requestAofRewrite,
  isRewritePending,
  readAofStatus,
  type AofLocation,
} from "./aof-status.ts";
import { pollUntil } from "../../../base/clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { getLocalHostIdSuffix, type RedisNode } from "../../../config/topology.ts";
import { formatTimestampedId } from "../../catalog/backup-manifest.ts";
import { parseRdbCreationTime, parseRdbCheckResult, runRdbCheck } from "../../../engine/run-rdb-check.ts";
import { withPrivateTempDir } from "../../../runtimes/shared/node-data/work-dir.ts";
import { ChecksumStream, pipeWithCleanup } from "../../store/encoding/checksum-stream.ts";
import { encodeBackupStream, getEncodingSuffix } from "../../store/encoding/backup-encoding.ts";

/** The maximum number of attempts to store a file whose name is already taken. */
const MAX_STORE_ATTEMPTS = 5;

/** A failed run may have to store this much of a replaced AOF file again. */
const MAX_REPEATED_BYTES = 256 * 1024 * 1024;

/** How long after a timestamp Redis may write a command of the same second, in ms: that second, and a postponed write. */
const MAX_TIMESTAMP_AGE_MS = 3_000;

export interface AofArchiveRunContext {
  ctx: Context;
  /** The cluster's identity; null if the cluster was started by a version that did not assign one. */
  origin: BackupOrigin | null;
  /** The cluster's state at the start of this archiving pass. */
  snapshot: Snapshot;
  store: BackupStore;
  action: string;
  signal: AbortSignal;
  /** The size of the replaced files that the source holds, and that it releases as they are stored. */
  backlogBytes?: number;
  /** True if the store is not the configured one, which still needs the nodes' held files. */
  isOtherStore?: boolean;
  /** See `archiveAof`. */
  keepsNode?: boolean;
}

/**
 * Stores the data that was appended to a chain's AOF files, including the held files that the server has since deleted.
 * The segments count only once the manifest is written.
 *
 * @param onFileStored called after each file of a backlog, so that at most two segments are ever missing from the manifest
 * @returns the extended chain, and whether it includes all of the node's current incremental files
 */
export async function extendAofChain(
  job: AofArchiveRunContext,
  chain: ArchiveChain,
  aofStatus: AofStatus,
  location: AofLocation,
  onFileStored: (chain: ArchiveChain) => Promise<void> = async () => {},
): Promise<{ chain: ArchiveChain; isComplete: boolean }> {
  const { increments } = aofStatus.files;
  const held = await holdAofFiles(job.ctx, location, increments);
  const next = selectNextIncrementalAofFiles(chain, listHeldIncrements(held, aofStatus));
  const backlogBytes = sumReplacedBytes(held, aofStatus);
  let extended = chain;
  for (const name of next) {
    const file = held.find((each) => each.name === name) ?? { name, bytes: 0, modifiedAtMs: 0 };
    const previous = extended;
    extended = await appendSegment({ ...job, backlogBytes }, previous, file);
    if (name === next.at(-1)) break;
    // Commands that follow an incomplete one would be applied to the wrong data.
    const last = extended.segments.at(-1);
    if ((last?.aof === name ? last.end : 0) !== file.bytes) return { chain: extended, isComplete: false };
    // Only one file remains, and the run writes the manifest after it, so skip this write.
    const isCheapToRepeat =
      name === next.at(-2) && getCommandBytes(extended) - getCommandBytes(previous) <= MAX_REPEATED_BYTES;
    if (extended !== previous && !isCheapToRepeat) await onFileStored(extended);
  }
  // During a long rewrite, the manifest still lists a file that an earlier run has finished.
  return { chain: extended, isComplete: increments.slice(-1).every((name) => next.includes(name)) };
}

/**
 * Returns the chain with the delays that the supervisor has recorded for its node.
 *
 * @param since the end of the chain before this run (Unix time in ms)
 */
export async function withRecordedDelays(
  { ctx }: Pick<AofArchiveRunContext, "ctx">,
  chain: ArchiveChain,
  since: number,
  hasReconnected = false,
): Promise<ArchiveChain> {
  const record = await ctx.runtime.store.read(REPLICATION_DELAYS_RECORD);
  return addDelaysToChain(chain, { record, since, now: ctx.clock.now(), hasReconnected });
}

/**
 * Appends a segment with the new complete commands of an AOF file. A partially written command is left for
 * the next run.
 *
 * @param listed the file's size and modification time before it is read
 */
async function appendSegment(
  job: AofArchiveRunContext,
  chain: ArchiveChain,
  listed: DataFile,
): Promise<ArchiveChain> {
  const { name: aof, modifiedAtMs } = listed;
  const { ctx, signal, action } = job;
  const { data } = ctx.runtime;
  const last = chain.segments.at(-1);
  const start = last?.aof === aof ? last.end : 0;
  const path = `${HELD_DIR}/${aof}`;
  const scanner = new AofScanner();
  scanner.db = start === 0 ? null : (last?.db ?? null);
  for await (const chunk of await data.read(chain.node, path, start)) {
    signal.throwIfAborted();
    scanner.push(chunk as Buffer);
  }
  if (scanner.parseError !== null)
    throw new VedetteError(
      `${action}: reading ${aof} on ${chain.node} at byte ${start + scanner.completeBytes}: ${scanner.parseError}`,
    );
  if (scanner.completeBytes === 0) return chain;
  const end = start + scanner.completeBytes;
  const number = String(countSegments(chain) + 1).padStart(6, "0");
  const open = () => data.read(chain.node, path, start, end);
  // During a partition, another host may extend the chain too. It must not replace a file that this manifest lists.
  const name = `${chain.id}.${number}${getLocalHostIdSuffix(ctx.topology)}.aof`;
  const { file, bytes, sha256, plainBytes } = await storeChainFile(job, chain, {
    name,
    bytes: end - start,
    open,
  });
  if (plainBytes !== end - start)
    throw new VedetteError(
      `${action}: reading ${aof} on ${chain.node}: received ${plainBytes} of ${end - start} bytes`,
    );
  // After the clock is set back, Redis writes no timestamps until it has caught up (aof.c, genAofTimestampAnnotationIfNeeded).
  // A restore would then include these commands for any earlier time, so date them by the last one.
  const knownTime = Math.max(chain.from, getLastArchivedCommandTime(chain));
  const lacksTimestamps = scanner.lastTime === null && modifiedAtMs > knownTime + MAX_TIMESTAMP_AGE_MS;
  const second = Math.floor(modifiedAtMs / 1000);
  const { firstTime, lastTime, startsWithTime } = lacksTimestamps
    ? { firstTime: second, lastTime: second, startsWithTime: true }
    : scanner;
  const segment: ChainSegment = {
    file,
    aof,
    start,
    end,
    bytes,
    sha256,
    firstTime,
    lastTime,
    startsWithTime,
    db: scanner.db ?? undefined,
  };
  const paged = pageSegments(chain);
  if (paged === null) return { ...chain, segments: [...chain.segments, segment] };
  // The name is a digest of the page, so an existing file of that name has the same content.
  await job.store.create(paged.file, Readable.from([Buffer.from(paged.text)]), {
    cluster: getArchiveUploadOwner(chain),
    signal,
    mayReplace: true,
  });
  return { ...paged.chain, segments: [segment] };
}

/**
 * Stores one file of a chain with the present compression and encryption; see `findEncodingChange`. An existing
 * file of that name is not in the manifest and was left by a killed run, so it is replaced.
 */
async function storeChainFile(
  job: AofArchiveRunContext,
  chain: Pick<ArchiveChain, "cluster" | "origin">,
  { name, bytes, open }: { name: string; bytes: number; open: () => Promise<Readable> },
): Promise<StoredAofChainFile> {
  const { ctx, store, signal } = job;
  const reservedBytes = await assertStoreSpace(job, bytes);
  const packing = ctx.topology.backup;
  const file = `${name}${getEncodingSuffix(packing)}`;
  for (let attempt = 1; attempt <= MAX_STORE_ATTEMPTS; attempt += 1) {
    const [plain, packed] = [new ChecksumStream(), new ChecksumStream()];
    const content = pipeWithCleanup(
      await encodeBackupStream(pipeWithCleanup(await open(), plain), packing),
      packed,
    );
    const options = { cluster: getArchiveUploadOwner(chain), signal, reservedBytes, mayReplace: true };
    if (await store.create(file, content, options))
      return { file, bytes: packed.bytes, sha256: packed.sha256(), plainBytes: plain.bytes };
    content.destroy();
    await store.delete(file);
  }
  throw new VedetteError(
    `storing ${file} in ${store.location}: another writer created a file with this name in each of ${MAX_STORE_ATTEMPTS} attempts`,
  );
}

/** How often to check for a new base, in ms. Another save or rewrite may have to finish first. */
const POLL_INTERVAL_MS = 200;

/** How long to wait for a new base while no AOF rewrite is running or scheduled, in ms. */
const IDLE_TIMEOUT_MS = 10_000;

/**
 * Requests an AOF rewrite and waits for the new base, for as long as the rewrite takes.
 *
 * @throws {VedetteError} if the rewrite produces no base. Redis does not retry a failed BGREWRITEAOF, and waiting would keep the
 *   archive lock from the next run.
 */
export async function rewriteAofAndWait(
  job: AofArchiveRunContext,
  location: AofLocation,
): Promise<AofStatus> {
  const { ctx, action, signal } = job;
  const { node } = location;
  let before: AofStatus | null = null;
  let isRequested = false;
  const findNewBase = async () => {
    signal.throwIfAborted();
    const aofStatus = await readAofStatus(ctx, location);
    if (aofStatus === null) return null;
    const hasGap = before !== null && hasAofGap(before, aofStatus, node);
    if (!isRequested || hasGap) {
      before = aofStatus;
      isRequested = await requestAofRewrite(ctx, node, action);
      return null;
    }
    const isSameBase =
      aofStatus.files.base === before?.files.base &&
      aofStatus.base.modifiedAtMs === before?.base.modifiedAtMs;
    return isSameBase ? null : aofStatus;
  };
  const base = await pollUntil(findNewBase, {
    timeoutMs: stretchTimeout(IDLE_TIMEOUT_MS),
    intervalMs: POLL_INTERVAL_MS,
    progress: async () => ((await isRewritePending(ctx, node)) ? ctx.clock.monotonic() : null),
    signal,
  });
  signal.throwIfAborted();
  if (base !== null) return base;
  throw new VedetteError(`${action}: the AOF rewrite on ${node.id} did not produce a new base file`, {
    next: advise`check its free disk space and memory, and run ${vedette`logs ${node.id}`}; the next archive run retries`,
  });
}

function hasAofGap(before: AofStatus, aofStatus: AofStatus, node: RedisNode): boolean {
  return (
    findReasonToCloseAofChain({ node: node.id, runId: before.runId }, before.position, aofStatus) !== null
  );
}

/** Returns the settings that each run records for a standby. Without a master, the memory settings stay as they were recorded. */
export function getSourceSettings({
  ctx,
  snapshot: { nodes, master },
}: AofArchiveRunContext): Pick<
  ArchiveChain,
  "intervalMs" | "maxMemoryBytes" | "evictionPolicy" | "maxBacklogBytes"
> {
  const { maxMemoryBytes, evictionPolicy, maxBacklogBytes } =
    nodes.find(({ node }) => node === master?.node) ?? {};
  const intervalMs = ctx.topology.backup.archiveIntervalMs;
  if (maxMemoryBytes == null || evictionPolicy == null || maxBacklogBytes == null) return { intervalMs };
  return { intervalMs, maxMemoryBytes, evictionPolicy, maxBacklogBytes };
}

/** Returns the base that a node would load now. */
export function getCurrentBase({ base, files }: AofStatus, notBefore = 0): ChainBase {
  return { base, first: files.increments[0] ?? null, notBefore };
}

/** Creates and stores a new chain from a current or held base file, and all commands that have followed it. */
export async function createAofChainFromBase(
  job: AofArchiveRunContext,
  location: AofLocation,
  aofStatus: AofStatus,
  { base: baseFile, first, notBefore }: ChainBase,
): Promise<ArchiveChain> {
  const { ctx, origin, snapshot, store, action } = job;
  const { node } = location;
  const { backup, name: cluster } = ctx.topology;
  const observedAt = ctx.clock.now();
  const held = await holdAofFiles(ctx, location, [baseFile.name, ...aofStatus.files.increments]);
  return withPrivateTempDir(ctx.topology, "archive", async (dir) => {
    const rdb = join(dir, "base.rdb");
    await assertLocalFreeSpace(dir, baseFile.bytes, action);
    await ctx.runtime.data.fetch(node.id, `${HELD_DIR}/${baseFile.name}`, rdb);
    // Commands before the first annotation in the first incremental file belong to the base's second. Redis
    // annotates the first command of every second (aof.c, genAofTimestampAnnotationIfNeeded), and annotations
    // were enabled before the chain's start.
    const from = Math.max(notBefore, (await readBaseCreationTime(job, rdb)) ?? observedAt);
    const id = await findFreeChainId(job, from);
    const head = {
      schema: CHAIN_SCHEMA_VERSION,
      id,
      cluster,
      origin,
      node: node.id,
      runId: aofStatus.runId,
      redisVersion: aofStatus.version,
      ...toChainEncoding(backup),
    } as const;
    const base = await storeChainFile({ ...job, backlogBytes: sumReplacedBytes(held, aofStatus) }, head, {
      name: `${id}.base.rdb`,
      bytes: baseFile.bytes,
      open: async () => createReadStream(rdb),
    });
    const chain: ArchiveChain = {
      ...head,
      base: { aof: baseFile.name, changedMs: baseFile.modifiedAtMs, ...base },
      first,
      from,
      until: from,
      delays: [],
      unobserved: [],
      segments: [],
      ...getSourceSettings(job),
      ended: null,
    };
    const save = async (stored: ArchiveChain, end: number) => {
      const updated = await withRecordedDelays(job, { ...stored, until: Math.max(from, end) }, from);
      await writeAofChainManifest(store, updated);
      return updated;
    };
    // Only the files that a manifest lists ever expire, so a run that fails must not leave a backlog without one.
    const saveProgress = async (stored: ArchiveChain) => {
      const end = getEndBeforeNextFile(stored);
      if (end < from) return saveWithoutTimes(store, stored);
      const saved = await save(stored, end);
      if (job.isOtherStore !== true) await releaseStoredFiles(ctx, node, action, saved);
    };
    await saveWithoutTimes(store, chain);
    const { chain: extended, isComplete } = await extendAofChain(
      job,
      chain,
      aofStatus,
      location,
      saveProgress,
    );
    if (isComplete) return save(extended, getRecoverableUntil(snapshot, extended));
    if (getEndBeforeNextFile(extended) >= from) return save(extended, getEndBeforeNextFile(extended));
    throw new VedetteError(`${action}: ${node.id} has released the files that follow ${baseFile.name}`);
  });
}

/** Returns the last second that a chain has in full if another file follows, which has the rest of its last second (Unix ms). */
export function getEndBeforeNextFile(chain: ArchiveChain): number {
  return getLastArchivedCommandTime(chain) - 1_000;
}

/** Writes the manifest of a chain whose commands do not reach its start time yet. An endless delay hides that time. */
function saveWithoutTimes(store: BackupStore, chain: ArchiveChain): Promise<void> {
  return writeAofChainManifest(store, { ...chain, delays: [{ from: chain.from, until: null }] });
}

/**
 * Validates the base with `redis-check-rdb` and returns its creation time (Unix time in ms), or null if it
 * has none.
 */
async function readBaseCreationTime(
  { ctx, action, signal }: AofArchiveRunContext,
  rdb: string,
): Promise<number | null> {
  const output = await runRdbCheck(ctx, `${action}: checking the AOF base file`, rdb, signal);
  if (parseRdbCheckResult(output) !== null) return parseRdbCreationTime(output);
  throw new VedetteError(`${action}: redis-check-rdb did not report the AOF base file as valid`);
}

/**
 * Returns an unused chain ID that includes a prefix of the cluster's identity, and the host. Two clusters or hosts may
 * start a chain in the same second, and each deletes files under its ID that no manifest lists.
 */
async function findFreeChainId({ ctx, store, origin }: AofArchiveRunContext, time: number): Promise<string> {
  const originSuffix = origin === null ? "" : `-${origin.id.slice(0, 8)}`;
  for (let attempt = 1; ; attempt += 1) {
    const id = `${formatTimestampedId("chain", time, attempt)}${originSuffix}${getLocalHostIdSuffix(ctx.topology)}`;
    if (!(await isStoreNameTaken(store, `${id}.json`))) return id;
  }
}
