import { isDeepStrictEqual } from "node:util";
import type { Address } from "../../cluster/snapshot.ts";
import { PARKED_ADDRESS, type StandbyProgress } from "../../cluster/standby/standby-status.ts";
import type { RedisNode } from "../../config/topology.ts";
import {
  requireNode,
  withNodeConnection,
  withPooledConnections,
  type Context,
} from "../../engine/context.ts";
import { WakeableSleep } from "../../engine/wakeable-sleep.ts";
import {
  addDroppedPersists,
  describeDroppedPersists,
  dropsLatePersists,
  findDroppedPersists,
} from "../../data/commands/dropped-persists.ts";
import { STANDBY_PROGRESS_RECORD, STANDBY_RECORD } from "../../state/standby-records.ts";
import type { ArchiveChain, ChainPosition } from "../../data/archive/format/archive-chain.ts";
import { toStandbyProblem } from "./classify-problem.ts";
import { FeedSession, type FeedSource } from "./feed-session.ts";
import { assertCanLoadBase, assertFitsMemory, parseHeaderNumber, parseUsedMemory } from "./plan-capacity.ts";
import { canReload, selectUpstream, type FeedingState, type StandbyNode } from "./plan-feeding.ts";
import { locatePosition, toArchiveEnd } from "./plan-position.ts";
import { findNextChain, getFinalBytes } from "../../data/archive/read/plan-reading.ts";
import { listenForReplica, type SyncRequest } from "./replica-listener.ts";
import { screenBase } from "./screen-base.ts";
import type { CommandRules } from "./screen-commands.ts";
import type { SourceArchive } from "./source-archive.ts";
import { compareCredentials } from "./source-credentials.ts";
import { pointReplica, readCommandRules, readNodes, type NodeReading } from "./standby-nodes.ts";
import { StandbyProblemError, type StandbyProblem } from "./standby-problem.ts";
import { ArchiveReader } from "../../data/archive/read/archive-reader.ts";

/** The intervals in ms at which the feeder checks the nodes, reads the latest manifest, lists the chains, and so on. */
const INTERVAL_MS = { pass: 250, manifest: 750, listing: 5_000, credentials: 10_000, report: 2_000 };

/** After a failure, the feeder waits this many times the attempt's duration, because a base file can take minutes to download. */
const RETRY = { factor: 2, minMs: 2_000 };

/** Bounds the memory of a long transfer. */
const MAX_UNCHECKED_BATCHES = 50;

type LocatedNode = NodeReading & StandbyNode & { place: ChainPosition | null };

/** Feeds one node from the source's archive, and makes the other nodes replicate from it. See docs/decisions/standby.md. */
export class Feeder {
  private readonly sleep: WakeableSleep;
  private readonly reader: ArchiveReader;
  private readonly lastRunAt = {
    manifest: -Infinity,
    listing: -Infinity,
    credentials: -Infinity,
    report: -Infinity,
  };
  private progress: StandbyProgress | null = null;
  private credentials: StandbyProgress["credentials"];
  private damagedKeys: string[] = [];
  private latest: ArchiveChain | null = null;
  private archiveProblem: StandbyProblem | null = null;
  private fed: LocatedNode | null = null;
  private request: SyncRequest | null = null;
  /** The last session. It stays after its connection has closed, because it knows where the chain's last transaction ends. */
  private session: FeedSession | null = null;
  /** When the rewrite of each base file that this feeder has sent began (Unix ms), by chain. */
  private readonly baseTimes = new Map<string, number>();
  /** The checksum of the base that has passed `screenBase`. The node may give up its transfer during that check. */
  private screenedBase: string | null = null;
  private rules: CommandRules | null = null;
  private transfer: { isBase: boolean; done: Promise<void> } | null = null;
  private failure: { chainId: string; isBase: boolean; problem: StandbyProblem; retryAt: number } | null =
    null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly archive: SourceArchive,
    private readonly source: () => FeedSource,
  ) {
    this.sleep = new WakeableSleep(ctx.clock);
    this.reader = new ArchiveReader(archive.store);
  }

  /** Runs until `signal` aborts or the cluster no longer follows its source. The caller must hold the archive lock. */
  async run(signal: AbortSignal): Promise<void> {
    const { ctx, node } = this;
    const { store } = ctx.runtime;
    this.progress = await store.read(STANDBY_PROGRESS_RECORD);
    this.credentials = this.progress?.credentials;
    this.damagedKeys = this.progress?.damagedKeys ?? [];
    const { address, server } = await listenForReplica(ctx, node, (request) => {
      this.request?.socket.destroy();
      this.session?.close();
      this.request = request;
      this.sleep.wake();
    });
    try {
      await withPooledConnections(ctx, [], async (pooled) => {
        while (!signal.aborted && (await store.read(STANDBY_RECORD))?.phase === "following") {
          await this.runPass(pooled, address);
          await this.sleep.sleep(INTERVAL_MS.pass, signal);
        }
      });
    } finally {
      server.close();
      this.request?.socket.destroy();
      this.session?.close();
      await this.transfer?.done;
      // Otherwise the node would send its password to the next process that listens on this port.
      await pointReplica(ctx, node.id, PARKED_ADDRESS).catch(() => {});
      // A promotion reports the position at which the nodes have ended.
      await this.report(await this.readLocatedNodes(ctx), this.progress?.problem ?? null);
    }
  }

  private async runPass(pooled: Context, address: Address): Promise<void> {
    await this.refreshArchive();
    await this.refreshCredentials();
    const nodes = await this.readLocatedNodes(pooled);
    const problem = await this.steer(nodes, address).catch(toStandbyProblem);
    await this.report(nodes, this.archiveProblem ?? problem ?? this.failure?.problem ?? null);
  }

  private async readLocatedNodes(ctx: Context): Promise<LocatedNode[]> {
    const nodes: LocatedNode[] = [];
    // One at a time, so that a chain's index is read once.
    for (const reading of await readNodes(ctx)) nodes.push(await this.locate(reading));
    this.reader.keepIndexes(nodes.flatMap(({ place }) => place?.chain.id ?? []));
    this.fed = nodes.find(({ id }) => id === this.node.id) ?? null;
    return nodes;
  }

  private isDue(task: keyof Feeder["lastRunAt"]): boolean {
    const now = this.ctx.clock.monotonic();
    if (now - this.lastRunAt[task] < INTERVAL_MS[task]) return false;
    this.lastRunAt[task] = now;
    return true;
  }

  private async refreshArchive(): Promise<void> {
    if (!this.isDue("manifest")) return;
    try {
      this.latest = await this.archive.refresh(this.isDue("listing") || this.archiveProblem !== null);
      this.archiveProblem = null;
    } catch (error) {
      this.archiveProblem = toStandbyProblem(error);
    }
  }

  private async refreshCredentials(): Promise<void> {
    const { ctx, latest } = this;
    if (latest !== null && this.archiveProblem === null && this.isDue("credentials"))
      this.credentials = await compareCredentials(ctx, this.archive.store, latest, this.credentials);
  }

  /** Adds a node's position. Without the store, a node that has not moved keeps the position of the last report. */
  private async locate(reading: NodeReading): Promise<LocatedNode> {
    const { id, replId, offset, isLoading, hasDiverged } = reading;
    if (isLoading || hasDiverged) return { ...reading, place: null, position: null };
    const place = locatePosition(this.archive.chains, reading);
    const reported = this.progress?.positions[id];
    const last = reported?.replId === replId && reported.offset <= offset ? reported : null;
    if (place === null) return { ...reading, place, position: last };
    const baseTime = this.baseTimes.get(place.chain.id) ?? last?.completeUntil;
    const times = await this.reader.getTimes(place, this.isAtEnd(place), baseTime).catch(() => null);
    return { ...reading, place, position: times === null ? last : { replId, offset, ...times } };
  }

  /** Returns true if no complete transaction follows a position in its chain. */
  private isAtEnd({ chain, bytes }: ChainPosition): boolean {
    const { session } = this;
    const total = getFinalBytes(chain);
    const isAllSent = session?.chainId === chain.id && session.sentBytes === total;
    return bytes >= (isAllSent ? session.committedBytes : total);
  }

  private get isCaughtUp(): boolean {
    const place = this.fed?.place ?? null;
    return place !== null && place.chain === this.latest && this.isAtEnd(place) && this.transfer === null;
  }

  /** Points each node at its master, and starts the next transfer. Returns what prevents that. */
  private async steer(nodes: readonly LocatedNode[], address: Address): Promise<StandbyProblem | null> {
    const { ctx, fed, latest } = this;
    const master = nodes.find(({ replicaOf }) => replicaOf === null);
    if (master !== undefined) return { kind: "other", message: `${master.id} has been made a master` };
    if (fed === null || fed.isLoading || latest === null) return null;
    if (fed.hasDiverged) {
      this.session?.close();
      return { kind: "command", message: `${fed.id} has rejected a command from the archive` };
    }
    if (!isDeepStrictEqual(fed.replicaOf, address)) await pointReplica(ctx, fed.id, address);
    const others = nodes.filter((node) => node !== fed);
    const next = await this.findNextPosition(fed.place, latest);
    const needsReload = next === null && this.transfer === null;
    const hasWholeChain = fed.place !== null && this.isAtEnd(fed.place);
    const mayReload = needsReload && this.archiveProblem === null && canReload(fed, others, hasWholeChain);
    await this.pointOthers(nodes, fed, this.getState(mayReload, needsReload, hasWholeChain));
    const isParked = others.every(({ upstream }) => upstream === "parked");
    if (this.transfer === null && mayReload && isParked) this.reload(latest, fed);
    else if (this.transfer === null && !mayReload) await this.continueAt(next ?? fed.place, fed);
    // The commands that were sent last may have filled the node.
    if (fed.place !== null && !mayReload)
      assertFitsMemory(fed.usedBytes, fed.maxMemoryBytes, fed.place.chain);
    if (!needsReload || mayReload || others.length > 0) return null;
    return {
      kind: "nodes",
      message: `${fed.id} must reload, but no other node has a complete copy meanwhile`,
    };
  }

  /** Returns the position from which the fed node continues, in its own chain or the next one. Null if it must reload. */
  private async findNextPosition(
    place: ChainPosition | null,
    latest: ArchiveChain,
  ): Promise<ChainPosition | null> {
    if (place === null || place.chain.id === latest.id) return place;
    if (!this.isAtEnd(place)) {
      const { failure } = this;
      const isStuck = failure?.isBase === true || failure?.chainId === place.chain.id;
      return isStuck && (failure.isBase || failure.problem.kind !== "store") ? null : place;
    }
    const next = findNextChain(this.archive.chains, place.chain, latest);
    return next && this.reader.convert(place, next);
  }

  private getState(mayReload: boolean, needsReload: boolean, hasWholeChain: boolean): FeedingState {
    if (mayReload || this.transfer?.isBase === true) return "reloading";
    if (this.isCaughtUp) return "caught-up";
    if (needsReload && hasWholeChain) return "ended";
    return needsReload || this.failure !== null ? "stopped" : "applying";
  }

  private async pointOthers(
    nodes: readonly LocatedNode[],
    fed: LocatedNode,
    state: FeedingState,
  ): Promise<void> {
    for (const [index, node] of nodes.entries()) {
      // After a partition, two hosts have a feeder. `selectFedNode` keeps the first one.
      const isFedByOther = node.upstream === "feeder" && node.link === "up" && index < nodes.indexOf(fed);
      const upstream = selectUpstream(node, fed, state);
      if (node === fed || node.isLoading || isFedByOther || node.upstream === upstream) continue;
      const address = upstream === "parked" ? PARKED_ADDRESS : requireNode(this.ctx.topology, upstream);
      await pointReplica(this.ctx, node.id, address);
    }
  }

  /** Returns the node's open request if the feeder can answer it now. Otherwise makes the node send a new one. */
  private takeRequest(): SyncRequest | null {
    const { request } = this;
    this.request = null;
    this.session?.close();
    return request?.socket.destroyed === false ? request : null;
  }

  private mayRetry(chain: ArchiveChain): boolean {
    return this.failure?.chainId !== chain.id || this.ctx.clock.monotonic() >= this.failure.retryAt;
  }

  private reload(chain: ArchiveChain, { id, server, maxMemoryBytes }: LocatedNode): void {
    const request = this.mayRetry(chain) ? this.takeRequest() : null;
    if (request === null) return;
    const session = (this.session = new FeedSession(request.socket, this.source, { chain, bytes: 0 }));
    this.startTransfer(session, true, async () => {
      this.rules = await readCommandRules(this.ctx, this.node);
      const checkHeader = (header: Buffer): void => {
        assertCanLoadBase(header, server, chain);
        assertFitsMemory(parseUsedMemory(header), maxMemoryBytes, chain);
        this.baseTimes.set(chain.id, parseHeaderNumber(header, "ctime") * 1000 || Infinity);
        this.failure = null;
        this.ctx.report(`${id} loads the archive chain ${chain.id}`);
      };
      await session.sendBase(chain, checkHeader, async () => {
        if (this.screenedBase !== chain.base.sha256) await screenBase(this.ctx, this.source(), chain);
        this.screenedBase = chain.base.sha256;
      });
      await this.waitForLoad(session, chain);
      this.damagedKeys = [];
    });
  }

  /** The node's `INFO` shows its previous position until it has loaded the base. It closes the connection if that fails. */
  private async waitForLoad(session: FeedSession, chain: ArchiveChain): Promise<void> {
    const isLoaded = (): boolean => this.fed?.link === "up" && this.fed.place?.chain.id === chain.id;
    while (!isLoaded() && !session.isClosed) await this.ctx.clock.sleep(INTERVAL_MS.pass / 5);
    if (!isLoaded())
      throw new StandbyProblemError(
        "other",
        `${this.node.id} did not load ${chain.base.file}; its log says why`,
      );
  }

  private async continueAt(place: ChainPosition | null, { replId, offset }: LocatedNode): Promise<void> {
    if (place === null) return;
    const { chain } = place;
    let { session } = this;
    if (session === null || session.isClosed || session.chainId !== chain.id) {
      const request = this.takeRequest();
      if (request === null) return;
      // The node may have applied more, or restarted, between its INFO and its request.
      if (request.replId !== replId || request.offset !== offset) return void request.socket.destroy();
      session = this.session = new FeedSession(request.socket, this.source, place);
      this.rules = null;
      await session.resume(chain, offset);
    }
    if (this.failure !== null && this.failure.chainId !== chain.id && !this.failure.isBase)
      this.failure = null;
    if (session.sentBytes === getFinalBytes(chain) || !this.mayRetry(chain)) return;
    const open = session;
    this.startTransfer(open, false, async () => {
      this.rules ??= await readCommandRules(this.ctx, this.node);
      await open
        .sendCommands(this.reader, chain, this.rules, async () => {
          assertFitsMemory(this.fed?.usedBytes ?? 0, this.fed?.maxMemoryBytes ?? 0, chain);
          if (open.persists.length >= MAX_UNCHECKED_BATCHES) await this.checkPersists(open);
        })
        .finally(() => this.checkPersists(open));
    });
  }

  /** Waits until the node has applied what the session has sent, and records the hashes that have lost a field. */
  private async checkPersists(session: FeedSession): Promise<void> {
    const batches = session.persists.splice(0);
    if (batches.length === 0 || this.fed === null || !dropsLatePersists(this.fed.server)) return;
    while (!session.isClosed && (this.fed?.place?.bytes ?? 0) < session.committedBytes)
      await this.ctx.clock.sleep(INTERVAL_MS.pass / 5);
    for (const persists of batches) {
      const found = await withNodeConnection(this.ctx, this.node, (redis) =>
        findDroppedPersists(redis, persists),
      );
      if (found.length > 0) this.ctx.report(`warning: ${describeDroppedPersists(found)}`, { level: "warn" });
      this.damagedKeys = addDroppedPersists(this.damagedKeys, found);
    }
  }

  /** Runs a transfer in the background. A node that closes its connection is no problem, because it connects again. */
  private startTransfer(session: FeedSession, isBase: boolean, send: () => Promise<void>): void {
    const { clock } = this.ctx;
    const startedAt = clock.monotonic();
    const noteFailure = (error: unknown): void => {
      if (session.isClosed && !(error instanceof StandbyProblemError)) return;
      if (isBase) session.close();
      const retryAt =
        clock.monotonic() + Math.max(RETRY.minMs, RETRY.factor * (clock.monotonic() - startedAt));
      this.failure = { chainId: session.chainId, isBase, problem: toStandbyProblem(error), retryAt };
    };
    const done = send()
      .then(() => void (this.failure = null), noteFailure)
      .finally(() => {
        this.transfer = null;
        this.sleep.wake();
      });
    this.transfer = { isBase, done };
  }

  private async report(nodes: readonly LocatedNode[], problem: StandbyProblem | null): Promise<void> {
    const { ctx, latest, progress: previous } = this;
    const now = ctx.clock.now();
    const positions = nodes.flatMap(({ id, position }) =>
      position === null ? [] : [[id, position] as const],
    );
    const times = positions.map(([, { completeUntil }]) => completeUntil);
    const defaultIntervalMs = ctx.topology.backup.archiveIntervalMs;
    const progress: StandbyProgress = {
      at: now,
      archive: latest
        ? toArchiveEnd(latest, previous, { now, defaultIntervalMs })
        : (previous?.archive ?? null),
      fedNode: this.node.id,
      positions: Object.fromEntries(positions),
      completeUntil: times.length > 0 ? Math.max(...times) : (previous?.completeUntil ?? null),
      isCaughtUp: this.isCaughtUp,
      isReloading: this.transfer?.isBase === true,
      problem,
      credentials: this.credentials,
      ...(this.damagedKeys.length > 0 && { damagedKeys: this.damagedKeys }),
    };
    if (problem?.message !== previous?.problem?.message)
      ctx.report(problem === null ? "the standby continues" : `the standby has stopped: ${problem.message}`);
    if (!this.isDue("report") && isDeepStrictEqual({ ...previous, at: now }, progress)) return;
    this.progress = progress;
    await ctx.runtime.store.write(STANDBY_PROGRESS_RECORD, progress, { synced: false });
  }
}
